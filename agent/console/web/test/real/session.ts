// A user's session in the browser, and the tasks that are done in it.
import type { Browser, Page } from 'playwright-core'
import { expect } from 'vitest'
import { errorsOf, textOf, timeout } from '../browser.ts'
import type { Cluster } from './cluster.ts'
import { Keyboard, Mouse, type Driver } from './driver.ts'
import { password } from './program.ts'

export const drivers = [
  ['mouse', Mouse],
  ['keyboard', Keyboard],
] as const

/** Tasks by what they prove. Each begins at the overview, and gets a name for what it creates that no other task has. */
export type Tasks = Record<string, (u: Driver, c: Cluster, name: string) => Promise<void>>

/** Returns a function that opens an address, acts there, and checks that the browser's console has no error. All calls share cookies. */
export async function newSession(browser: Browser, address: string) {
  const context = await browser.newContext({
    baseURL: new URL(address).origin,
    ignoreHTTPSErrors: true,
    viewport: { width: 1280, height: 800 },
    locale: 'en',
    timezoneId: 'UTC',
  })
  context.setDefaultTimeout(timeout)
  const page = await context.newPage()
  const errors = errorsOf(page)
  return async (Kind: new (page: Page) => Driver, path: string, act: (u: Driver) => Promise<void>) => {
    await page.setViewportSize({ width: 1280, height: 800 })
    await page.goto(path)
    try {
      await act(new Kind(page))
      expect(errors.filter((text) => !refusals.get(page)?.some((status) => text.includes(`status of ${status} `)))).toEqual([])
    } catch (err) {
      console.error(`${page.url()} shows: ${await textOf(page)}`)
      throw err
    } finally {
      errors.length = 0
      refusals.delete(page)
    }
  }
}

export type Session = Awaited<ReturnType<typeof newSession>>

const refusals = new WeakMap<Page, number[]>()

/** Allows these statuses for the rest of a task: Chromium writes each refused request to its console. */
export const expectRefusal = (u: Driver, ...statuses: number[]) => refusals.set(u.page, statuses)

export async function firstSignIn(u: Driver) {
  await u.inspect('first', 'First sign-in')
  await u.type('New password', password)
  await u.press('Set password and sign in')
  await u.sees('admin, FullAccess')
  expect(u.page.url()).not.toContain('token')
}

export async function signIn(u: Driver, user: string) {
  await u.type('User', user)
  await u.type('Password', password)
  await u.press('Sign in')
  await u.sees(user + ', ')
}
