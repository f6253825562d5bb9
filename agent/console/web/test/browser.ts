// Chromium, and the checks that every page has to pass, with the mock and with a real cluster.
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { chromium, type Page } from 'playwright-core'
import { expect, vi } from 'vitest'

const axe = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')

/** Milliseconds after which a wait fails. It is long for the sake of busy machines: no test that passes waits for it. */
export const timeout = Number(process.env.WAIT_SECONDS ?? 90) * 1000

/** Repeats a check until it does not throw, and returns its result. */
export const eventually = <T>(check: () => T | Promise<T>): Promise<T> => vi.waitFor(check, { timeout, interval: 100 })

export const launch = () =>
  chromium.launch({
    executablePath: process.env.CHROMIUM ?? execFileSync('sh', ['-c', 'command -v chromium'], { encoding: 'utf8' }).trim(),
  })

/** Returns a list that grows with the errors in a page's console. The 401 by which a page learns that it has no session is none. */
export function errorsOf(page: Page): string[] {
  const errors: string[] = []
  page.on('console', (m) => m.type() === 'error' && !/status of 401/.test(m.text()) && errors.push(`${m.text()} ${m.location().url}`))
  page.on('pageerror', (e) => errors.push(String(e)))
  return errors
}

/** The text of a page, with one space for each run of white space. */
export const textOf = (page: Page) => page.evaluate(() => document.body.innerText.replace(/\s+/g, ' '))

export const shows = (page: Page, text: string | RegExp) => eventually(async () => expect(await textOf(page)).toMatch(text))

/** The width of the window, and its colours. */
export type View = '1280' | '1280-dark' | '390' | '390-dark'

export async function setView(page: Page, view: View) {
  await page.setViewportSize({ width: parseInt(view), height: 800 })
  await page.emulateMedia({ colorScheme: view.endsWith('dark') ? 'dark' : 'light' })
  await page.evaluate(() => new Promise((drawn) => requestAnimationFrame(() => requestAnimationFrame(drawn))))
}

const loaded = (page: Page) => eventually(async () => expect(await page.locator('[aria-busy=true]').count(), 'tables that load').toBe(0))

/** Checks that nothing reaches beyond the window, and that axe has no finding. */
export async function inspect(page: Page, view: View) {
  await setView(page, view)
  await loaded(page)
  const beyond = () => page.evaluate(() => document.documentElement.scrollWidth - document.documentElement.clientWidth)
  await eventually(async () => expect(await beyond(), `pixels beyond the window at ${view}`).toBeLessThanOrEqual(0))
  if (!(await page.evaluate(() => 'axe' in globalThis))) await page.evaluate(axe)
  const findings = () =>
    page.evaluate(async () => {
      const { axe } = globalThis as unknown as { axe: typeof import('axe-core') }
      const { violations } = await axe.run({ resultTypes: ['violations'] })
      return violations.map((x) => [x.id, ...x.nodes.slice(0, 3).map((n) => n.html)].join(' | '))
    })
  // Why again: a page can read its data anew, and dim a table, while axe is at work.
  await eventually(async () => expect(await findings(), `${page.url()} at ${view}`).toEqual([]))
}

/** With SHOTS=folder, writes pictures of a page: wide and narrow, light and dark, or as VIEWS says. */
export async function pictures(page: Page, name: string) {
  if (!process.env.SHOTS) return
  for (const view of (process.env.VIEWS ?? '1280 1280-dark 390 390-dark').split(' ') as View[]) {
    await setView(page, view)
    await page.waitForTimeout(700) // a canvas does not tell when it is drawn
    await page.screenshot({ path: `${process.env.SHOTS}/${name}-${view}.png`, fullPage: (await page.locator('dialog').count()) === 0 })
  }
}
