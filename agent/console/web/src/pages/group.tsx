// One consumer group: does it keep up, who reads what, and the reset of its offsets.
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { Link, useLocation } from 'wouter'
import { deleteGroup, group, progress } from '../api.ts'
import { Chart } from '../chart.tsx'
import { count, duration, short } from '../format.ts'
import { query, quote } from '../history.ts'
import { gone, growth, standing, type Pace } from '../lag.ts'
import { PastSection } from '../past.tsx'
import { useRange } from '../range.tsx'
import { Table } from '../table.tsx'
import { t } from '../text/index.ts'
import type { GroupDetail, Progress } from '../types.ts'
import { Act, Confirm, Head, Trouble, useTitle } from '../ui.tsx'
import { useAddress } from '../url.ts'
import { stateOf } from './groups.tsx'
import { Members } from './members.tsx'
import { ResetDialog } from './reset.tsx'

/** What arrives in a group's topics, and what the group reads. */
const arriving = (match: string) => `sum(topic_messages_in_rate and on(kafka_topics) topic_messages_consumed{${match}})`
const reading = (match: string) => `sum(rate(topic_messages_consumed{${match}}[5m]))`

function usePace(name: string, detail: GroupDetail | undefined): Pace & { seconds: number | undefined } {
  const match = `kafka_groups=${quote(name)}`
  const { data } = useQuery({
    queryKey: ['pace', name],
    queryFn: async ({ signal }) => {
      const one = (expr: string) => query(expr, signal).then((all) => all[0]?.value)
      const [seconds, arrive, read] = await Promise.all([
        one(`max(belfry_group_topic_lag_seconds{${match}})`),
        one(arriving(match)),
        one(reading(match)),
      ])
      return { seconds, arriving: arrive, reading: read }
    },
    refetchInterval: 15000,
  })
  const known = (detail?.group_message_offsets ?? []).filter((p) => p.lag >= 0)
  const lag = known.reduce((sum, p) => sum + Number(p.lag), 0)
  return { seconds: data?.seconds, arriving: data?.arriving, reading: data?.reading, lag, members: detail?.members.length ?? 0 }
}

export function GroupPage() {
  const { params } = useAddress()
  const name = params.get('name') ?? ''
  return <OneGroup key={name} name={name} />
}

function OneGroup({ name }: { name: string }) {
  useTitle(name)
  const [, go] = useLocation()
  const [open, setOpen] = useState<'reset' | 'delete'>()
  const { data, error } = useQuery({ queryKey: ['group', name], queryFn: ({ signal }) => group(name, signal), refetchInterval: 10000 })
  const pace = usePace(name, data)
  const topics = [...new Set((data?.group_message_offsets ?? []).map((p) => p.topic))]
  const members = data?.members.length ?? 0
  return (
    <>
      <Head
        title={name}
        up={['/groups', 'nav.groups']}
        side={
          data && (
            <div className="row">
              <Act may="dms:group:reset" onClick={() => setOpen('reset')}>
                {t('reset.ask')}
              </Act>
              <Act may="dms:group:delete" why={members ? t('group.members.first') : undefined} onClick={() => setOpen('delete')}>
                {t('delete.ask')}
              </Act>
            </div>
          )
        }
      >
        {data && (
          <p>
            {stateOf(data.state)}, {members > 0 && t('group.members', { n: members }) + ', '}
            {t('group.topics', { n: topics.length })}{' '}
            {topics.slice(0, 5).map((x, i) => (
              <span key={x}>
                {i > 0 && ', '}
                <Link href={`/topic/${x}/groups`}>{x}</Link>
              </span>
            ))}
            {topics.length > 5 && ' …'}
            {data.coordinator_id >= 0 && (
              <>
                . {t('col.coordinator')}: <Link href={`/brokers/${data.coordinator_id}`}>{t('broker', { id: data.coordinator_id })}</Link>
              </>
            )}
          </p>
        )}
      </Head>
      <Trouble error={error} />
      {data && <Lag pace={pace} />}
      <Past name={name} />
      {data && <Parts name={name} topics={topics} />}
      {members > 0 && <Members group={name} />}
      {open === 'reset' && data && <ResetDialog name={name} topics={topics} detail={data} onClose={() => setOpen(undefined)} />}
      {open === 'delete' && (
        <Confirm
          title={t('group.delete', { name })}
          name={name}
          what="confirm.group"
          act={t('delete')}
          may="dms:group:delete"
          change={() => deleteGroup(name)}
          onClose={() => setOpen(undefined)}
          onDone={() => go('/groups')}
        >
          <p>
            <b>{t('group.delete.lost', { n: data?.group_message_offsets.length ?? 0 })}</b> {t('group.delete.then')}
          </p>
        </Confirm>
      )}
    </>
  )
}

/** Does the group keep up? If not: by how much, and when it will. */
function Lag({ pace }: { pace: Pace & { seconds: number | undefined } }) {
  const how = standing(pace)
  const change = growth(pace)
  const until = gone(pace)
  const values = { arriving: short(pace.arriving), reading: short(pace.reading), n: count(pace.lag), time: duration(until) }
  return (
    <section aria-labelledby="lag">
      <h2 id="lag" className={how === 'behind' || how === 'stopped' ? 'bad' : undefined}>
        {t(`standing.${how}`, values)}
      </h2>
      {(how === 'behind' || how === 'stopped') && <p>{t(`standing.${how}.do`)}</p>}
      <dl className="readings">
        <div>
          <dt>{t('col.lag')}</dt>
          <dd>{count(pace.lag)}</dd>
          <dd className="soft">{t('lag.messages')}</dd>
        </div>
        <div>
          <dt>{t('col.time')}</dt>
          <dd>{duration(pace.seconds)}</dd>
          <dd className="soft">{t('lag.age')}</dd>
        </div>
        <div>
          <dt>{t('lag.trend')}</dt>
          <dd className={how === 'behind' ? 'bad' : undefined}>
            {change === undefined ? '–' : `${change > 0 ? '+' : ''}${short(change)}/s`}
          </dd>
          <dd className="soft">{until !== undefined && how === 'catching' ? t('lag.gone', { time: duration(until) }) : t('lag.change')}</dd>
        </div>
      </dl>
    </section>
  )
}

function Past({ name }: { name: string }) {
  const range = useRange()
  const match = `kafka_groups=${quote(name)}`
  return (
    <PastSection title={t('nav.charts')}>
      <div className="charts two">
        <Chart
          title={t('col.lag')}
          unit="count"
          metric="consumer_messages_remained"
          of={{ kafka_groups: name }}
          range={range}
          curves={[{ expr: `consumer_messages_remained{${match}}`, name: t('lag.messages') }]}
        />
        <Chart
          title={t('chart.messages')}
          unit="count/s"
          range={range}
          curves={[
            { expr: reading(match), name: t('chart.read') },
            { expr: arriving(match), name: t('chart.arriving') },
          ]}
        />
      </div>
    </PastSection>
  )
}

function Parts({ name, topics }: { name: string; topics: string[] }) {
  const { params, set } = useAddress()
  const topic = params.get('topic') ?? undefined
  const all = params.get('all') === '1'
  return (
    <section aria-labelledby="parts">
      <h2 id="parts">{t('tab.partitions')}</h2>
      <Table<Progress>
        name="progress"
        label={t('tab.partitions')}
        depends={[name, topic, all]}
        every={10000}
        load={(view, signal) => progress(name, view, topic, !all, signal)}
        id={(p) => `${p.topic} ${p.partition}`}
        empty={t(all ? 'group.nothing' : 'group.nolag')}
        filters={
          <>
            {topics.length > 1 && (
              <label>
                {t('col.topic')}
                <select value={topic ?? ''} onChange={(e) => set({ topic: e.target.value, page: undefined })}>
                  <option value="">{t('all')}</option>
                  {topics.map((x) => (
                    <option key={x}>{x}</option>
                  ))}
                </select>
              </label>
            )}
            <label className="check">
              <input type="checkbox" checked={!all} onChange={(e) => set({ all: !e.target.checked, page: undefined })} />
              {t('group.onlylag')}
            </label>
          </>
        }
        columns={[
          { title: t('col.partition'), sort: 'topic', cell: (p) => (topics.length > 1 ? `${p.topic} ${p.partition}` : p.partition) },
          { title: t('col.member'), cell: (p) => p.client_id || '–' },
          { title: t('col.host'), wide: true, cell: (p) => p.host?.replace(/^\//, '') || '–' },
          {
            title: t('col.committed'),
            n: true,
            wide: true,
            cell: (p) => (p.message_current_offset < 0 ? '–' : String(p.message_current_offset)),
          },
          {
            title: t('col.end'),
            n: true,
            wide: true,
            cell: (p) => (p.message_log_end_offset < 0 ? '–' : String(p.message_log_end_offset)),
          },
          { title: t('col.lag'), sort: 'lag', first: 'large', n: true, cell: (p) => (p.lag < 0 ? '–' : count(p.lag)) },
        ]}
      />
    </section>
  )
}
