// Is the cluster healthy? If not: what is wrong, since when, and what to do.
import { useQuery } from '@tanstack/react-query'
import type { ReactNode } from 'react'
import { Link } from 'wouter'
import { audit, cluster } from '../api.ts'
import { Chart } from '../chart.tsx'
import { useNow } from '../clock.ts'
import { age, bytes, count, exact, moment, percent, when } from '../format.ts'
import { useFiring } from '../firing.ts'
import { began, causes, factOf, firstStep, fresh, measured, restartable, stillWorks, titleOf } from '../health.ts'
import { query } from '../history.ts'
import { PastSection, usePast } from '../past.tsx'
import { useRange } from '../range.tsx'
import { useThresholds } from '../rules.ts'
import { describe, whoOf } from '../story.ts'
import { Cell, classOf } from '../table.tsx'
import { t, type Key } from '../text/index.ts'
import type { Alarm, Broker, Cluster } from '../types.ts'
import { Code, Fuel, Trouble, useTitle } from '../ui.tsx'

export const useCluster = () => useQuery({ queryKey: ['cluster'], queryFn: ({ signal }) => cluster(signal), refetchInterval: 10000 })

export function Overview() {
  useTitle(t('nav.overview'))
  const state = useCluster()
  const firing = useFiring()
  return (
    <>
      <Answer cluster={state.data} alarms={firing.data} error={state.error ?? firing.error} at={state.dataUpdatedAt} />
      <PastHours />
      {state.data && <BrokerTable cluster={state.data} alarms={firing.data ?? []} />}
      <Lately />
    </>
  )
}

/** The answer, and in trouble what to do, the worst first. */
function Answer({
  cluster: c,
  alarms,
  error,
  at,
}: {
  cluster: Cluster | undefined
  alarms: Alarm[] | undefined
  error: unknown
  at: number
}) {
  const now = useNow()
  if (!c || !alarms)
    return (
      <section aria-labelledby="title">
        <h1 id="title">{t(error ? 'overview.unknown' : 'overview.reading')}</h1>
        <Trouble error={error} />
      </section>
    )
  const worst = causes(alarms)
  const silent = fresh(c.brokers, alarms)
  const problems = worst.length + silent.length
  const first = silent[0] ? t('alarm.broker_alive', { broker: silent[0].broker_id }) : worst[0] && titleOf(worst[0])
  const since = silent[0] || !worst[0] ? '' : when(worst[0].fired)
  return (
    <section aria-labelledby="title">
      <div className="head">
        <div>
          <h1 id="title" className={problems ? 'bad' : undefined}>
            {!problems ? t('overview.well') : since ? t('overview.since', { what: first!, since }) : first}
          </h1>
          <p>
            {problems > 1 && t('overview.more', { n: problems - 1 }) + ' '}
            {problems
              ? stillWorks(c)
              : t('overview.fine', { brokers: c.brokers.length, partitions: c.partitions_count, groups: c.consumers_count })}{' '}
            {!problems && restartable(c)}
          </p>
        </div>
        <p className="soft wide">{t('live', { time: exact(new Date(at)).slice(11) })}</p>
      </div>
      {problems > 0 && (
        <ol className="problems">
          {silent.map((b) => (
            <SilentBroker key={b.broker_id} broker={b} />
          ))}
          {worst.slice(0, 10).map((a) => (
            <Problem key={a.rule + a.object} alarm={a} fact={factOf(measured(a, alarms))} cluster={c} now={now} />
          ))}
        </ol>
      )}
      {alarms.length > Math.min(10, worst.length) && <Link href="/alarms">{t('overview.all', { n: alarms.length })}</Link>}
    </section>
  )
}

function SilentBroker({ broker: b }: { broker: Broker }) {
  return (
    <li>
      <h2>{t('alarm.broker_alive', { broker: b.broker_id })}</h2>
      <p>{t('overview.silent', { address: `${b.host}:${b.port}` })}</p>
      <p>
        <b>{t('overview.start', { host: b.host })}</b>
      </p>
    </li>
  )
}

export const alarmLink = (a: Alarm) => '/alarm?' + new URLSearchParams({ rule: a.rule, ...(a.object && { object: a.object }) })

function Problem({ alarm: a, fact, cluster: c, now }: { alarm: Alarm; fact: string; cluster: Cluster; now: number }) {
  const labels = a.labels
  return (
    <li>
      <div>
        <h2>{titleOf(a)}</h2>
        <p>
          <Severity of={a.severity} /> <span className="soft">{t('since', { time: when(a.fired), age: age(began(a), now) })}</span>
        </p>
      </div>
      <p>
        {a.rule === 'broker_alive' ? t('overview.behind', { n: c.replicas_count - c.isr_replicas_count, all: c.replicas_count }) : fact}
      </p>
      <div>
        <Code text={firstStep(a, c.brokers)} />
        <p className="row">
          {labels.kafka_groups && <Link href={'/group?' + new URLSearchParams({ name: labels.kafka_groups })}>{t('overview.group')}</Link>}
          {!labels.kafka_groups && labels.kafka_topics && (
            <Link href={`/topic/${labels.kafka_topics}/partitions`}>{labels.kafka_topics}</Link>
          )}
          {/partitions|broker_alive/.test(a.rule) && !labels.kafka_topics && (
            <Link href="/topics?sort=-under_replicated">{t('overview.which')}</Link>
          )}
          {/disk|guard/.test(a.rule) && <Link href="/disk">{t('overview.fills')}</Link>}
          <Link href={alarmLink(a)}>{t('overview.alarm')}</Link>
        </p>
      </div>
    </li>
  )
}

export const Severity = ({ of }: { of: Alarm['severity'] }) => (
  <span className={'badge ' + ({ critical: 'bad', major: 'warn', minor: '', info: '' } as const)[of]}>{t(`severity.${of}`)}</span>
)

function PastHours() {
  const range = useRange()
  const largest = 'consumer_messages_remained and on(kafka_groups) topk(8, consumer_messages_remained @ end())'
  return (
    <PastSection title={t('nav.charts')}>
      <div className="charts">
        <Chart
          title={t('chart.traffic')}
          unit="byte/s"
          metric="instance_bytes_in_rate"
          range={range}
          curves={[
            { expr: 'sum(broker_bytes_in_rate)', name: t('chart.in') },
            { expr: 'sum(broker_bytes_out_rate)', name: t('chart.out') },
          ]}
        />
        <Chart
          title={t('chart.lag')}
          unit="count"
          metric="consumer_messages_remained"
          range={range}
          curves={[{ expr: largest, name: (l) => l.kafka_groups ?? '' }]}
        />
        <Chart
          title={t('chart.disk')}
          unit="%"
          metric="broker_disk_usage"
          range={range}
          curves={[{ expr: 'broker_disk_usage', name: (l) => t('broker', { id: l.kafka_broker ?? '' }) }]}
        />
      </div>
    </PastSection>
  )
}

const read = [
  'broker_disk_usage',
  'broker_cpu_usage',
  'broker_memory_usage',
  'broker_bytes_in_rate',
  'broker_bytes_out_rate',
  'broker_connections',
] as const
export type BrokerReadings = Partial<Record<(typeof read)[number], number>>

/** The newest readings of each broker. */
export function useReadings(): Record<string, BrokerReadings> {
  const { data } = useQuery({
    queryKey: ['readings'],
    queryFn: ({ signal }) => query(`{__name__=~${JSON.stringify(read.join('|'))}}`, signal),
    refetchInterval: 15000,
  })
  const all: Record<string, BrokerReadings> = {}
  for (const s of data ?? []) (all[s.labels.kafka_broker ?? ''] ??= {})[s.labels.__name__ as (typeof read)[number]] = s.value
  return all
}

interface BrokerColumn {
  title: string
  n?: boolean
  wide?: boolean
  past?: boolean // needs past values
  cell: (b: Broker, r: BrokerReadings) => ReactNode
}

export function BrokerTable({ cluster: c, alarms }: { cluster: Cluster; alarms: Alarm[] }) {
  const past = usePast()
  const readings = useReadings()
  const limit = useThresholds('broker_disk_usage', '%')[0]?.value ?? 100
  const connections = Object.values(readings).reduce((sum, r) => sum + (r.broker_connections ?? 0), 0)
  const columns = brokerColumns(limit, alarms).filter((column) => past || !column.past)
  return (
    <section aria-labelledby="brokers">
      <div className="head">
        <h2 id="brokers">{t('nav.brokers')}</h2>
        <p className="soft">
          {t('overview.counts', { partitions: c.partitions_count, topics: c.topics_count, groups: c.consumers_count })}
          {connections > 0 && t('overview.connections', { n: connections })}
        </p>
      </div>
      <div className="scroll">
        <table aria-labelledby="brokers">
          <thead>
            <tr>
              {columns.map((column) => (
                <th key={column.title} scope="col" className={classOf(column)}>
                  {column.title}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {c.brokers.map((b) => (
              <tr key={b.broker_id}>
                {columns.map((column, i) => (
                  <Cell key={column.title} column={column} head={i === 0}>
                    {column.cell(b, b.is_health ? (readings[b.broker_id] ?? {}) : {})}
                  </Cell>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </section>
  )
}

function brokerColumns(limit: number, alarms: Alarm[]): BrokerColumn[] {
  // A node stops keeping readings when its disk is full; its alarm still has the value.
  const alarmed = (b: Broker) => alarms.find((a) => a.rule === 'broker_disk_usage' && a.labels.kafka_broker === b.broker_id)?.value
  const reading = (key: Key, cell: (r: BrokerReadings) => string): BrokerColumn => ({
    title: t(key),
    n: true,
    wide: true,
    past: true,
    cell: (_, r) => cell(r),
  })
  return [
    { title: t('col.broker'), cell: (b) => <Link href={'/brokers/' + b.broker_id}>{b.broker_id}</Link> },
    { title: t('col.state'), cell: (b) => <BrokerState broker={b} alarms={alarms} /> },
    { title: t('col.disk'), n: true, past: true, cell: (b, r) => <DiskShare percent={r.broker_disk_usage ?? alarmed(b)} limit={limit} /> },
    reading('col.cpu', (r) => percent(r.broker_cpu_usage)),
    reading('col.memory', (r) => percent(r.broker_memory_usage)),
    reading('col.in', (r) => bytes(r.broker_bytes_in_rate)),
    reading('col.out', (r) => bytes(r.broker_bytes_out_rate)),
    { title: t('col.leads'), n: true, wide: true, cell: (b) => count(b.leaders) },
    {
      title: t('col.restart'),
      wide: true,
      cell: (b) =>
        !b.is_health ? t('restart.down') : b.safe_to_stop ? t('yes') : b.reasons?.[0] ? t('restart.no', { reason: b.reasons[0] }) : t('no'),
    },
  ]
}

function BrokerState({ broker: b, alarms }: { broker: Broker; alarms: Alarm[] }) {
  const since = moment(alarms.find((a) => a.rule === 'broker_alive' && a.labels.kafka_broker === b.broker_id)?.fired)
  return (
    <>
      {b.is_health ? t('broker.up') : <span className="bad">{since ? t('broker.since', { time: when(since) }) : t('broker.down')}</span>}
      {b.is_controller && <span className="soft">, {t('broker.controller')}</span>}
    </>
  )
}

const DiskShare = ({ percent: full, limit }: { percent: number | undefined; limit: number }) => (
  <span className={full !== undefined && full > limit ? 'bad' : undefined}>
    {full !== undefined && <Fuel percent={full} bad={full > limit} />} {percent(full)}
  </span>
)

function Lately() {
  const { data } = useQuery({
    queryKey: ['audit', 'lately'],
    queryFn: ({ signal }) => audit({ limit: 50, offset: 0 }, {}, signal),
    refetchInterval: 15000,
    retry: false,
  })
  const changes = data?.rows.filter((e) => e.source !== 'alarm' && !/^sign(In|Out)/.test(e.name)).slice(0, 5)
  if (!changes?.length) return null
  return (
    <section aria-labelledby="lately">
      <div className="head">
        <h2 id="lately">{t('overview.lately')}</h2>
        <Link href="/audit">{t('nav.audit')}</Link>
      </div>
      <table aria-labelledby="lately" className="times">
        <thead className="hidden">
          <tr>
            <th scope="col">{t('time')}</th>
            <th scope="col">{t('col.change')}</th>
            <th scope="col">{t('col.user')}</th>
          </tr>
        </thead>
        <tbody>
          {changes.map((e) => (
            <tr key={e.id}>
              <td className="soft">{when(e.time)}</td>
              <td>{describe(e)}</td>
              <td className="soft wide">{whoOf(e)}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  )
}
