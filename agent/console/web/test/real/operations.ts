// Tasks about parameters, tags, disks, the audit log, brokers, alarms and client code.
import { readFileSync } from 'node:fs'
import { expect } from 'vitest'
import { freeAddress, including, markup } from './program.ts'
import { expectRefusal, type Tasks } from './session.ts'

export const operationTasks: Tasks = {
  async 'parameters are refused out of range, changed together and reset'(u, c) {
    const holds = (name: string, value: string) => c.api.has('configs', { kafka_configs: including({ name, value }) })
    await u.go('Parameters')
    await u.type('Name contains', 'max.')
    await u.type('max.connections.per.ip', '-5')
    expectRefusal(u, 400)
    await u.press('Save')
    expect(await u.page.getByRole('alert').innerText()).toMatch(/max.connections.per.ip.*\b1\b/)
    await u.type('max.connections.per.ip', '2000')
    await u.type('message.max.bytes', '5000000')
    await u.inspect('parameters', 'max.connections.per.ip 1000 2000')
    await u.save()
    await holds('max.connections.per.ip', '2000')
    await holds('message.max.bytes', '5000000')
    await u.press(/^Back to/, /^max.connections.per.ip/)
    await u.press(/^Back to/, /^message.max.bytes/)
    await u.save()
    await holds('max.connections.per.ip', '1000')
    await holds('message.max.bytes', '10485760')
  },

  async 'a listener with mutual TLS is opened and closed'(u, c) {
    const path = 'brokers/2/listeners'
    const { listeners } = await c.api.get(path)
    await c.api.send('PUT', path, { listeners, client_auth: 'none' })
    const address = await freeAddress()
    await u.go('Brokers', '2')
    await u.press('Add listener')
    await u.choose('Protocol 2', 'SSL')
    await u.type('Address 2', address)
    await u.choose('Mutual TLS', 'required')
    await u.inspect('listeners', 'Mutual TLS none required')
    await u.save()
    await c.api.has(path, { listeners: including({ name: 'PUBLIC', protocol: 'SSL', address }), client_auth: 'required' })
    await u.press('Remove PUBLIC')
    await u.save()
    await c.api.has(path, { listeners })
  },

  async 'a scheduled move is cancelled'(u, c, name) {
    await c.topic(name)
    const { job_id } = await c.own.send('POST', 'reassign', {
      reassignments: [{ topic: name, brokers: [1], replication_factor: 1 }],
      is_schedule: true,
      execute_at: Date.now() + 3600_000,
    })
    await u.go('Tasks')
    await u.press('Cancel', name)
    await u.sees(`${name} cancelled`)
    await c.own.has(`tasks/${job_id}`, { tasks: [{ status: 'CANCELLED' }] })
  },

  async 'a tag is checked, added and removed'(u, c, name) {
    await u.go('Tags')
    await u.type('Key', name)
    await u.type('Value', 'a=b')
    await u.sees('Without = *')
    await u.type('Value', '&lt;shop')
    await u.press('Add')
    await u.inspect('tags', `${name} &lt;shop`)
    await c.api.has('/v2/-/kafka/default/tags', { tags: [{ key: name, value: '&lt;shop' }] })
    await u.press('Remove', name)
    await c.api.has('/v2/-/kafka/default/tags', { tags: [] })
  },

  async 'the disk view shows the largest partitions, above a share and above a size'(u) {
    await u.go('Disk')
    await u.choose('Largest', '50')
    await u.filter('Above % of the disk', '0.02')
    for (const id of [1, 2, 3]) await u.rows(`Partitions on broker ${id}`, [/^orders 0 /])
    await u.inspect('disk', 'The fullest disk')
    await u.choose('At least', '100MB')
    await u.sees('No partition is that large')
  },

  async 'audit events are filtered, opened and exported'(u, c, name) {
    await c.own.send('POST', 'topics', { id: name, partition: 1 })
    await c.own.send('POST', 'topics/delete', { topics: [name] })
    const [deleted, created] = (await c.own.get(`audit-events?resource_id=${name}`)).events
    await u.go('Audit')
    await u.filter('User', created.user)
    await u.filter('Kind of object', 'topic')
    await u.filter('Object', name)
    await u.filter(/^From/, '2020-01-01')
    await u.rows('Audit', [/deleted/, /created/])
    await u.inspect('audit', name)
    await u.choose('Level', 'Warning')
    await u.rows('Audit', [/deleted/])
    expect(
      String(await u.download('Download as CSV'))
        .trim()
        .split('\n')
        .slice(1),
    ).toEqual([expect.stringContaining(deleted.id)])
    expect(String(await u.download('Download as XLSX'))).toMatch(/^PK[^]*xl\/workbook.xml/)
    await u.choose('Level', 'All')
    await u.filter('Event ID', created.id)
    await u.rows('Audit', [/created/])
    await u.press(/\d:\d/)
    await u.inspect('event', `Kafka_create_topicSuccess Event ID ${created.id}`)
    await u.submit('Close')
    await u.filter('Event', 'delete')
    await u.sees('No event fits')
  },

  async 'overview, brokers and charts show what the API tells'(u, c) {
    const { cluster } = await c.api.get('management/cluster')
    await u.inspect('overview', `${cluster.controller} up, controller`)
    await u.go('Brokers')
    await u.inspect('brokers', 'All 3 brokers are up')
    await u.follow('2')
    await u.inspect('broker', new RegExp(`up, 127.0.0.1:${cluster.brokers[1].port}.*Add listener`))
    await u.go('Charts', 'Brokers')
    await u.choose('Time shown', 'Last hour')
    await u.inspect('charts', /Disk in use Add alarm( broker \d [\d.]+ %){3}/)
  },

  async 'a rule is made from a chart, its alarm is silenced, and both are ended'(u, c, name) {
    await u.go('Topics', 'orders', 'Partitions')
    await u.inspect('partitions', /1 min 5 min 15 min Mean Messages in, a second( [\d.]+){4}/)
    await u.follow('Add alarm')
    await u.type('Name', name)
    await u.type('Condition', '< 1000000')
    await u.type('What is wrong', name + markup)
    await u.inspect('newrule', `belfry rule create ${name}`)
    await u.press('Create rule')
    await u.inspect('rule', 'added by admin')
    await c.own.has(`alarms?search=${name}`, { alarms: [{ metric: 'topic_messages_in_rate', labels: { kafka_topics: 'orders' } }] })

    await u.go('Alarms')
    await u.inspect('alarms', name + markup)
    await u.follow(new RegExp(name))
    await u.type('Reason', name + markup)
    await u.inspect('alarm', 'What to do')
    await u.press('Silence')
    await c.api.has(`silences?search=${name}`, { silences: [{ status: { state: 'active' }, matchers: including({ value: name }) }] })
    await u.follow('Silences')
    await u.inspect('silences', `admin ${name}${markup}`)
    await u.press('End', name)
    await u.sees('Nothing is silenced')
    await c.api.has(`silences?search=${name}`, { silences: [{ status: { state: 'expired' } }] })

    await u.follow('Rules')
    await u.type('Name contains', name)
    await u.rows('Rules', [/added by admin/])
    await u.inspect('rules', name)
    await u.follow(name)
    await u.press('Delete…')
    await u.confirm(name)
    await c.own.has(`alarm-rules?search=${name}`, { total: 0 })
  },

  async 'a receiver is tested from every node'(u, c) {
    c.notifications.length = 0
    await u.go('Alarms', 'Receivers')
    await u.toggle('Test from every node')
    await u.press('Test all')
    await u.inspect('receivers', /(Node \d: \S+ took the test message.*){3}/)
    expect(c.notifications.filter((body) => /"alertname":"[^"]*test/i.test(body))).toHaveLength(3)
  },

  async 'a receiver is added, tested, changed and deleted'(u, c, name) {
    await u.go('Alarms', 'Receivers')
    await u.press('New receiver')
    await u.type('Name', name)
    await u.choose('Kind', 'Text message')
    await u.choose('Begin with the settings for', 'Twilio')
    expect(await u.find('textbox', /^Settings of the gateway/).inputValue()).toContain('preset: twilio')
    await u.choose('Kind', 'E-mail')
    await u.inspect('newreceiver', 'Mail server and port')
    await u.choose('Kind', 'Webhook')
    await u.type('URL', `${c.webhook}/${name}`)
    await u.choose('Lowest severity', 'Critical')
    await u.submit('Create receiver')
    await c.api.has(`receivers/${name}`, { kind: 'webhook', min_severity: 'critical' })
    await u.press('Change…', name)
    await u.toggle('Only alarms of rules that name it')
    await u.submit('Save')
    await c.api.has(`receivers/${name}`, { only_named: true, min_severity: 'critical' })
    await u.press('Test', name)
    await u.inspect('addedreceiver', `${name}/webhook[0] took the test message`)
    expect(c.notifications.filter((body) => body.includes(`"receiver":"${name}"`) && body.includes('"alertname":"test"'))).toHaveLength(1)
    await u.press('Delete…', name)
    await u.confirm(name)
    await c.api.has('receivers', { total: 1 })
  },

  async 'certificates are uploaded for a listener of clients, and deleted'(u, c, name) {
    await c.run(`security node --set log.dirs=other-${name} --id 1 --host ${name}.example --out own-${name}`)
    const upload = async () => {
      await u.attach(/^Key store/, [`${c.dir}/own-${name}/node.pem`, `${c.dir}/own-${name}/node-key.pem`])
      await u.press('Upload')
    }
    await u.go('Certificates')
    await u.press('Upload your own…')
    expectRefusal(u, 409)
    await upload()
    await u.inspect('upload', 'first add a listener with TLS for clients')
    const path = 'brokers/1/listeners'
    const { listeners } = await c.api.get(path)
    await c.api.send('PUT', path, { listeners: [...listeners, { name: 'PUBLIC', protocol: 'SASL_SSL', address: await freeAddress() }] })
    await c.own.has('certificates', { certificates: including({ node: '1', listeners: expect.arrayContaining(['PUBLIC']) }) })
    await upload()
    const own = { uploaded: true, names: expect.arrayContaining([`${name}.example`]) }
    for (const more of [{ node: '1', listeners: ['PUBLIC'] }, { node: '3' }])
      await c.api.has('certificates', { certificates: including({ ...own, ...more }) })
    await u.inspect('uploaded', 'clients uploaded')
    await u.press('Delete uploaded…')
    await u.confirm('reset')
    await c.api.has('certificates', { uploaded: false })
    await c.api.send('PUT', path, { listeners })
  },

  async 'client code has the addresses and the security of the cluster'(u, c, name) {
    const { cluster } = await c.api.get('management/cluster')
    await u.go('Client code')
    await u.filter('Topic', name)
    for (const [language, file] of Object.entries({ Go: '.go.', Python: '.py.', Java: '.java.' })) {
      await u.follow(language)
      for (const text of [file, name, `127.0.0.1:${cluster.brokers[2].port}`, /scram/i]) await u.sees(text)
    }
    await u.inspect('connect', 'public class Produce')
    await u.go('Certificates')
    await u.inspect('certificates', 'days left')
    expect(await u.download('ca.pem')).toEqual(readFileSync(`${c.dir}/security-1/client/ca.pem`))
  },
}
