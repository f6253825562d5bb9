// A secured cluster of three nodes on free ports, with a receiver for its notifications.
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { apiOf, freeAddress, Program, signInLink, type Api } from './program.ts'

const ids = [1, 2, 3]

// These depend on how busy the machine is.
const rulesOff = ['broker_cpu_core_load', 'broker_cpu_usage', 'broker_memory_usage', 'collector_timeouts']

export class Cluster extends Program {
  readonly notifications: string[] = []
  webhook = '' // the URL that takes them
  nodes: ReturnType<Program['start']>[] = []
  link = '' // of the first sign-in at node 1, whose console the browser shows
  own!: Api // of node 1: its tasks, audit log and users of the console
  api!: Api // of node 2: what it answers has reached the cluster
  private readonly receiver = createServer((request, response) =>
    text(request).then(
      (body) => {
        this.notifications.push(body)
        response.end()
      },
      () => response.destroy(), // its sender was killed
    ),
  )

  async up() {
    await once(this.receiver.listen(0, '127.0.0.1'), 'listening')
    this.webhook = `http://127.0.0.1:${(this.receiver.address() as AddressInfo).port}`
    const token = randomBytes(24).toString('hex')
    const voters = await Promise.all(ids.map(freeAddress))
    const consoles = await Promise.all(ids.map(freeAddress))
    for (const [i, id] of ids.entries()) {
      const settings = {
        'node.id': id,
        security: 'on',
        'security.dir': join(this.dir, `security-${id}`),
        'log.dirs': join(this.dir, `data-${id}`),
        listeners: 'SASL_SSL://' + (await freeAddress()),
        'controller.listener': voters[i],
        'controller.quorum.voters': voters.map((address, k) => `${ids[k]}@${address}`).join(),
        'agent.listen': await freeAddress(),
        'agent.cluster.listen': await freeAddress(),
        'console.listen': consoles[i],
        'console.token.file': this.file('token', token),
        'agent.period': '2s',
        'alarm.rules': this.file('rules.yaml', JSON.stringify({ rules: rulesOff.map((name) => ({ name, enabled: false })) })),
        'alarm.topic.backlog.limit': 10000,
        'notify.webhook.url': this.webhook,
        storage_capacity: '1GB',
        'storage.reserve.bytes': '1MB',
        'auto.leader.rebalance.enable': false, // a task does that
        'offsets.topic.num.partitions': 3,
        'group.initial.rebalance.delay.ms': 0,
      }
      this.file(`node-${id}.yaml`, JSON.stringify(settings))
      if (id > 1) await this.run(`security node --config node-1.yaml --id ${id} --host 127.0.0.1 --out security-${id}`)
    }
    this.nodes = ids.map((id) => this.start(`server --config node-${id}.yaml`))
    this.link = (await Promise.all(this.nodes.map((node) => node.prints(signInLink))))[0]!
    this.env.BELFRY_COMMAND_CONFIG = join(this.dir, 'security-1/client/client.properties')
    this.own = await apiOf('https://' + consoles[0], token)
    this.api = await apiOf('https://' + consoles[1], token)
    await this.api.has('management/cluster', { cluster: { brokers: ids.map(() => ({ is_health: true })) } })
  }

  /** Creates a topic with the messages "order 0" to "order 9" in each partition, a second apart. */
  async topic(name: string, partitions = 1) {
    await this.own.send('POST', 'topics', { id: name, partition: partitions })
    const lines = Array.from({ length: 10 }, (_, i) => JSON.stringify({ value: `order ${i}`, timestamp: new Date(timeOf(i)) }))
    for (let p = 0; p < partitions; p++) await this.run(`message produce ${name} --json --partition ${p}`, [], lines.join('\n'))
  }

  override async close() {
    await super.close()
    this.receiver.close()
  }
}

const firstMessage = Math.floor(Date.now() / 60000 - 10) * 60000

/** The time of the message with this offset. */
export const timeOf = (offset: number) => firstMessage + offset * 1000

/** A time as the pages take it. */
export const written = (time: number) => new Date(time).toISOString().slice(0, 19).replace('T', ' ')
