// Visits the pages in states that the cluster of test/real does not have: an identity provider, long lists, hours of past values,
// certificates that expire, receivers and tasks that fail, no security.
import type { Browser, Page } from 'playwright-core'
import { preview, type PreviewServer } from 'vite'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { errorsOf, inspect, launch, pictures, shows } from './browser.ts'
import { mockPlugin, type State } from './mock.ts'

let server: PreviewServer
let browser: Browser
let address: string

beforeAll(async () => {
  server = await preview({ plugins: [mockPlugin()], preview: { host: '127.0.0.1', port: 0 }, logLevel: 'error', configFile: false })
  address = server.resolvedUrls!.local[0]!.replace(/\/$/, '')
  browser = await launch()
})
afterAll(async () => {
  await browser?.close()
  await server?.close()
})

interface Visit {
  path: string
  shows: string | RegExp // a text that stands there once the page is complete
  state?: State
  act?: (page: Page) => Promise<unknown>
  name: string
  language?: string
}

const visits: Visit[] = [
  { name: 'nopolicy', path: '/sign-in#failed=policy', shows: 'You have no policy here', state: 'out' },
  { name: 'well', path: '/', shows: 'All is well' },
  { name: 'chinese', path: '/', shows: '一切正常', language: 'zh-CN' },
  { name: 'trouble', path: '/', shows: 'Broker 2 is offline since', state: 'trouble' },
  { name: 'topics', path: '/topics', shows: '51–86 of 86', act: (p) => p.getByRole('link', { name: 'Next' }).click() },
  { name: 'json', path: '/topic/orders?text=express&open=0:18442107', shows: 'Value as JSON' },
  {
    name: 'unread',
    path: '/topic/orders/partitions',
    shows: 'payments-settle has not read',
    act: (p) => p.getByRole('button', { name: 'Delete messages…' }).click(),
  },
  { name: 'unsecured', path: '/topic/refunds/permissions', shows: 'Every client may use every topic' },
  { name: 'group', path: '/group?name=payments-settle', shows: 'Falls behind', state: 'trouble' },
  { name: 'rule', path: '/rule?name=broker_disk_usage', shows: 'changed by night-duty' },
  { name: 'receivers', path: '/receivers', shows: 'closed for maintenance', state: 'trouble' },
  { name: 'certificates', path: '/certificates', shows: '5 days left' },
  { name: 'replace', path: '/certificates?replace=4+cluster+%2Fvar%2Flib%2Fbelfry%2Fsecurity%2Fnode.pem', shows: 'new-4/node.pem' },
  { name: 'brokers', path: '/brokers', shows: 'Missing here: the log directories of broker 2', state: 'trouble' },
  { name: 'tasks', path: '/tasks', shows: 'balance orders' },
  { name: 'instances', path: '/', shows: '1 of 3 clusters is in trouble', state: 'manager' },
  { name: 'manager-users', path: '/users', shows: 'ReadOnlyAccess', state: 'manager' },
]

for (const v of visits) {
  test.concurrent(v.name, async () => {
    const page = await browser.newPage({
      locale: v.language ?? 'en',
      timezoneId: 'UTC',
      extraHTTPHeaders: { 'x-state': v.state ?? 'well' },
    })
    const errors = errorsOf(page)
    await page.goto(address + v.path)
    await v.act?.(page)
    await shows(page, v.shows)
    await inspect(page, '1280')
    await inspect(page, '390-dark')
    await pictures(page, 'mock-' + v.name)
    expect(errors).toEqual([])
    await page.close()
  })
}
