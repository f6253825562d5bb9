import { Link } from 'wouter'
import { groups, type View } from '../api.ts'
import { count, duration } from '../format.ts'
import { newest } from '../history.ts'
import { Table } from '../table.tsx'
import { t, known } from '../text/index.ts'
import type { Group, Page } from '../types.ts'
import { Head, useTitle } from '../ui.tsx'

type Row = Group & { seconds: number | undefined }

async function load(view: View, topic: string | undefined, signal: AbortSignal): Promise<Page<Row>> {
  const page = await groups({ ...view, sort: view.sort || '-lag' }, topic, signal)
  const seconds = await newest(
    'belfry_group_topic_lag_seconds',
    'kafka_groups',
    page.rows.map((g) => g.group_id),
    signal,
    topic ? { kafka_topics: topic } : {},
  )
  return { ...page, rows: page.rows.map((g) => ({ ...g, seconds: seconds[g.group_id] })) }
}

export const groupLink = (name: string) => '/group?' + new URLSearchParams({ name })

/** A group's state in words. */
export function stateOf(state: string): string {
  const key = 'group.' + state.toUpperCase().replace(/([A-Z])REBALANCE/, '$1_REBALANCE')
  return known(key) ? t(key) : state
}

export function Groups() {
  useTitle(t('nav.groups'))
  return (
    <>
      <Head title={t('nav.groups')} />
      <section aria-labelledby="title">
        <GroupTable />
      </section>
    </>
  )
}

/** All groups, or those that read a topic, with their lag in it. */
export function GroupTable({ topic }: { topic?: string }) {
  return (
    <Table<Row>
      name="groups"
      label={t('nav.groups')}
      search={t('search.name')}
      every={15000}
      depends={topic}
      load={(view, signal) => load(view, topic, signal)}
      id={(g) => g.group_id}
      empty={t(topic ? 'topic.nogroup' : 'groups.none')}
      columns={[
        { title: t('col.group'), sort: 'group_id', cell: (g) => <Link href={groupLink(g.group_id)}>{g.group_id}</Link> },
        { title: t('col.state'), sort: 'state', cell: (g) => stateOf(g.state) },
        { title: t('col.lag'), sort: 'lag', first: 'large', n: true, cell: (g) => (g.lag < 0 ? '–' : count(g.lag)) },
        { title: t('col.time'), n: true, cell: (g) => duration(g.seconds) },
        {
          title: t('col.coordinator'),
          n: true,
          wide: true,
          cell: (g) => (g.coordinator_id < 0 ? '–' : <Link href={`/brokers/${g.coordinator_id}`}>{g.coordinator_id}</Link>),
        },
      ]}
    />
  )
}
