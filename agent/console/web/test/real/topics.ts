// Tasks about topics, their partitions and their messages.
import { expect } from 'vitest'
import { eventually } from '../browser.ts'
import { timeOf, written } from './cluster.ts'
import { including, markup } from './program.ts'
import type { Tasks } from './session.ts'

export const topicTasks: Tasks = {
  async 'a topic is created, changed, exported and deleted'(u, c, name) {
    await u.go('Topics', 'New topic')
    await u.type('Name', name)
    await u.type('Partitions', '2')
    await u.toggle('Synchronous replication')
    await u.inspect('newtopic', `belfry topic create ${name}`)
    await u.press('Create topic')
    await c.api.has(`topics?search=${name}`, { topics: [{ partition: 2, replication: 3, sync_replication: true }] })

    await u.follow('Settings')
    await u.type('Partitions', '4')
    await u.type('Retention, hours', '24')
    await u.expand('More settings')
    await u.type('min.insync.replicas', '2')
    await u.inspect('settings', 'older than 24 hours')
    await u.save()
    await c.api.has(`topics?search=${name}`, { topics: [{ partition: 4, retention_time: 24 }] })
    expect(await c.run(`topic describe ${name}`)).toMatch(/min.insync.replicas\W+2/)

    await u.go('Topics')
    await u.type('Name contains', name)
    await u.rows('Topics', [new RegExp(name)])
    await u.inspect('topics', name)
    expect(String(await u.download('Download list'))).toContain(`${name},4,3,24`)
    await u.follow(name)
    await u.press('Delete…')
    await u.inspect('topic-delete', 'No consumer group reads it')
    await u.confirm(name)
    await c.api.has(`topics?search=${name}`, { total: 0 })
  },

  async 'messages are found by time range, offset and text, and a large one is downloaded'(u, c, name) {
    const large = 'large '.repeat(1000)
    await c.topic(name, 2)
    await c.run(`message produce ${name} --partition 1`, ['--key', markup, '--header', 'trace=' + markup, '--value', large])
    await u.go('Topics', name)
    await u.choose('From', 'A time')
    await u.type(/^Time/, written(timeOf(3)))
    await u.type(/^To/, written(timeOf(5)))
    await u.press('Search')
    await u.rows('Messages found', [/order 3/, /order 3/, /order 4/, /order 4/])
    await u.choose('From', 'An offset')
    await u.type('Offset', '9')
    await u.choose('Partition', '1')
    await u.press('Search')
    await u.rows('Messages found', [/ 1 9 order 9/, / 1 10 .*large/])
    await u.type('Contains', 'LARGE')
    await u.press('Search')
    await u.rows('Messages found', [/large/])
    await u.follow(/\d:\d/, 'large')
    await u.sees(`Key ${markup} Size`)
    await u.inspect('message', `trace ${markup} Only the first`)
    expect(String(await u.download('Download'))).toBe(large)
  },

  async 'messages are sent, followed live and deleted'(u, c, name) {
    await c.topic(name)
    await u.go('Topics', name)
    await u.press('Send message…')
    await u.type('Value', markup)
    await u.press('Send')
    await u.inspect('send', 'offset 10 is stored')
    expect(await c.run(`message consume ${name} --from 10`)).toContain(markup)
    await u.submit('Close')
    expect(await u.page.locator(':focus').allInnerTexts(), 'a dialog gives the focus back').toEqual(['Send message…'])
    await u.sees(markup)
    await u.toggle('Live')
    await c.run(`message produce ${name} --value just-arrived`)
    await u.sees('just-arrived')
    await u.follow(/\d:\d/, 'order 8')
    await u.press('Delete older messages…')
    await u.inspect('messages-delete', '8 messages will be lost')
    await u.confirm(name, 'Delete 8 messages')
    await c.api.has(`topics/${name}/partitions`, { partitions: [{ start_offset: 8, last_offset: 12 }] })
  },

  async 'a partition gets another leader, other replicas, and its preferred leader'(u, c, name) {
    await c.topic(name)
    const partitions = `topics/${name}/partitions`
    const first: number = (await c.own.get(partitions)).partitions[0].leader
    const other = (first % 3) + 1
    await u.go('Topics', name, 'Partitions')
    await u.rows('Partitions', [new RegExp(`^0 ${first} (\\d, \\d, \\d) \\1 0 10 10 `)])
    await u.press('Leader… 0')
    await u.choose('Leader', `broker ${other}`)
    await u.inspect('leader', 'becomes the preferred one')
    await u.submit('Change leader')
    await c.api.has(partitions, { partitions: [{ leader: other }] })

    await u.press('Replicas… 0')
    await u.type('Brokers', `${first}, ${other}`)
    await u.inspect('replicas', 'What changes')
    await u.submit('Save')
    await c.api.has(partitions, { partitions: [{ leader: other, replicas: [{ broker: first }, { broker: other }] }] })

    await u.go('Topics', name, 'Partitions')
    await u.sees(`led by another than broker ${first}`)
    await u.press('Give 1 partition back to the preferred leader')
    await c.api.has(partitions, { partitions: [{ leader: first }] })
  },

  async 'a topic is balanced, and its task is found by time and removed'(u, c, name) {
    await c.topic(name, 2)
    await u.go('Balance')
    await u.filter('Topics, empty for all', name)
    await u.choose('Replicas', '2')
    await u.choose('At most, on each broker', '10 MB/s')
    await u.toggle('broker 3')
    await u.rows(/2 partitions move/, [/\d [12], [12] /, /\d [12], [12] /])
    await u.inspect('balance', 'Then on')
    await u.press('Move 2 partitions')
    const kept = { broker: expect.toBeOneOf([1, 2]) }
    await c.api.has(`topics/${name}/partitions`, { partitions: [{ replicas: [kept, kept] }, { replicas: [kept, kept] }] })
    await c.own.has('tasks', { tasks: including({ params: name, status: 'SUCCESS' }) })

    await u.filter(/^To/, '2020-01-01')
    await u.sees('Nothing matches these filters')
    await u.filter(/^To/, '')
    await u.inspect('tasks', `${name} done`)
    await u.press('Remove', name)
    await eventually(async () => expect((await c.own.get('tasks')).tasks).not.toEqual(including({ params: name })))
  },
}
