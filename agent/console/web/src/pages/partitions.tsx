import { useState } from 'react'
import { leaders, partitions } from '../api.ts'
import { Chart } from '../chart.tsx'
import { bytes, count, none } from '../format.ts'
import { matchOf } from '../history.ts'
import type { Int } from '../json.ts'
import { useMe } from '../me.ts'
import { PastSection } from '../past.tsx'
import { useRange } from '../range.tsx'
import { Table } from '../table.tsx'
import { t } from '../text/index.ts'
import type { PartitionRow, Placement } from '../types.ts'
import { Act, Trouble, useChange } from '../ui.tsx'
import { DeleteMessages } from './deletemessages.tsx'
import { astray, Leader } from './leader.tsx'
import { Rates } from './rates.tsx'
import { Replicas } from './replicas.tsx'
import type { TabProps } from './topic.tsx'

/** Says in what state a partition is: without a leader, with replicas that lag, or led by another broker than it should be. */
export function stateOf(p: Placement): { text: string; kind: 'bad' | 'warn' | 'soft' | '' } {
  if (p.leader < 0) return { text: t('partition.offline'), kind: 'bad' }
  const behind = p.replicas.filter((r) => !r.in_sync)
  if (behind.length) return { text: t('partition.under', { brokers: behind.map((r) => r.broker).join(', ') }), kind: 'warn' }
  const preferred = p.replicas[0]?.broker
  if (preferred !== undefined && preferred !== p.leader) return { text: t('partition.preferred', { broker: preferred }), kind: 'soft' }
  return { text: '', kind: '' }
}

/** An offset, or a dash where no leader tells it. */
const known = (offset: Int) => (offset < 0 ? none : String(offset))

export function Partitions({ name, detail }: TabProps) {
  const range = useRange()
  const [deletes, setDeletes] = useState<'ask' | 'all'>()
  const { forbids } = useMe()
  const back = useChange(leaders)
  const lost = astray(detail.partitions)
  const of = { kafka_topics: name }
  const match = matchOf(of)
  return (
    <>
      <PastSection title={t('nav.charts')}>
        <div className="charts">
          <Chart
            title={t('chart.messages')}
            unit="count/s"
            metric="topic_messages_in_rate"
            of={of}
            range={range}
            curves={[{ expr: `topic_messages_in_rate{${match}}`, name: t('chart.arriving') }]}
          />
          <Chart
            title={t('chart.traffic')}
            unit="byte/s"
            metric="topic_bytes_in_rate"
            of={of}
            range={range}
            curves={[
              { expr: `topic_bytes_in_rate{${match}}`, name: t('chart.in') },
              { expr: `topic_bytes_out_rate{${match}}`, name: t('chart.out') },
            ]}
          />
          <Chart
            title={t('chart.size')}
            unit="byte"
            metric="topic_data_size"
            of={of}
            range={range}
            curves={[{ expr: `topic_data_size{${match}}`, name: t('chart.stored') }]}
          />
        </div>
        <Rates match={match} range={range} />
      </PastSection>
      <section aria-labelledby="parts">
        <div className="head">
          <h2 id="parts">{t('tab.partitions')}</h2>
          <div className="row">
            {lost > 0 && (
              <Act may="dms:partition:reassign" busy={back.isPending} onClick={() => back.mutate({ topic: name })}>
                {t('leader.back', { n: lost })}
              </Act>
            )}
            <Act may="dms:message:delete" onClick={() => setDeletes('ask')}>
              {t('deletemessages.ask')}
            </Act>
            {!forbids('dms:message:delete') && ( // the button beside it says why not
              <Act may="dms:message:delete" onClick={() => setDeletes('all')}>
                {t('deletemessages.empty')}
              </Act>
            )}
          </div>
        </div>
        {deletes && (
          <DeleteMessages
            topic={name}
            partitions={detail.partitions.length}
            all={deletes === 'all'}
            onClose={() => setDeletes(undefined)}
          />
        )}
        <Trouble error={back.error} />
        <List topic={name} />
      </section>
    </>
  )
}

function List({ topic }: { topic: string }) {
  const [open, setOpen] = useState<{ Form: typeof Leader; partition: Placement }>()
  const forbidden = useMe().forbids('dms:partition:reassign')
  const brokers = (replicas: Placement['replicas']) => replicas.map((r) => r.broker).join(', ') || none
  const button = (text: string, Form: typeof Leader, partition: Placement) => (
    <button
      type="button"
      className="quiet"
      disabled={!!forbidden}
      aria-describedby={forbidden && 'forbidden'}
      onClick={() => setOpen({ Form, partition })}
    >
      {text}
      <span className="hidden"> {partition.partition}</span>
    </button>
  )
  return (
    <>
      {open && <open.Form topic={topic} partition={open.partition} onClose={() => setOpen(undefined)} />}
      <Table<PartitionRow>
        name="partitions"
        label={t('tab.partitions')}
        depends={topic}
        every={10000}
        size={100}
        load={(view, signal) => partitions(topic, view, signal)}
        id={(p) => String(p.partition)}
        columns={[
          { title: t('col.partition'), sort: 'partition', cell: (p) => p.partition },
          { title: t('col.leader'), sort: 'leader', n: true, cell: (p) => (p.leader < 0 ? none : p.leader) },
          { title: t('col.replicas'), wide: true, cell: (p) => brokers(p.replicas) },
          { title: t('col.insync'), wide: true, cell: (p) => brokers(p.replicas.filter((r) => r.in_sync)) },
          { title: t('col.state'), sort: 'state', cell: (p) => <span className={stateOf(p).kind}>{stateOf(p).text}</span> },
          { title: t('col.first'), n: true, wide: true, cell: (p) => known(p.start_offset) },
          { title: t('col.end'), n: true, wide: true, cell: (p) => known(p.last_offset) },
          {
            title: t('col.messages'),
            sort: 'message_count',
            first: 'large',
            n: true,
            cell: (p) => (p.last_offset < 0 || p.start_offset < 0 ? none : count(p.message_count)),
          },
          { title: t('col.size'), sort: 'size', first: 'large', n: true, cell: (p) => bytes(p.size) },
          {
            title: t('col.change'),
            n: true,
            wide: true,
            cell: (p) => (
              <span className="row end">
                {p.replicas.length > 1 && button(t('leader.ask'), Leader, p)}
                {button(t('replicas.ask'), Replicas, p)}
              </span>
            ),
          },
        ]}
      />
      {forbidden && (
        <small id="forbidden" className="wide">
          {forbidden}
        </small>
      )}
    </>
  )
}
