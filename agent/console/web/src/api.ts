// The operations of the management API that the pages use, each with the wire's own names.
import { get, path, post, put, remove, search, type Query } from './call.ts'
import type { Int } from './json.ts'
import { instanceId } from './place.ts'
import type * as T from './types.ts'

// The API takes any project.
export const base = `/v2/default/instances/${instanceId}`

const engine = `/v2/kafka/default/instances/${instanceId}`
const kafka = `/v2/default/kafka/instances/${instanceId}`
const tagged = `/v2/default/kafka/${instanceId}/tags`

/** What part of a list is shown. */
export interface View {
  limit: number
  offset: number
  search?: string
  sort?: string // a field's name, with a minus in front from the largest down
}

type Signal = AbortSignal | undefined

/** Reads part of a list. */
export async function list<Row>(url: string, field: string, view: View, more: Query = {}, signal?: Signal): Promise<T.Page<Row>> {
  const { limit, offset, search, sort } = view
  const answer = await get<Record<string, unknown>>(url, { limit, offset, search, sort, ...more }, signal)
  const rows = (answer[field] ?? []) as Row[]
  return {
    total: Number(answer.total ?? answer.task_count ?? answer.count ?? answer.instance_num ?? rows.length),
    rows,
    missing: answer.missing as string[],
  }
}

// Sign-in

export const signIn = (user_name: string, user_passwd: string) => post<void>('/v2/sessions', { user_name, user_passwd })
export const firstSignIn = (one_time_token: string, user_passwd: string) => post<void>('/v2/sessions', { one_time_token, user_passwd })
export const identityProviders = (s?: Signal) =>
  get<{ identity_providers: T.IdentityProvider[] }>('/v2/identity-providers', {}, s).then((a) => a.identity_providers)
export const signOut = () => remove<void>('/v2/sessions/current')
export const me = (s?: Signal) => get<T.Me>(base + '/me/permissions', {}, s)
export const changeOwnPassword = (user_passwd: string, new_passwd: string) => put<void>(base + '/me/password', { user_passwd, new_passwd })

// Instance

export const instance = (s?: Signal) => get<T.Instance>(base, {}, s)
export const cluster = (s?: Signal) => get<{ cluster: T.Cluster }>(base + '/management/cluster', {}, s).then((a) => a.cluster)

export const listeners = (broker: string, s?: Signal) => get<T.Listeners>(base + path`/brokers/${broker}/listeners`, {}, s)
export const changeListeners = (broker: string, all: T.Listeners) => put<void>(base + path`/brokers/${broker}/listeners`, all)

// Topics

export const topics = (v: View, internal = false, s?: Signal) =>
  list<T.Topic>(base + '/topics', 'topics', v, internal ? { internal } : {}, s)
export const topicRoom = (s?: Signal) => get<T.Topics>(base + '/topics', { limit: 1 }, s)
export const topic = (name: string, s?: Signal) => get<T.TopicDetail>(base + path`/management/topics/${name}`, {}, s)
export const partitions = (name: string, v: View, s?: Signal) =>
  list<T.PartitionRow>(kafka + path`/topics/${name}/partitions`, 'partitions', v, {}, s)
export const createTopic = (t: NewTopic) => post<void>(base + '/topics', t)
export const changeTopic = (t: TopicChange) => put<void>(base + '/topics', { topics: [t] })

export interface NewTopic {
  id: string
  partition: number
  replication: number
  retention_time: number
  sync_replication: boolean
  sync_message_flush: boolean
  topic_other_configs?: T.Setting[]
}

export interface TopicChange {
  id: string
  retention_time?: number
  sync_replication?: boolean
  sync_message_flush?: boolean
  new_partition_numbers?: number
  topic_other_configs?: T.Setting[]
}

interface Deleted {
  topics: { id?: string; name?: string; success: boolean; error_msg?: string }[]
}

/** Deletes a topic. The API answers 200 also where it refused one of the topics: that is an error here. */
export async function deleteTopic(name: string) {
  const answer = await post<Deleted | undefined>(base + '/topics/delete', { topics: [name] })
  const refused = answer?.topics?.find((t) => !t.success)
  if (refused) throw new Error(refused.error_msg ?? name)
}

export const topicFile = base + '/topics/export'

/** Has all partitions of a topic be led by their preferred replicas, or one by another broker. */
export const leaders = (change: { topic: string; partition?: number; leader?: number }) =>
  post<{ changed: number }>(base + '/topics/leaders', change)

export const access = (topic: string, s?: Signal) =>
  get<T.TopicAccess>(`/v1/default/instances/${instanceId}` + path`/topics/${topic}/accesspolicy`, {}, s)
export const changeAccess = (name: string, policies: T.Policy[]) =>
  post<void>(`/v1/default/instances/${instanceId}/topics/accesspolicy`, { topics: [{ name, policies }] })

// Groups

export const groups = (v: View, topic: string | undefined, s?: Signal) => list<T.Group>(base + '/groups', 'groups', v, { topic }, s)
export const group = (name: string, s?: Signal) =>
  get<{ group: T.GroupDetail }>(base + path`/management/groups/${name}`, {}, s).then((a) => a.group)
export const members = (name: string, v: View, s?: Signal) => list<T.Member>(engine + path`/groups/${name}/members`, 'members', v, {}, s)
export const progress = (name: string, v: View, topic: string | undefined, only_lag: boolean, s?: Signal) =>
  list<T.Progress>(engine + path`/groups/${name}/message-offset`, 'group_message_offsets', v, { topic, only_lag: only_lag || undefined }, s)
export const deleteGroup = (name: string) => remove<void>(base + path`/groups/${name}`)

export interface Reset {
  topic: string // "": all topics
  partition: number // −1: all partitions
  to?: 'earliest' | 'latest'
  message_offset?: Int
  timestamp?: Int
  shift?: Int
}

/** Moves a group's offsets; a dry run only says where to. */
export const reset = (group: string, to: Reset, dry_run: boolean) =>
  post<{ offsets: T.ResetRow[] }>(base + path`/management/groups/${group}/reset-message-offset`, { ...to, dry_run }).then((a) => a.offsets)

// Messages

export interface MessageSearch {
  topic: string
  partition?: string | undefined
  asc?: boolean
  start_time?: number | undefined
  end_time?: number | undefined
  message_offset?: string | undefined
  keyword?: string | undefined
  limit?: number
  offset?: number
  max_messages?: number | undefined
  max_bytes?: number | undefined
}

export const messages = (m: MessageSearch, s?: Signal) => get<T.Messages>(base + '/messages', { ...m }, s)
export const download = (topic: string, partition: number, message_offset: Int) =>
  base + '/messages' + search({ topic, partition, message_offset, download: true })

export interface Sent {
  partition: number
  message_offset: Int
}

/** Stores a message. Without a partition its key chooses one. */
export const send = (m: { topic: string; body: string; property_list: { name: 'KEY' | 'PARTITION'; value: string }[] }) =>
  post<Sent>(base + '/messages/action', m)

export interface DeletedBefore {
  partition: number // −1: every one
  offset?: Int // the first message that stays; −1: none stays
  timestamp?: Int // instead
}

/** Deletes the messages before an offset or a time; a dry run only says which, and who has not read them. */
export const deleteMessages = (topic: string, partitions: DeletedBefore[], dry_run: boolean) =>
  post<T.DeletedMessages>(kafka + path`/topics/${topic}/messages/delete`, { partitions, dry_run })

// Users of the cluster, and of the console

export const users = (v: View, s?: Signal) => list<T.User>(base + '/users', 'users', v, {}, s)
export const createUser = (u: { user_name: string; user_passwd: string }) => post<void>(base + '/users', u)
export const changeUserPassword = (user_name: string, new_password: string) => put<void>(base + path`/users/${user_name}`, { new_password })
export const deleteUser = (name: string) => put<void>(base + '/users', { action: 'delete', users: [name] })

export const apiUsers = (v: View, s?: Signal) => list<T.ApiUser>(base + '/api-users', 'api_users', v, {}, s)
export const createApiUser = (u: ApiUserChange & { user_name: string }) => post<void>(base + '/api-users', u)
export const changeApiUser = (name: string, u: ApiUserChange) => put<void>(base + path`/api-users/${name}`, u)
export const deleteApiUser = (name: string) => remove<void>(base + path`/api-users/${name}`)
export const policies = (s?: Signal) => get<{ policies: T.ConsolePolicy[] }>(base + '/policies', {}, s).then((a) => a.policies)
export const putPolicy = (name: string, policy: object) => put<void>(base + path`/policies/${name}`, policy)
export const deletePolicy = (name: string) => remove<void>(base + path`/policies/${name}`)

export interface ApiUserChange {
  user_desc?: string
  user_passwd?: string
  policies?: string[]
}

// Flow control

export type QuotaKind = 'user-client' | 'topic'
const quotaPath = (kind: QuotaKind) => `${engine}/kafka-${kind}-quota`
export const quotas = (kind: QuotaKind, v: View, s?: Signal) => list<T.Quota>(quotaPath(kind), 'quotas', v, {}, s)
export const createQuota = (kind: QuotaKind, q: T.Quota) => post<{ job_id?: string }>(quotaPath(kind), q)
export const changeQuota = (kind: QuotaKind, q: T.Quota) => put<{ job_id?: string }>(quotaPath(kind), q)
export const deleteQuota = (kind: QuotaKind, q: T.Quota) => remove<{ job_id?: string }>(quotaPath(kind), q)

// Parameters, disk, tasks, tags

export const parameters = (s?: Signal) => get<{ kafka_configs: T.Parameter[] }>(base + '/configs', {}, s).then((a) => a.kafka_configs)
export const changeParameters = (changed: { name: string; value?: string }[]) =>
  put<{ job_id: string }>(base + '/configs', { kafka_configs: changed })

export const disk = (q: { top?: number; minSize?: string; percentage?: number }, s?: Signal) =>
  get<{ broker_list: T.BrokerDisk[]; missing?: string[] }>(base + '/topics/diskusage', q, s)

export const tasks = (v: View, more: Query, s?: Signal) => list<T.Task>(base + '/tasks', 'tasks', v, { start: v.offset + 1, ...more }, s)
export const deleteTask = (id: string) => remove<void>(base + path`/tasks/${id}`)

export const tags = (s?: Signal) => get<{ tags: T.Tag[] }>(tagged, {}, s).then((a) => a.tags)
export const changeTags = (action: 'create' | 'delete', tags: T.Tag[]) => post<void>(tagged + '/action', { action, tags })

// Alarms and audit

export const alarms = (v: View, state: string, severity: string, s?: Signal) =>
  list<T.Alarm>(base + '/alarms', 'alarms', v, { state, severity }, s)
export const rules = async ({ limit, offset, search, sort }: View, s?: Signal) => {
  const a = await get<{ total: number; rules: T.Rule[]; refused: string }>(base + '/alarm-rules', { limit, offset, search, sort }, s)
  return { total: a.total, rows: a.rules, refused: a.refused }
}
export const rule = (name: string, s?: Signal) => get<T.Rule>(base + path`/alarm-rules/${name}`, {}, s)
export const createRule = (r: Partial<T.RuleFields> & { name: string }) => post<T.Rule>(base + '/alarm-rules', r)
export const changeRule = (name: string, fields: Partial<T.RuleFields>) => put<T.Rule>(base + path`/alarm-rules/${name}`, fields)
export const deleteRule = (name: string) => remove<void>(base + path`/alarm-rules/${name}`)
export const previewRule = (rule: Query, s?: Signal) => get<T.Preview>(base + '/alarm-previews', rule, s)
export const receivers = async ({ limit, offset, search, sort }: View, s?: Signal) => {
  const a = await get<{ total: number; receivers: T.Receiver[]; missing: string[] }>(
    base + '/receivers',
    { limit, offset, search, sort },
    s,
  )
  return { total: a.total, rows: a.receivers, missing: a.missing }
}
export const testReceiver = (test: { name: string; every_node: boolean }) => post<{ trials: T.Trial[] }>(base + '/receivers/test', test)
export const addReceiver = (x: T.ReceiverSettings & { name: string }) => post<T.AddedReceiver>(base + '/receivers', x)
export const changeReceiver = (name: string, x: T.ReceiverSettings) => put<T.AddedReceiver>(base + path`/receivers/${name}`, x)
export const deleteReceiver = (name: string) => remove<void>(base + path`/receivers/${name}`)
export const uploadCertificates = (stores: Record<string, string>) => put<void>(base + '/certificates/uploaded', stores)
export const deleteUploadedCertificates = () => remove<void>(base + '/certificates/uploaded')
export const certificates = async ({ limit, offset, search, sort }: View, s?: Signal) => {
  const a = await get<{ total: number; certificates: T.Certificate[]; missing: string[]; authority: boolean; uploaded: boolean }>(
    base + '/certificates',
    { limit, offset, search, sort },
    s,
  )
  return { total: a.total, rows: a.certificates, missing: a.missing, authority: a.authority, uploaded: a.uploaded }
}
export const authorityLink = (format: 'pem' | 'jks') => base + '/certificates/authority?format=' + format
export const sampleCode = (about: Query, s?: Signal) => get<T.Samples>(base + '/sample-code', about, s)
export const silences = (v: View, s?: Signal) => list<T.Silence>(base + '/silences', 'silences', v, { state: 'active,pending' }, s)
export const silence = (x: Pick<T.Silence, 'matchers' | 'comment' | 'startsAt' | 'endsAt'>) => post<void>(base + '/silences', x)
export const endSilence = (id: string) => remove<void>(base + path`/silences/${id}`)
export const audit = (v: View, more: Query, s?: Signal) => list<T.AuditEvent>(base + '/audit-events', 'events', v, more, s)
export const auditFile = (more: Query, format: 'csv' | 'xlsx') => base + '/audit-events/export' + search({ ...more, format })

// Balance

export interface Moves {
  job_id?: string
  reassignment_time?: number // seconds; missing where no limit says how fast it goes
  bytes: Int
  moves: { topic: string; partition: number; from: number[]; to: number[]; bytes: Int }[]
}

export interface Spread {
  brokers: number[]
  replication_factor: number | undefined // none: as many replicas as there are
  throttle: number // MB a second; −1: no limit
}

/** Spreads topics over brokers; a dry run only says what would move. */
export const reassign = (names: string[], { throttle, ...to }: Spread, dry_run: boolean) =>
  post<Moves>(kafka + '/reassign', { reassignments: names.map((topic) => ({ topic, ...to })), throttle, dry_run })

/** Moves one partition to these brokers, the preferred leader first. */
export const assign = (topic: string, partition: number, partition_brokers: number[]) =>
  post<Moves>(kafka + '/reassign', { reassignments: [{ topic, assignment: [{ partition, partition_brokers }] }] })

// What programs of the user sign in with

export interface Token {
  id: string
  name: string
  created_at: Int
  expires_at: Int // 0: never
  token?: string // only when it is made
}
export interface AccessKey {
  access_key: string
  created_at: Int
  secret_key?: string // likewise
}

export const tokens = (s?: Signal) => get<{ tokens: Token[] }>(base + '/me/tokens', {}, s).then((a) => a.tokens)
export const createToken = (t: { name: string; hours: number }) => post<Token>(base + '/me/tokens', t)
export const deleteToken = (id: string) => remove<void>(base + path`/me/tokens/${id}`)
export const accessKeys = (s?: Signal) => get<{ access_keys: AccessKey[] }>(base + '/me/access-keys', {}, s).then((a) => a.access_keys)
export const createAccessKey = () => post<AccessKey>(base + '/me/access-keys')
export const deleteAccessKey = (id: string) => remove<void>(base + path`/me/access-keys/${id}`)
