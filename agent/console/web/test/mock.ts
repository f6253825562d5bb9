// A management API that knows one made-up cluster, in two states: well, and in trouble. For the walk over the pages, and for work on them.
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Plugin } from 'vite'
import { series } from './mockseries.ts'

export type State = 'well' | 'trouble' | 'readonly' | 'out' | 'manager'
const minute = 60000
const trouble = (s: State) => s === 'trouble'

const topicNames = [
  'clickstream',
  'ledger',
  'orders',
  'payments',
  'refunds',
  ...Array.from({ length: 81 }, (_, i) => `service-${String(i + 1).padStart(2, '0')}.events`),
]
const groupNames = ['billing', 'orders-mail', 'payments-settle', ...Array.from({ length: 20 }, (_, i) => `worker-${i + 1}`)]

const topic = (name: string, i: number, s: State) => ({
  name,
  partition: i < 5 ? 12 : 4,
  replication: 3,
  retention_time: i === 0 ? 24 : 72,
  sync_replication: name === 'ledger' || name === 'refunds',
  sync_message_flush: false,
  topic_other_configs: [{ name: 'cleanup.policy', value: 'delete' }],
  internal: false,
  under_replicated: trouble(s) ? 3 : 0,
  offline: 0,
  size: 903e9 / (i + 1),
})

function partitions(s: State) {
  return Array.from({ length: 12 }, (_, p) => ({
    partition: p,
    leader: 1 + (p % 4 === 1 && trouble(s) ? 2 : p % 4),
    leo: 48075474 + p,
    hw: 48075474 + p,
    lso: 40000000,
    size: 24e9,
    replicas: [0, 1, 2].map((r) => ({
      broker: 1 + ((p + r) % 4),
      leader: r === 0,
      in_sync: !(trouble(s) && (p + r) % 4 === 1),
      size: 24e9,
      lag: 0,
    })),
  }))
}

const settings = [
  ['cleanup.policy', 'delete'],
  ['compression.type', 'producer'],
  ['flush.messages', '9223372036854775807'],
  ['max.message.bytes', '10485760'],
  ['min.insync.replicas', '1'],
  ['retention.ms', '259200000'],
  ['segment.bytes', '1073741824'],
].map(([name, value]) => ({ name, value, source: name === 'retention.ms' ? 'DYNAMIC_TOPIC_CONFIG' : 'DEFAULT_CONFIG' }))

const brokers = (s: State) =>
  [1, 2, 3, 4].map((id) => {
    const down = trouble(s) && id === 2
    return {
      broker_id: String(id),
      host: `10.0.4.1${id}`,
      port: 9092,
      rack: '',
      is_controller: id === 3,
      is_health: !down,
      leaders: down ? 0 : 103,
      replicas: 309,
      under_replicated: down ? 309 : 0,
      safe_to_stop: !trouble(s) || down,
      reasons: trouble(s) && !down ? ['Partition 0 of ledger would have no other replica in sync.'] : [],
    }
  })

const members = (s: State) => (trouble(s) ? 4 : 0)
const memberList = (s: State) =>
  Array.from({ length: members(s) }, (_, i) => ({ member_id: `settle-${i + 1}-x`, client_id: `settle-${i + 1}`, host: `10.0.7.2${i + 1}` }))
const offsets = (s: State) =>
  Array.from({ length: 12 }, (_, p) => ({
    topic: 'payments',
    partition: p,
    message_current_offset: 47953112 + p * 97,
    message_log_end_offset: 48075474 + p,
    lag: 122362 - p * 96,
    consumer_id: `settle-${1 + Math.floor(p / 3)}-x`,
    host: members(s) ? `10.0.7.2${1 + Math.floor(p / 3)}` : '',
    client_id: members(s) ? `settle-${1 + Math.floor(p / 3)}` : '',
  }))

const alarm = (
  rule: string,
  object: string,
  labels: Record<string, string>,
  severity: string,
  value: number,
  unit: string,
  condition: string,
  ago: number,
  summary: string,
  advice: string,
) => ({
  rule,
  object,
  labels,
  severity,
  summary,
  advice,
  metric: rule === 'under_replicated_partitions' ? 'belfry_under_replicated_partitions' : rule,
  condition,
  threshold: Number(/> (\d+)/.exec(condition)?.[1] ?? 0),
  unit,
  state: 'alarm',
  firing: true,
  value,
  fired: new Date(Date.now() - ago * minute).toISOString(),
  ended: null,
  reason: '',
  times: 1,
})

const alarms = (s: State) =>
  trouble(s)
    ? [
        alarm(
          'broker_alive',
          'broker 2',
          { kafka_broker: '2' },
          'critical',
          0,
          'bool',
          'broker_alive == 0',
          28,
          'A broker is offline',
          'Its process has ended, its machine hangs, or the network to it is cut. Partitions that it led are led by others where these were in sync. Look at the node and at the log of its broker; start it again. If it is gone for good, move its replicas to others and take it out of the cluster (`kafka-cluster.sh unregister`).',
        ),
        alarm(
          'broker_disk_usage',
          'broker 4',
          { kafka_broker: '4' },
          'critical',
          93,
          '%',
          'broker_disk_usage > 80 %',
          192,
          'The disk that holds the messages fills up',
          'Extend the storage.',
        ),
        alarm(
          'topic_messages_remained',
          'group payments-settle, topic payments',
          { kafka_groups: 'payments-settle', kafka_topics: 'payments' },
          'major',
          1458000,
          'count',
          'topic_messages_remained > 500000',
          27,
          'A consumer group has many messages of a topic still to consume',
          "Check the consumer's logic. Add consumers, no more than there are partitions.",
        ),
      ]
    : []

const rule = (name: string, condition: string, severity: string, advice: string, more = {}) => ({
  name,
  summary: '',
  metric: name,
  condition: `${name} ${condition}`,
  for: 1,
  severity,
  enabled: true,
  off: '',
  builtin: true,
  advice,
  source: 'builtin/reference.yaml:12',
  changed: {},
  changed_by: '',
  changed_at: null,
  fault: '',
  fields: { metric: name, condition, severity, advice, for: 1, for_ok: 1, enabled: true, notify_on: ['alarm', 'ok'], repeat: '1d' },
  ...more,
})
const rules = [
  rule('broker_alive', '== 0', 'critical', 'Look at the node.'),
  rule('broker_disk_usage', '> 70 %', 'critical', 'Extend the storage.', {
    changed: { condition: '> 70 %' },
    changed_by: 'night-duty',
    changed_at: '2026-03-01T12:00:00Z',
  }),
  rule('consumer_messages_remained', '> 500000', 'major', 'Add members to the group.', {
    name: 'consumer_lag',
    builtin: false,
    source: '',
    changed_by: 'night-duty',
    changed_at: '2026-03-01T12:00:00Z',
  }),
  rule(
    'group_msgs',
    '> 90 % of group_backlog_limit',
    'major',
    'Delete idle groups. Speed the consumers up, for example by adding members.',
    {
      off: 'it needs alarm.backlog.limit, which is not set',
    },
  ),
]

const ago = (minutes: number) => new Date(Date.now() - minutes * minute).toISOString()

const receivers = (s: State) => [
  {
    name: 'default/email[0]',
    kind: 'email',
    to: 'ops@example.org',
    state: 'ok',
    waiting: 0,
    given_up: 0,
    delivered_at: ago(27),
    failed_at: null,
    error: '',
    node: '',
  },
  {
    name: 'default/webhook[0]',
    kind: 'webhook',
    to: 'https://alarms.example',
    state: trouble(s) ? 'failing' : 'unused',
    waiting: trouble(s) ? 3 : 0,
    given_up: 0,
    delivered_at: null,
    failed_at: trouble(s) ? ago(2) : null,
    error: trouble(s) ? 'the receiver answered 503 Service Unavailable: closed for maintenance' : '',
    node: trouble(s) ? '3' : '',
  },
]

const certificate = (node: string, use: string, days_left: number, more = {}) => ({
  node,
  use,
  file: '/var/lib/belfry/security/node.pem',
  names: [`kafka-${node}.example`, `10.0.4.1${node}`],
  subject: `CN=node-${node}`,
  issuer: 'CN=cluster',
  listeners: ['SASL_SSL'],
  expires: ago(-days_left * 1440),
  days_left,
  state: days_left < 0 ? 'expired' : days_left < 7 ? 'urgent' : days_left < 30 ? 'soon' : 'ok',
  ...more,
})
const certificates = [
  certificate('2', 'listeners', 5, { file: '/etc/belfry/kafka-2.pem', listeners: ['PUBLIC'], issuer: 'CN=Company' }),
  certificate('4', 'cluster', 21),
  ...['1', '2', '3'].map((node) => certificate(node, 'cluster', 700)),
  certificate('1', 'authority', 7300, { file: '/var/lib/belfry/security/ca.pem', names: [], listeners: [], subject: 'CN=cluster' }),
]

const sample = (language: string, does: string, file: string, run: string, text: string) => ({ language, does, file, run, text })
const samples = [
  sample(
    'java',
    'produce',
    'Produce.java',
    "java -cp 'kafka/libs/*' Produce.java",
    'public class Produce {\n    // settings.put("bootstrap.servers", "10.0.4.11:9093,10.0.4.12:9093,10.0.4.13:9093,10.0.4.14:9093");\n}\n',
  ),
  sample('properties', 'connect', 'client.properties', '', 'security.protocol=SASL_SSL\n'),
]

const value = (i: number) =>
  JSON.stringify({ order: `ord-${204188 - i}`, state: 'paid', shipping: 'express', total: { amount: 48.9, currency: 'EUR' } }).replace(
    '"paid"',
    '"paid","items":[{"article":9007199254740993}]',
  )
const messages = () =>
  Array.from({ length: 50 }, (_, i) => ({
    topic: 'orders',
    partition: i % 12,
    message_offset: 18442107 - i,
    timestamp: Date.now() - i * 4300,
    size: 168,
    huge_message: i === 3,
    key: `ord-${204188 - i}`,
    value: i === 2 ? null : i === 5 ? null : i === 4 ? '<img src=x onerror=alert(1)><b>text</b>' : value(i),
    ...(i === 5 && { value_base64: btoa('\u0001\u0002\u00ff binary') }),
    headers: [
      { key: 'trace-id', value: '7d1f0c52a9e84b36' },
      { key: 'source', value: 'shop-web' },
    ],
  }))

const events = () =>
  [
    ['Kafka_create_topicSuccess', 'topic', 'refunds', 'shop-deploy', 201],
    ['Kafka_update_topicsSuccess', 'topic', 'clickstream', 'data-team', 200],
    ['Kafka_delete_topicsFailure', 'topic', 'orders', 'intern', 403],
    ['Kafka_reset_consumer_offsetSuccess', 'group', 'billing', 'night-duty', 200],
    ['signInSuccess', 'access', 'night-duty', 'night-duty', 201],
  ].map(([name, resource, resource_id, user, code], i) => ({
    id: String(i),
    time: new Date(Date.now() - i * 90 * minute).toISOString(),
    name,
    level: String(name).endsWith('Failure') ? 'warning' : 'normal',
    resource,
    resource_id,
    user,
    source: '10.0.9.4',
    request: '{"id":"refunds","partition":6}',
    response: '',
    code,
  }))

const tasks = () =>
  ['EXECUTING', 'SUCCESS', 'FAILED'].map((status, i) => ({
    id: `t${i}`,
    name: ['balance orders', 'change parameters', 'limit user shop'][i],
    user_name: 'night-duty',
    params: 'orders',
    status,
    created_at: new Date(Date.now() - (i + 1) * 20 * minute).toISOString(),
    updated_at: i ? new Date(Date.now() - i * 15 * minute).toISOString() : '',
    progress: i ? 100 : 42,
    detail: i ? '' : '61 GB of 145 GB moved',
    error: i === 2 ? 'broker 2 does not answer' : '',
  }))

const parameter = (name: string, value: string, def: string, range: string, kind: string, type = 'integer') => ({
  name,
  value,
  default_value: def,
  valid_values: range,
  config_type: kind,
  value_type: type,
  source: '',
})
const actions =
  'access:manage alarm:createRule alarm:deleteRule alarm:modifyRule alarm:silence alarm:testReceiver group:delete group:reset instance:create instance:delete instance:deleteBackgroundTask instance:modify instance:modifyStatus instance:scale partition:reassign quota:create quota:delete quota:modify topic:create topic:delete topic:modify user:create user:delete user:grant user:modify'

const instance = (name: string, instance_id: string, more = {}) => ({
  instance_id,
  name,
  engine_version: '2.7',
  status: 'RUNNING',
  created_at: String(Date.now() - 86400000),
  specification: 'kafka.4u8g.cluster',
  partition_num: '2000',
  broker_num: 4,
  storage_space: 3000,
  used_storage_bytes: 1.9e12,
  ssl_enable: true,
  retention_policy: 'produce_reject',
  listeners: [
    {
      name: 'SASL_SSL',
      protocol: 'SASL_SSL',
      address: '10.0.4.11:9093',
      bootstrap_servers: [1, 2, 3, 4].map((i) => `10.0.4.1${i}:9093`),
    },
  ],
  ...more,
})

type Answer = (s: State, params: URLSearchParams, names: string[]) => unknown
const routes: [RegExp, Answer][] = [
  [
    /\/me\/permissions$/,
    (s) => ({
      user_name: s === 'readonly' ? 'visitor' : 'night-duty',
      policies: [s === 'readonly' ? 'ReadOnlyAccess' : 'FullAccess'],
      actions: Object.fromEntries(actions.split(' ').map((a) => ['dms:' + a, s !== 'readonly'])),
      manages_instances: s === 'manager',
    }),
  ],
  [
    /\/brokers\/\d+\/listeners$/,
    () => ({
      listeners: [
        { name: 'SASL_SSL', protocol: 'SASL_SSL', address: '10.0.4.14:9093' },
        { name: 'PUBLIC', protocol: 'SASL_SSL', address: '10.0.4.14:9095', advertised_address: 'kafka-4.example:9095' },
      ],
    }),
  ],
  [
    /\/management\/cluster$/,
    (s) => ({
      cluster: {
        controller: '3',
        brokers: brokers(s),
        topics_count: 86,
        partitions_count: 412,
        online_partitions_count: 412,
        replicas_count: 1236,
        isr_replicas_count: trouble(s) ? 927 : 1236,
        consumers_count: 23,
        unknown: trouble(s) ? ['the log directories of broker 2: it does not answer'] : [],
      },
    }),
  ],
  [
    /\/management\/topics\/(.+)$/,
    (s, _, [name]) => ({
      topic: name,
      partitions: partitions(s),
      group_subscribed: ['billing', 'payments-settle'],
      topic_other_configs: settings,
    }),
  ],
  [
    /\/management\/groups\/(.+)\/reset-message-offset$/,
    (s) => ({
      offsets: offsets(s).map((o) => ({
        topic: o.topic,
        partition: o.partition,
        before: o.message_current_offset,
        after: o.message_current_offset - 359727 + o.partition,
        end: o.message_log_end_offset,
      })),
    }),
  ],
  [
    /\/management\/groups\/(.+)$/,
    (s, _, [name]) => ({
      group: {
        group_id: name,
        state: members(s) ? 'Stable' : 'Empty',
        coordinator_id: 3,
        lag: 1458000,
        assignment_strategy: 'range',
        members: memberList(s),
        group_message_offsets: offsets(s),
      },
    }),
  ],
  [
    /\/messages\/delete$/,
    (s) => ({
      partitions: partitions(s).map((p) => ({
        partition: p.partition,
        result: 'planned',
        messages: 204188 - p.partition,
        start_offset: p.hw,
      })),
      unread_groups: [{ group_id: 'payments-settle', messages: 1458000 }],
    }),
  ],
  [/\/members$/, (s) => ({ members: memberList(s) })],
  [
    /\/partitions$/,
    (s) => ({ partitions: partitions(s).map((p) => ({ ...p, start_offset: p.lso, last_offset: p.hw, message_count: p.hw - p.lso })) }),
  ],
  [/\/groups\/.+\/message-offset$/, (s) => ({ total: 12, group_message_offsets: offsets(s) })],
  [
    /\/topics\/(.+)\/accesspolicy$/,
    (_s, _q, [name]) => ({
      name,
      open: name === 'refunds',
      policies:
        name === 'refunds'
          ? []
          : [
              { user_name: 'shop', access_policy: 'all', owner: false },
              { user_name: '*', access_policy: 'sub', owner: false },
            ],
      ...(name === 'refunds' && { reason: 'access rules are not in force on this cluster: set security=on (SECURITY_DISABLED)' }),
    }),
  ],
  [
    /\/topics\/diskusage$/,
    (s) => ({
      missing: trouble(s) ? ['broker 2'] : [],
      broker_list: [1, 2, 3, 4].map((id) => ({
        broker_name: String(id),
        data_disk_size_bytes: 2e12,
        data_disk_use_bytes: 1.1e12,
        data_disk_free_bytes: 2e12 - 1.2e12,
        data_disk_use_percentage: id === 4 ? (trouble(s) ? '93.0%' : '71.2%') : '58.4%',
        status: 'SUCCESS',
        topic_list: topicNames
          .slice(0, 4)
          .map((t, p) => ({ topic_name: t, topic_partition: String(p), size_bytes: 75e9 / (p + 1), percentage: 3.75 / (p + 1) })),
      })),
    }),
  ],
  [
    /\/topics$/,
    (s, q) =>
      paged(
        'topics',
        topicNames.map((t, i) => topic(t, i, s)),
        q,
        (t) => t.name,
        { size: 0, remain_partitions: 1588, max_partitions: 2000 },
      ),
  ],
  [
    /\/groups$/,
    (s, q) =>
      paged(
        'groups',
        groupNames.map((g, i) => ({
          group_id: g,
          state: 'Stable',
          coordinator_id: 1 + (i % 4),
          lag: g === 'payments-settle' && trouble(s) ? 1458000 : 8200 - i * 300,
        })),
        q,
        (g) => g.group_id,
      ),
  ],
  [
    /\/messages$/,
    () => ({
      messages: messages(),
      total: 4000000,
      size: 50,
      scanned: { messages: 10000, bytes: 12.7e6, complete: false, missing_partitions: [] },
    }),
  ],
  [/\/alarms$/, (s, q) => paged('alarms', q.get('state') === 'ended' ? [] : alarms(s), q, (a) => a.rule + ' ' + a.object)],
  [
    /\/alarm-previews$/,
    () => ({
      from: ago(1440),
      to: ago(0),
      total: 2,
      alarms: [
        { object: 'broker 4', fired: ago(180), ended: null, value: 93 },
        { object: 'broker 4', fired: ago(900), ended: ago(880), value: 81 },
      ],
      warnings: [],
    }),
  ],
  [
    /\/receivers\/test$/,
    () => ({
      trials: [
        { node: '1', queue: 'default/email[0]', delivered: true, answer: '250 2.0.0 Ok: queued', seconds: 0.3 },
        { node: '2', queue: 'default/email[0]', delivered: false, error: 'dial tcp 10.0.9.1:25: i/o timeout', seconds: 10 },
      ],
    }),
  ],
  [/\/receivers$/, (s, q) => paged('receivers', receivers(s), q, (r) => r.name, { missing: [] })],
  [/\/certificates$/, (_, q) => paged('certificates', certificates, q, (c) => c.node + c.file, { missing: [], authority: true })],
  [/\/sample-code$/, () => ({ listener: 'SASL_SSL', protocol: 'SASL_SSL', bootstrap_servers: '10.0.4.11:9093', authority: true, samples })],
  [/\/alarm-rules\/(.+)$/, (_s, _q, [name]) => rules.find((r) => r.name === name)],
  [/\/alarm-rules$/, (_, q) => paged('rules', rules, q, (r) => r.name, { refused: '' })],
  [
    /\/silences$/,
    (s) => ({
      total: 1,
      silences: trouble(s)
        ? [
            {
              id: 's1',
              comment: 'disk is being replaced',
              createdBy: 'night-duty',
              startsAt: new Date().toISOString(),
              endsAt: new Date(Date.now() + 120 * minute).toISOString(),
              status: { state: 'active' },
              matchers: [{ name: 'alertname', value: 'broker_cpu_usage', isRegex: false, isEqual: true }],
            },
          ]
        : [],
    }),
  ],
  [
    /\/users$/,
    (_, q) =>
      paged(
        'users',
        [
          { user_name: 'admin', role: 'admin', default_app: true, mechanisms: ['SCRAM-SHA-512'] },
          { user_name: 'shop', role: 'guest', default_app: false, mechanisms: ['SCRAM-SHA-512'] },
        ],
        q,
        (u) => u.user_name,
      ),
  ],
  [
    /\/api-users$/,
    (_, q) =>
      paged(
        'api_users',
        [
          {
            user_name: 'admin',
            user_desc: '',
            policies: ['FullAccess'],
            created_at: 1,
            last_login_at: Date.now() - 5 * minute,
            token_count: 0,
            access_key_count: 0,
          },
          {
            user_name: 'visitor',
            user_desc: '',
            policies: ['ReadOnlyAccess'],
            created_at: 1,
            last_login_at: 0,
            token_count: 0,
            access_key_count: 0,
          },
        ],
        q,
        (u) => u.user_name,
      ),
  ],
  [
    /\/reassign$/,
    () => ({
      reassignment_time: 1460,
      bytes: 73e9,
      moves: [0, 5].map((p) => ({ topic: 'clickstream', partition: p, from: [4, 1, 2], to: [3, 1, 2], bytes: 36.5e9 })),
    }),
  ],
  [
    /\/policies$/,
    () => ({
      policies: ['FullAccess', 'UserAccess', 'ReadOnlyAccess'].map((name) => ({ name, type: 'system', policy: { Statement: [] } })),
    }),
  ],
  [
    /-quota$/,
    (_, q) => ({
      count: 2,
      quotas: /topic/.test(q.get('path') ?? '')
        ? [{ topic: 'clickstream', 'producer-byte-rate': 52428800 }]
        : [
            { user: 'shop', 'producer-byte-rate': 10485760, 'consumer-byte-rate': 20971520 },
            { 'user-default': true, 'consumer-byte-rate': 5242880 },
          ],
    }),
  ],
  [
    /\/configs$/,
    () => ({
      kafka_configs: [
        parameter('auto.create.topics.enable', 'false', 'false', 'true, false', 'dynamic', 'enum'),
        parameter('max.connections.per.ip', '2000', '1000', '100–20000', 'dynamic'),
        parameter('message.max.bytes', '10485760', '10485760', '0–10485760', 'dynamic'),
        parameter('num.partitions', '3', '3', '1–100', 'static'),
      ],
    }),
  ],
  [/\/tasks$/, () => ({ task_count: '3', tasks: tasks() })],
  [/\/audit-events$/, (_, q) => paged('events', events(), q, (e) => String(e.name))],
  [/\/me\/tokens$/, () => ({ tokens: [{ id: 'a1', name: 'deploy', created_at: Date.now() - 9e8, expires_at: 0 }] })],
  [/\/me\/access-keys$/, () => ({ access_keys: [] })],
  [
    /\/tags$/,
    () => ({
      tags: [
        { key: 'team', value: 'shop' },
        { key: 'stage', value: 'production' },
      ],
    }),
  ],
  [/\/instances\/(default|c0ffee)$/, () => instance('production', 'c0ffee')],
  [
    /\/default\/instances$/,
    () => ({
      instances: [
        instance('production', 'c0ffee'),
        instance('staging', 'decade', { status: 'EXTENDING', broker_num: 3, specification: 'custom', storage_space: 0 }),
        instance('trial', 'facade', { status: 'CREATEFAILED', status_reason: 'node 2 has ended: no space left on device', broker_num: 1 }),
      ],
    }),
  ],
  [
    /\/kafka\/products$/,
    () => ({
      versions: ['newest', '2.7'],
      products: ['custom', 'kafka.2u4g.cluster', 'kafka.4u8g.cluster'].map((product_id, i) => ({
        product_id,
        properties: {
          max_partition_per_broker: i ? String(250 * i) : '',
          max_bandwidth_per_broker: i ? String(100 * i) : '',
          min_broker: i ? '3' : '',
          max_broker: i ? '30' : '',
          min_storage: i ? '300' : '',
          max_storage: i ? '300000' : '',
        },
      })),
    }),
  ],
]

function paged<Row>(field: string, rows: Row[], q: URLSearchParams, nameOf: (row: Row) => string, more = {}) {
  const found = rows.filter((r) =>
    nameOf(r)
      .toLowerCase()
      .includes((q.get('search') ?? '').toLowerCase()),
  )
  const from = Number(q.get('offset'))
  return { ...more, total: found.length, [field]: found.slice(from, from + (Number(q.get('limit')) || 50)) }
}

/** Answers the API's addresses; the others are pages. */
export function mock(usual: State) {
  const signedIn = new Set<string>()
  return (req: IncomingMessage, res: ServerResponse, next: () => void) => {
    res.setHeader('Content-Security-Policy', "default-src 'self'; frame-ancestors 'none'; base-uri 'none'; form-action 'self'")
    const url = new URL(req.url ?? '/', 'http://mock')
    if (!/^\/v[12]\//.test(url.pathname)) return next()
    const send = (status: number, body: unknown) => {
      res.writeHead(status, { 'Content-Type': 'application/json' })
      res.end(JSON.stringify(body))
    }
    const own = req.headers['x-state'] as State | undefined
    const now = own === 'out' && signedIn.has(req.headers['user-agent'] ?? '') ? 'well' : (own ?? usual)
    if (url.pathname === '/v2/sessions') {
      signedIn.add(req.headers['user-agent'] ?? '')
      return send(201, { user_name: 'night-duty', expires_at: 0 })
    }
    if (url.pathname === '/v2/identity-providers')
      return send(200, { identity_providers: [{ name: 'login.example', sign_in: '/v2/sessions/oidc' }] })
    if (now === 'out') return send(401, { error_code: 'DMS.00401001', error_msg: 'sign in first' })
    if (url.pathname.includes('/metrics/api/v1/')) return send(200, { status: 'success', data: series(url, trouble(now)) })
    url.searchParams.set('path', url.pathname)
    for (const [path, answer] of routes) {
      const m = path.exec(url.pathname)
      if (m) return send(200, answer(now, url.searchParams, m.slice(1).map(decodeURIComponent)))
    }
    return req.method === 'GET' ? send(404, { error_code: 'DMS.00404001', error_msg: `the mock has no ${url.pathname}` }) : send(200, {})
  }
}

/** Has Vite's servers answer the API: npm run mock. */
export const mockPlugin = (usual: State = process.env.STATE === 'trouble' ? 'trouble' : 'well'): Plugin => ({
  name: 'mock',
  configureServer: (server) => void server.middlewares.use(mock(usual)),
  configurePreviewServer: (server) => void server.middlewares.use(mock(usual)),
})
