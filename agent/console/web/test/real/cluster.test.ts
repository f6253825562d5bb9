// Every task on a secured cluster of three, by mouse and by keyboard; then the same cluster in trouble.
import type { Browser } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { launch } from '../browser.ts'
import { accessTasks } from './access.ts'
import { usualTasks } from './clicks.ts'
import { Cluster } from './cluster.ts'
import { Keyboard, Mouse } from './driver.ts'
import { groupTasks } from './groups.ts'
import { operationTasks } from './operations.ts'
import { including, password } from './program.ts'
import { refusedByPages, refusedByServer } from './readonly.ts'
import { drivers, firstSignIn, newSession, signIn, type Session } from './session.ts'
import { topicTasks } from './topics.ts'

let c: Cluster
let browser: Browser
let admin: Session

beforeAll(async () => {
  c = new Cluster()
  await c.up()
  await c.topic('orders', 3)
  await c.run('message consume orders --group billing')
  await c.run('message produce orders --partition 0', [], 'x'.repeat(500000))
  browser = await launch()
  admin = await newSession(browser, c.link)
  await admin(Keyboard, c.link, firstSignIn)
})
afterAll(() => Promise.all([browser?.close(), c.close()]))

for (const [way, Driver] of drivers)
  for (const [i, [what, task]] of Object.entries({ ...topicTasks, ...groupTasks, ...accessTasks, ...operationTasks }).entries())
    test(`by ${way}: ${what}`, () => admin(Driver, '/', (u) => task(u, c, `${way}-${10 + i}`)))

test('twenty usual tasks take so many clicks', () => admin(Mouse, '/', (u) => usualTasks(u as Mouse, c)))

test('the link of the first sign-in works once', async () => {
  const second = await newSession(browser, c.link)
  await second(Mouse, c.link, async (u) => {
    await u.type('New password', password + 'b')
    await u.press('Set password and sign in')
    expect(await u.page.getByRole('alert').innerText()).toMatch(/token/)
  })
  await second(Mouse, '/', (u) => signIn(u, 'admin'))
})

test('a read-only user is refused by pages and server alike', async () => {
  await c.own.send('POST', 'api-users', { user_name: 'visitor', user_passwd: password, policies: ['ReadOnlyAccess'] })
  const visitor = await newSession(browser, c.link)
  await visitor(Keyboard, '/', (u) => signIn(u, 'visitor'))
  await visitor(Mouse, '/', async (u) => {
    await refusedByPages(u)
    await refusedByServer(u, c)
    await u.go('visitor')
    await u.press('Sign out')
    await u.inspect('signin', 'Sign in to the console')
  })
})

test('in trouble the pages tell of a killed broker, a full disk and a group that is behind', async () => {
  await c.run('message produce orders', [], ('x'.repeat(1000) + '\n').repeat(20000))
  await c.run('config set storage_capacity=20MB')
  await c.nodes[2]!.stop('SIGKILL')
  for (const rule of ['broker_alive', 'guard_rejecting', 'topic_messages_remained'])
    await c.own.has('alarms', { alarms: including({ rule }) })
  for (const [, Driver] of drivers)
    await admin(Driver, '/', async (u) => {
      await u.sees('Broker 3 is offline')
      await u.sees(/billing is 20 0\d\d messages behind in orders/)
      await u.inspect('trouble', 'Broker 2 refuses writes')
      await u.misses(/past its limit|have a replica behind/) // alarms of the same causes
      await u.follow('Members and partitions')
      await u.inspect('trouble-group', 'No member reads')
      await u.go('Disk')
      await u.inspect('trouble-disk', /is (9\d|100)\S* % full/)
      await u.go('Topics', 'orders', 'Partitions')
      await u.inspect('trouble-partitions', 'behind: broker 3')
    })
})
