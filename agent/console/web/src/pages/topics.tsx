import { useQuery } from '@tanstack/react-query'
import { Link } from 'wouter'
import { topicRoom, topics, type View, topicFile } from '../api.ts'
import { bytes, count, duration, short } from '../format.ts'
import { useInstance } from '../frame.tsx'
import { newest } from '../history.ts'
import { Table } from '../table.tsx'
import { t } from '../text/index.ts'
import type { Page, Topic } from '../types.ts'
import { Go, Head, useTitle } from '../ui.tsx'
import { useAddress } from '../url.ts'

type Row = Topic & { rate: number | undefined }

/** Says what is wrong with a topic's replicas; empty: nothing. */
export function troubleOf(topic: Topic): string {
  if (topic.offline) return t('topics.offline', { n: topic.offline })
  if (topic.under_replicated) return t('topics.under', { n: topic.under_replicated })
  return ''
}

export const retention = (hours: number) => (hours < 0 ? t('forever') : duration(hours * 3600))

async function load(view: View, internal: boolean, signal: AbortSignal): Promise<Page<Row>> {
  const page = await topics(view, internal, signal)
  const rates = await newest(
    'topic_messages_in_rate',
    'kafka_topics',
    page.rows.map((x) => x.name),
    signal,
  )
  return { ...page, rows: page.rows.map((x) => ({ ...x, rate: rates[x.name] })) }
}

export function Topics() {
  useTitle(t('nav.topics'))
  const { params, set } = useAddress()
  const internal = params.get('internal') === '1'
  // Why not always: it is a second look at all topics.
  const limited = !!useInstance()?.partition_num
  const room = useQuery({ queryKey: ['topics', 'room'], queryFn: ({ signal }) => topicRoom(signal), enabled: limited }).data
  return (
    <>
      <Head
        title={t('nav.topics')}
        side={
          <div className="row">
            <a className="button" href={topicFile} download>
              {t('topics.export')}
            </a>
            <Go href="/topics/new" may="dms:topic:create">
              {t('topics.new')}
            </Go>
          </div>
        }
      >
        {room && room.max_partitions > 0 && (
          <p className="soft">{t('topics.room', { n: room.remain_partitions, all: room.max_partitions })}</p>
        )}
      </Head>
      <section aria-labelledby="title">
        <Table<Row>
          name="topics"
          label={t('nav.topics')}
          search={t('search.name')}
          depends={internal}
          every={15000}
          load={(view, signal) => load(view, internal, signal)}
          id={(x) => x.name}
          empty={t('topics.none')}
          filters={
            <label className="check">
              <input type="checkbox" checked={internal} onChange={(e) => set({ internal: e.target.checked, page: undefined })} />
              {t('topics.internal')}
            </label>
          }
          columns={[
            { title: t('col.topic'), sort: 'name', cell: (x) => <Link href={`/topic/${x.name}`}>{x.name}</Link> },
            {
              title: t('col.state'),
              sort: 'under_replicated',
              first: 'large',
              cell: (x) => <span className={x.offline ? 'bad' : 'warn'}>{troubleOf(x)}</span>,
            },
            {
              title: t('col.partitions'),
              sort: 'partition',
              first: 'large',
              n: true,
              cell: (x) => <Link href={`/topic/${x.name}/partitions`}>{count(x.partition)}</Link>,
            },
            { title: t('col.replicas'), sort: 'replication', first: 'large', n: true, wide: true, cell: (x) => x.replication },
            { title: t('col.retention'), n: true, wide: true, cell: (x) => retention(x.retention_time) },
            { title: t('col.rate'), n: true, wide: true, cell: (x) => (x.rate === undefined ? '–' : short(x.rate) + '/s') },
            { title: t('col.size'), sort: 'size', first: 'large', n: true, cell: (x) => bytes(x.size) },
          ]}
        />
      </section>
    </>
  )
}
