// What a user with ReadOnlyAccess sees, and what the server answers when the browser asks for a change all the same.
import { expect } from 'vitest'
import type { Cluster } from './cluster.ts'
import type { Driver } from './driver.ts'
import { base, including } from './program.ts'

/** The links that lead to a page, and its buttons that change something. */
const pages: [[string, ...string[]], ...(string | RegExp)[]][] = [
  [['Topics'], 'New topic'],
  [['Topics', 'orders', 'Partitions'], 'Send message…', 'Delete…', 'Delete messages…', 'Leader… 0', 'Replicas… 0'],
  [['Topics', 'orders', 'Permissions'], 'Save'],
  [['Topics', 'orders', 'Settings'], 'Save'],
  [['Consumer groups', 'billing'], 'Reset offsets…', 'Delete…'],
  [['Brokers', '1'], 'Save'],
  [['Balance'], /^Move/],
  [['Parameters'], 'Save'],
  [['Tags'], 'Add'],
  [['Users'], 'New user', 'Password…', 'Delete…'],
  [['Users', 'Console'], 'New user'],
  [['Flow control'], 'New limit'],
  [['Alarms', 'Rules'], 'New rule'],
  [['Alarms', 'Rules', 'broker_alive'], 'Save'],
  [['Alarms', 'Receivers'], 'Test all', 'New receiver'],
  [['Certificates'], 'Upload your own…'],
]

export async function refusedByPages(u: Driver) {
  for (const [links, ...buttons] of pages) {
    await u.go(...links)
    for (const name of buttons) {
      const state = await u
        .find('button', name)
        .first()
        .evaluate((e: HTMLButtonElement) => [e.disabled, document.getElementById(e.getAttribute('aria-describedby') ?? '')?.textContent])
      expect(state, `${links}: ${name}`).toEqual([true, expect.stringContaining('visitor may not do this')])
    }
  }
  await u.go('Users')
  await u.inspect('readonly', 'SCRAM')
}

/** Sends every change that the API describes, with the browser's session. */
export async function refusedByServer(u: Driver, c: Cluster) {
  const { paths } = await c.own.get('/openapi.json')
  const changes = Object.entries<object>(paths)
    .filter(([path]) => !/\/me\/|\/sessions/.test(path))
    .flatMap(([path, methods]) => Object.keys(methods).map((method) => ({ method, path: path.replace(/\{\w+\}/g, 'default') })))
    .filter(({ method }) => method !== 'get')
  expect(changes.length).toBeGreaterThan(40)
  for (const { method, path } of changes) {
    const answer = await u.page.request.fetch(path, { method, data: { topics: ['orders'] } })
    expect([answer.status(), await answer.text()], `${method} ${path}`).toEqual([403, expect.stringContaining('visitor')])
  }
  expect((await u.page.request.get(base + 'management/topics/orders')).status()).toBe(200)
  await c.own.has('audit-events?user=visitor&limit=1000', { events: including({ name: 'Kafka_delete_topicsFailure', code: 403 }) })
}
