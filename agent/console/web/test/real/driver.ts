// A user of the pages. Tasks name controls as a screen reader does; a driver operates them with the mouse, or with the keyboard alone.
import { readFileSync } from 'node:fs'
import type { Locator, Page } from 'playwright-core'
import { expect } from 'vitest'
import { eventually, inspect, pictures, setView, shows, textOf, type View } from '../browser.ts'

type Name = string | RegExp
type Role = Parameters<Page['getByRole']>[0]

export abstract class Driver {
  constructor(readonly page: Page) {}

  abstract readonly view: View // in which it inspects pages: the drivers share that work
  protected abstract activate(control: Locator, key: 'Enter' | 'Space'): Promise<void>
  protected abstract selectText(field: Locator): Promise<void>
  protected abstract pick(select: Locator, index: number): Promise<void>
  /** Has the field take the text that was typed. */
  protected abstract commit(): Promise<void>

  /** Finds a control in the open dialog, or else in the content of the page; with `row` in the table row that has this text. */
  find(role: Role, name: Name, row?: Name): Locator {
    const top = this.page.locator('dialog[open], main:not(:has(dialog[open]))')
    return (row ? top.locator('tr', { hasText: row }) : top).getByRole(role, { name, exact: true })
  }

  /** Follows a link of the navigation, and then links in the pages. */
  async go(place: string, ...links: Name[]) {
    await this.activate(this.page.locator('#nav').getByRole('link', { name: place }), 'Enter')
    for (const link of links) await this.follow(link)
  }

  follow = (name: Name, row?: Name) => this.activate(this.find('link', name, row).first(), 'Enter')
  press = (name: Name, row?: Name) => this.activate(this.find('button', name, row).and(this.page.locator(':enabled')).first(), 'Enter')
  toggle = (name: Name) => this.activate(this.find('checkbox', name).or(this.find('switch', name)), 'Space')
  expand = (name: Name) => this.activate(this.page.locator('summary', { hasText: name }), 'Enter')

  /** Replaces the text of a field: deletes it, and types. */
  async type(name: Name, text: string) {
    const field = (['textbox', 'searchbox', 'spinbutton', 'combobox'] as const)
      .map((role) => this.find(role, name))
      .reduce((a, b) => a.or(b))
    await this.selectText(field)
    await this.page.keyboard.press('Backspace')
    // Why not every letter by its key: each key is two requests to the browser.
    await this.page.keyboard.insertText(text.slice(0, -2))
    await this.page.keyboard.type(text.slice(-2))
    expect(await field.inputValue()).toBe(text)
  }

  async filter(name: Name, text: string) {
    await this.type(name, text)
    await this.commit()
  }

  async choose(name: Name, option: string) {
    const select = this.find('combobox', name)
    await select.getByRole('option', { name: option, exact: true }).waitFor({ state: 'attached' })
    await this.pick(select, (await select.locator('option').allTextContents()).indexOf(option))
  }

  /** Presses the button of a dialog, and waits until the dialog has closed. */
  async submit(button: Name) {
    await this.press(button)
    await this.page.locator('dialog').waitFor({ state: 'detached' })
  }

  /** Types the name that a destructive dialog asks for, and submits it. */
  async confirm(name: string, button: Name = 'Delete') {
    await this.type(/^To confirm/, name)
    await this.submit(button)
  }

  /** Saves a form, and waits until its table of changes has gone. */
  async save() {
    await this.press('Save')
    await this.find('table', 'What changes').waitFor({ state: 'detached' })
  }

  /** Chooses files in a field. The window for that is the system's. */
  async attach(name: Name, files: string[]) {
    const [chooser] = await Promise.all([this.page.waitForEvent('filechooser'), this.activate(this.page.getByLabel(name), 'Space')])
    await chooser.setFiles(files)
  }

  async download(name: Name): Promise<Buffer> {
    const [file] = await Promise.all([this.page.waitForEvent('download'), this.follow(name)])
    return readFileSync(await file.path())
  }

  sees = (text: Name) => shows(this.page, text)
  misses = (text: Name) => eventually(async () => expect(await textOf(this.page)).not.toMatch(text))

  /** Waits until a table has just these rows, in this order. */
  rows = (table: Name, rows: RegExp[]) =>
    eventually(async () => {
      const found = await this.find('table', table).locator('tbody tr').allInnerTexts()
      expect(found.map((row) => row.replace(/\s+/g, ' ').trim())).toEqual(rows.map((row) => expect.stringMatching(row)))
    })

  /** Waits for a text, and checks the page as it is then: axe, its width, and that no name has become an element. */
  async inspect(name: string, text: Name) {
    await this.sees(text)
    await inspect(this.page, this.view)
    expect(await this.page.locator('[data-markup]').count(), 'markup that became elements').toBe(0)
    await pictures(this.page, name)
    await setView(this.page, '1280')
  }
}

export class Mouse extends Driver {
  readonly view = '1280'
  clicks = 0 // a choice from a list takes two; a field that has the focus takes none

  protected async activate(control: Locator) {
    this.clicks++
    await control.click()
  }

  protected async selectText(field: Locator) {
    if (!(await field.evaluate((e) => e === document.activeElement))) this.clicks++
    await field.click({ clickCount: 3, position: { x: 8, y: 12 } })
  }

  // The open list is the browser's own, which no click on the page reaches.
  protected async pick(select: Locator, index: number) {
    this.clicks += 2
    await select.hover()
    await select.selectOption({ index })
  }

  protected commit = () => this.activate(this.page.locator('h1'))
}

export class Keyboard extends Driver {
  readonly view = '390-dark'

  /** Presses Tab, or Shift+Tab, until a control has the focus and shows it. */
  private async reach(control: Locator) {
    await eventually(async () => {
      await control.waitFor()
      const element = (await control.elementHandle())!
      for (let presses = 0; presses < 300; presses++) {
        const key = await element.evaluate((e) => {
          if (!e.isConnected) throw new Error('the page has replaced the control')
          if (e !== document.activeElement)
            return document.activeElement!.compareDocumentPosition(e) & Node.DOCUMENT_POSITION_FOLLOWING ? 'Tab' : 'Shift+Tab'
          if (getComputedStyle(e).outlineStyle === 'none') throw new Error('the focus is not visible')
        })
        if (!key) return
        await this.page.keyboard.press(key)
      }
      expect.fail(`Tab does not reach ${control}`)
    })
  }

  protected async activate(control: Locator, key: string) {
    await this.reach(control)
    await this.page.keyboard.press(key)
  }

  protected selectText = (field: Locator) => this.activate(field, 'ControlOrMeta+A')

  protected async pick(select: Locator, index: number) {
    await this.reach(select)
    const steps = index - (await select.evaluate((e: HTMLSelectElement) => e.selectedIndex))
    for (let i = 0; i < Math.abs(steps); i++) await this.page.keyboard.press(steps > 0 ? 'ArrowDown' : 'ArrowUp')
  }

  protected async commit() {
    await this.page.keyboard.press('Enter')
    expect(await this.page.locator('input:focus').count(), 'the field keeps the focus').toBe(1)
  }
}
