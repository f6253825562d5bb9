// What is wrong, in the user's language: alarms as sentences, and the answer of the overview.
import { count, moment, reading } from './format.ts'
import { current } from './prefs.ts'
import { known, t } from './text/index.ts'
import { chinese } from './text/server.ts'
import type { Alarm, Broker, Cluster } from './types.ts'

const order = { critical: 0, major: 1, minor: 2, info: 3 }

// Of alarms of one severity, these come first: clients notice them now.
const urgent = ['offline_partitions', 'lost_messages', 'guard_rejecting', 'broker_alive', 'no_controller']
const rank = (a: Alarm) => (urgent.indexOf(a.rule) + urgent.length + 1) % (urgent.length + 1)

/** Reports whether an alarm means trouble, and does not only inform. */
export const worth = (a: Alarm): boolean => a.severity !== 'info'

/** Sorts the worst first, then the oldest. */
export const byWorst = (a: Alarm, b: Alarm): number =>
  order[a.severity] - order[b.severity] || rank(a) - rank(b) || began(a) - began(b) || a.rule.localeCompare(b.rule)

export const began = (a: Alarm): number => moment(a.fired)?.getTime() ?? 0

/** A text of the server in the user's language: those of the built-in rules are known. */
export const translate = (text = ''): string => (current().language === 'zh' ? (chinese[text] ?? text) : text)

/** Says in a sentence what an alarm is about, with names and numbers. */
export function titleOf(a: Alarm): string {
  const labels = a.labels
  const key = 'alarm.' + a.rule
  const values = {
    broker: labels.kafka_broker ?? '',
    topic: labels.kafka_topics ?? '',
    group: labels.kafka_groups ?? '',
    partition: labels.kafka_partitions ?? '',
    receiver: labels.receiver ?? '',
    dir: labels.dir ?? '',
    n: a.value,
    value: a.unit === 'count' || !a.unit ? count(a.value) : reading(a.value, a.unit),
  }
  // A built-in rule's sentence names the object that the rule has; with other labels it would have a gap.
  if (known(key) && Object.entries(values).every(([name, value]) => value !== '' || !t(key, { ...values, [name]: '\0' }).includes('\0')))
    return t(key, values)
  const what = translate(a.summary) || a.rule
  return a.object && a.object !== 'instance' ? t('alarm.of', { what, object: a.object }) : what
}

/** Says how a value stands to the threshold of its rule; empty where the title says it all. */
export const factOf = (a: Alarm): string =>
  a.metric && a.unit !== 'bool' && a.threshold !== 0
    ? t('alarm.fact', {
        value: reading(a.value, a.unit),
        limit: t(a.condition.includes('<') ? 'chart.below' : 'chart.above', { value: reading(a.threshold, a.unit) }),
      })
    : ''

/** What to do first, in a sentence; the whole advice is on the alarm's page. */
export function firstStep(a: Alarm, brokers: Broker[]): string {
  const key = 'do.' + a.rule
  const host = brokers.find((b) => b.broker_id === a.labels.kafka_broker)?.host ?? ''
  return known(key) ? t(key, { host, topic: a.labels.kafka_topics ?? '', group: a.labels.kafka_groups ?? '' }) : translate(a.advice)
}

/** Brokers that do not answer and of which no alarm tells yet: it comes a minute later. */
export function fresh(brokers: Broker[], firing: Alarm[]): Broker[] {
  const told = new Set(firing.filter((a) => a.rule === 'broker_alive').map((a) => a.labels.kafka_broker))
  return brokers.filter((b) => !b.is_health && !told.has(b.broker_id))
}

/** Says what works in spite of everything. */
export function stillWorks(c: Cluster): string {
  const without = c.partitions_count - c.online_partitions_count
  return without > 0 ? t('overview.offline', { n: without, all: c.partitions_count }) : t('overview.readable', { n: c.partitions_count })
}

/** Says which brokers can be restarted. */
export function restartable(c: Cluster): string {
  const safe = c.brokers.filter((b) => b.is_health && b.safe_to_stop)
  if (safe.length === c.brokers.length) return t(safe.length === 1 ? 'overview.restart.one' : 'overview.restart.any')
  return ''
}

// Alarms about one disk, the worst first.
const diskRules = ['guard_rejecting', 'guard_active', 'broker_disk_usage']

/** Returns one alarm for each cause, the worst first: a full disk fires three, and an offline broker leaves its replicas behind. */
export function causes(alarms: Alarm[]): Alarm[] {
  const explains = (cause: Alarm, a: Alarm) =>
    a.rule === 'under_replicated_partitions'
      ? cause.rule === 'broker_alive'
      : cause.object === a.object && diskRules.slice(0, Math.max(0, diskRules.indexOf(a.rule))).includes(cause.rule)
  return alarms.filter((a) => !alarms.some((cause) => explains(cause, a))).toSorted(byWorst)
}

/** The alarm that has the numbers for another: those of the capacity guard do not say how full the disk is. */
export const measured = (a: Alarm, all: Alarm[]): Alarm =>
  (diskRules.includes(a.rule) && all.find((x) => x.rule === 'broker_disk_usage' && x.object === a.object)) || a
