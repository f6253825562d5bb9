// What the management API answers: the wire's field names. A field with a question mark is missing where a cluster cannot tell it.
import type { Int } from './json.ts'

export interface Page<Row> {
  total: number
  rows: Row[]
  missing?: string[] // brokers or nodes that did not answer
}

export interface Instance {
  instance_id: string
  name: string
  status: string
  status_reason?: string
  description?: string
  created_at?: string // ms since 1970
  storage_space?: number // GB that were asked for
  disk_encrypted?: boolean
  available_zones?: string[]
  tags?: Tag[]
  ssl_enable?: boolean
  engine_version?: string
  specification?: string
  retention_policy?: 'time_base' | 'produce_reject'
  total_storage_bytes?: Int // −1: not known
  used_storage_bytes?: Int
  broker_num?: number
  partition_num?: string // how many there may be; empty: no limit
  port_protocols?: { protocol: string; address: string }[]
  listeners?: { name: string; protocol: string; address: string; bootstrap_servers?: string[] }[]
}

/** A flavor. Its numbers are texts; empty: no limit. */
export interface Product {
  product_id: string
  properties: {
    max_partition_per_broker: string
    max_bandwidth_per_broker: string
    min_broker: string
    max_broker: string
    min_storage: string
    max_storage: string
  }
}

/** What users of the console may do. */
export interface ConsolePolicy {
  name: string
  type: string // system or custom
  policy: object
}

/** Where a broker listens. */
export interface Listeners {
  listeners: Listener[]
  client_auth?: string
}

export interface Listener {
  name: string
  protocol: string
  address: string
  advertised_address?: string // that clients are told, if another
}

export interface Broker {
  broker_id: string
  host: string
  port: number
  is_controller: boolean
  is_health: boolean
  rack?: string
  leaders: number
  replicas: number
  under_replicated: number
  safe_to_stop: boolean
  reasons?: string[] // why it is not
}

export interface Cluster {
  controller: string
  brokers: Broker[]
  topics_count: number
  partitions_count: number
  online_partitions_count: number
  replicas_count: number
  isr_replicas_count: number
  consumers_count: number
  unknown?: string[] // what could not be learnt
}

export interface Setting {
  name: string
  value: string
  source?: string
}

export interface Topic {
  name: string
  partition: number
  replication: number
  retention_time: number // hours; −1: for ever
  sync_replication: boolean
  sync_message_flush: boolean
  topic_other_configs: Setting[]
  internal: boolean
  under_replicated: number
  offline: number
  size: Int
}

export interface Topics {
  total: number
  size: number
  remain_partitions: number // −1: no limit
  max_partitions: number
  topics: Topic[]
}

export interface Replica {
  broker: number
  leader: boolean
  in_sync: boolean
  size: Int
  lag: Int
}

/** On which brokers a partition is. */
export interface Placement {
  partition: number
  leader: number // −1: none
  size?: Int
  replicas: Replica[]
}

export interface Partition extends Placement {
  leo: Int
  hw: Int
  lso: Int
}

export interface PartitionRow extends Placement {
  start_offset: Int
  last_offset: Int
  message_count: Int
}

export interface TopicDetail {
  topic: string
  partitions: Partition[]
  group_subscribed: string[]
  topic_other_configs: Setting[]
}

export interface Group {
  group_id: string
  state: string
  coordinator_id: number
  lag: Int // −1: not known
}

export interface Member {
  member_id: string
  client_id: string
  host: string
  assignment?: { topic: string; partitions: number[] }[]
}

export interface Progress {
  topic: string
  partition: number
  lag: Int // −1: not known
  message_current_offset: Int // −1: none
  message_log_end_offset: Int
  consumer_id?: string
  host?: string
  client_id?: string
}

export interface GroupDetail extends Omit<Group, 'lag'> {
  assignment_strategy?: string
  members: Member[]
  group_message_offsets: Progress[]
}

export interface ResetRow {
  topic: string
  partition: number
  before: Int // −1: none
  after: Int
  end: Int
}

export interface Message {
  topic: string
  partition: number
  message_offset: Int
  timestamp: Int
  key: string | null // null: none, or no text
  value: string | null
  key_base64?: string // where it is no text
  value_base64?: string
  size: number
  huge_message?: boolean // the value is not whole
  headers?: { key: string; value: string }[]
}

export interface Messages {
  messages: Message[]
  scanned: { messages: number; bytes: Int; complete: boolean; missing_partitions: number[] }
}

/** What a deletion of messages deletes. */
export interface DeletedMessages {
  partitions: { partition: number; messages: Int; start_offset: Int; error_msg?: string }[]
  unread_groups?: { group_id: string; messages: Int }[]
  unknown_groups?: string[] // whose coordinator does not answer
}

export interface User {
  user_name: string
  role: string
  default_app: boolean // the first user, which cannot be deleted
  mechanisms: string[]
}

export type Access = 'all' | 'pub' | 'sub'

export interface Policy {
  user_name: string
  access_policy: Access
}

export interface TopicAccess {
  policies: Policy[]
  reason?: string // why there can be none
}

export interface Quota {
  user?: string
  client?: string
  topic?: string
  'user-default'?: boolean
  'client-default'?: boolean
  'producer-byte-rate'?: number
  'consumer-byte-rate'?: number
}

export interface Parameter {
  name: string
  value: string
  default_value: string
  valid_values: string
  description?: string
  value_type: string
  config_type: 'static' | 'dynamic'
}

export interface BrokerDisk {
  broker_name: string
  data_disk_size_bytes: Int // −1: not known
  data_disk_use_bytes: Int
  data_disk_free_bytes: Int
  data_disk_use_percentage: string
  status: string
  topic_list: { topic_name: string; topic_partition: string; size_bytes: Int; percentage: number }[]
}

export interface Task {
  id: string
  name: string
  user_name: string
  params: string
  status: string
  created_at: Int | string
  updated_at: Int | string
  progress?: number
  detail?: string
  error?: string
}

export interface Tag {
  key: string
  value: string
}

export interface Alarm {
  rule: string
  object: string
  labels: Record<string, string>
  severity: 'critical' | 'major' | 'minor' | 'info'
  summary: string
  advice: string
  metric: string
  condition: string
  threshold: number
  unit: string
  state: string
  firing: boolean
  value: number
  fired: string
  ended: string | null // null: it fires
  reason: string
  times: number
}

export interface Rule {
  name: string
  summary: string
  metric: string
  condition: string // with the metric in front
  for: number
  severity: Alarm['severity']
  enabled: boolean
  off: string // why it is off though it is enabled
  builtin: boolean
  advice: string
  source: string // file and line; empty: it was added while the cluster ran
  fields: Partial<RuleFields> // the whole rule, as a file has it
  changed: Partial<RuleFields> // what was changed, or added, while the cluster ran
  changed_by: string // empty: nothing
  changed_at: string | null
  fault: string // why the change is not in force
}

export interface RuleFields {
  summary: string
  metric: string
  match: string
  condition: string // without the metric
  aggregation: string
  period: string
  for: number
  for_ok: number
  severity: Alarm['severity']
  advice: string
  window: string
  repeat: string
  notify_on: string[]
  receivers?: string[]
  enabled: boolean
}

/** When a rule would have fired. */
export interface Preview {
  from: string | null // the first reading; null: there is none
  to: string
  total: number
  alarms: { object: string; fired: string; ended: string | null; value: number }[] // the newest first
  warnings: string[]
}

export interface Receiver {
  name: string // receiver, kind and number: default/webhook[0]
  kind: string
  to: string
  state: 'ok' | 'failing' | 'unused'
  waiting: number
  given_up: number
  delivered_at: string | null
  failed_at: string | null
  error: string // why that failed
  node: string // at which
  added: AddedReceiver | null // null: it is one of the nodes' files
}

export type ReceiverKind = 'webhook' | 'email' | 'sms'

/** A receiver that was added through the API. Each kind has only its own fields. */
export interface AddedReceiver {
  name: string
  kind: ReceiverKind
  min_severity?: 'critical' | 'major' | 'minor' | 'info'
  only_named?: boolean
  to?: string[]
  from?: string
  smarthost?: string
  tls?: string
  username?: string
}

/** What is sent of it: with its secrets. */
export type ReceiverSettings = Omit<AddedReceiver, 'name'> & { url?: string; token?: string; password?: string; gateway?: string }

/** What became of a test message. */
export interface Trial {
  node?: string // that has sent it, where several do
  queue: string // the receiver's name
  delivered: boolean
  answer?: string
  error?: string
  seconds: number
}

export interface Certificate {
  node: string
  use: 'listeners' | 'cluster' | 'authority' | 'clients' | 'metrics'
  uploaded: boolean
  file: string
  names: string[]
  subject: string
  issuer: string
  listeners: string[]
  expires: string
  days_left: number
  state: 'ok' | 'soon' | 'urgent' | 'expired'
}

export interface Samples {
  listener: string
  protocol: string
  bootstrap_servers: string
  authority: boolean // the programs read the file ca.pem
  samples: Sample[]
}

export interface Sample {
  language: string
  does: 'produce' | 'consume' | 'connect'
  file: string // empty: it is a command
  run: string
  text: string
}

export interface Silence {
  id: string
  comment: string
  createdBy: string
  startsAt: string
  endsAt: string
  status: { state: 'active' | 'pending' | 'expired' }
  matchers: { name: string; value: string; isRegex: boolean; isEqual?: boolean }[]
}

export interface AuditEvent {
  id: string
  time: string
  name: string
  level: 'normal' | 'warning' | 'incident'
  resource: string
  resource_id: string
  user: string // empty: the node itself
  source: string
  request: string
  response: string
  code: number
  client_id?: string // of a Kafka client
  node?: string // whose log has it
}

/** An identity provider by which users can sign in. */
export interface IdentityProvider {
  name: string
  sign_in: string // path for the browser
}

export interface Me {
  user_name: string
  policies: string[]
  actions: Record<string, boolean>
  manages_instances?: boolean
}

export interface ApiUser {
  user_name: string
  user_desc?: string
  policies: string[]
  created_at?: Int
  last_login_at?: Int
}
