// The life of a cluster at `belfry manager`, by mouse and by keyboard.
import { randomBytes } from 'node:crypto'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Browser } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { eventually, launch } from '../browser.ts'
import { Mouse, type Driver } from './driver.ts'
import { apiOf, freeAddress, including, markup, password, Program, signInLink, type Api } from './program.ts'
import { drivers, expectRefusal, firstSignIn, newSession, signIn, type Session } from './session.ts'

const instances = '/v2/-/instances'
let program: Program
let manager: ReturnType<Program['start']>
let browser: Browser
let link: string
let admin: Session
let api: Api
let other: string // the ID of a cluster that filters have to leave out

const pathOf = (...names: string[]) => join(program.dir, 'clusters', ...names)
const processOf = (id: string) => readFileSync(pathOf(id, 'node-1', 'pid'), 'utf8')
const runs = (id: string, fields = {}) => api.has(`${instances}/${id}`, { status: 'RUNNING', ...fields })

beforeAll(async () => {
  program = new Program()
  manager = program.start(`manager --dir clusters --set console.listen=${await freeAddress()}`, [
    '--set',
    'log.encryption.key.file=' + program.file('key', randomBytes(32).toString('base64')),
  ])
  link = await manager.prints(signInLink)
  api = await apiOf(new URL(link).origin, readFileSync(pathOf('token'), 'utf8').trim())
  other = (await api.send('POST', instances, { name: 'other', broker_num: 1, tags: [{ key: 'team', value: 'shop' }] })).instance_id
  browser = await launch()
  admin = await newSession(browser, link)
  await admin(Mouse, link, firstSignIn)
  await runs(other)
})

afterAll(async () => {
  await browser?.close()
  await manager.stop('SIGTERM') // or it would start the nodes again, which go on without it
  const clusters = readdirSync(pathOf()).filter((id) => existsSync(pathOf(id, 'cluster.json')))
  await Promise.all(clusters.map((id) => program.run('local down --dir', [pathOf(id)])))
  await program.close()
})

async function create(u: Driver, name: string): Promise<string> {
  await u.follow('New cluster')
  await u.type('Name', name)
  await u.type('Brokers', '1')
  await u.type('Storage in GB', '1')
  await u.expand('More choices')
  await u.choose('Kafka version', '2.7')
  await u.type('Zones', 'east')
  await u.toggle('Encrypted disk')
  await u.inspect('newinstance', `belfry instance create ${name}`)
  await u.press('Create')
  await u.inspect('instances', `${name} runs`)
  const id = (await api.get(`${instances}?name=${name}`)).instances[0].instance_id
  await runs(id, { broker_num: 1, ssl_enable: true, disk_encrypted: true, engine_version: '2.7', available_zones: ['east'] })
  return id
}

async function filter(u: Driver, name: string, id: string) {
  const { listeners } = await api.get(`${instances}/${other}`)
  for (const [text, found] of [
    [id, name],
    [listeners[0].address, 'other'],
    [name, name],
  ]) {
    await u.type(/^Name, ID or address/, text)
    await u.rows('Clusters', [new RegExp(`^${found} `)])
  }
  await u.go('Clusters')
  await u.filter('Tag', 'team=shop')
  await u.rows('Clusters', [/^other /])
  await u.choose('State', 'in trouble')
  await u.sees('Nothing matches these filters')
  await u.go('Clusters')
}

/** Presses a button, and waits until the clusters run in new processes. */
async function restart(u: Driver, button: string, ...ids: string[]) {
  const before = ids.map(processOf)
  await u.press(button)
  for (const id of ids) {
    await eventually(() => expect(before).not.toContain(processOf(id)))
    await runs(id)
  }
}

async function change(u: Driver, name: string, id: string) {
  await u.type('Name', name)
  await u.type('Description', markup)
  await u.choose('When the disk is full', 'delete the oldest messages')
  await u.inspect('instance', markup)
  await u.save()
  await runs(id, { name, description: markup, retention_policy: 'time_base' })
  await u.type('Brokers', '2')
  await u.type('Storage in GB', '2')
  await u.save()
  await runs(id, { broker_num: 2, storage_space: 2 })
  await api.has(`${instances}/${id}/management/cluster`, { cluster: { brokers: [{ is_health: true }, { is_health: true }] } })
}

for (const [way, Driver] of drivers)
  test(`by ${way}: a cluster is created, found, restarted, renamed, extended and deleted`, () =>
    admin(Driver, '/', async (u) => {
      const id = await create(u, way)
      await filter(u, way, id)
      await u.toggle(way)
      await u.toggle('other')
      await restart(u, 'Restart 2 clusters', id, other)
      await u.follow(way)
      await u.go('This cluster')
      await u.toggle('broker 1')
      expectRefusal(u, 503, 404) // the page goes on asking a cluster whose only node restarts, and which is deleted later
      await restart(u, 'Restart 1 broker', id)
      await change(u, way + '-renamed', id)
      await u.press('Delete…')
      await u.confirm(way + '-renamed')
      await api.has(instances, { instances: [{ name: 'other' }] })
      expect(existsSync(pathOf(id))).toBe(false)
      await u.go('Tasks')
      await u.inspect('manager-tasks', `delete instance ${id} done`)
      await api.has('audit-events', { events: including({ name: 'deleteDMSInstanceTaskSuccess', resource_id: id, user: 'admin' }) })
    }))

test('a read-only user can neither create, restart nor delete a cluster', async () => {
  await api.send('POST', 'api-users', { user_name: 'visitor', user_passwd: password, policies: ['ReadOnlyAccess'] })
  const visitor = await newSession(browser, link)
  await visitor(Mouse, '/', async (u) => {
    const disabled = async (...names: string[]) => {
      for (const name of names) expect(await u.find('button', name).isDisabled(), name).toBe(true)
    }
    await signIn(u, 'visitor')
    await u.toggle('other')
    await disabled('New cluster', 'Restart 1 cluster')
    await u.follow('other')
    await u.go('This cluster')
    await disabled('Delete…', 'Restart all brokers')
    expect((await u.page.request.delete(`${instances}/${other}`)).status()).toBe(403)
    expect((await u.page.request.post(`${instances}/${other}/topics`, { data: { id: 'orders' } })).status()).toBe(403)
  })
})

test('the flavor goes up by mouse and down by keyboard', async () => {
  const { instance_id: id } = await api.send('POST', instances, { name: 'sized', broker_num: 3, product_id: 'kafka.2u4g.cluster' })
  await runs(id)
  for (const [way, Driver] of drivers)
    await admin(Driver, `/instances/${id}/instance`, async (u) => {
      const specification = way === 'mouse' ? 'kafka.4u8g.cluster' : 'kafka.2u4g.cluster'
      expectRefusal(u, 503) // the page goes on asking while brokers restart
      await u.choose('Flavor', specification)
      await u.save()
      await runs(id, { specification })
    })
})
