// Which clients, or topics, write and read most. The server picks them.
import type { QuotaKind } from '../api.ts'
import { ChoiceFilter, NumberFilter } from '../filter.tsx'
import { bytes, none, percent } from '../format.ts'
import { query, quote } from '../history.ts'
import { usePast } from '../past.tsx'
import { Table, type Column } from '../table.tsx'
import { t } from '../text/index.ts'
import type { Page } from '../types.ts'
import { useAddress } from '../url.ts'
import { useCluster } from './overview.tsx'

type Direction = 'in' | 'out'
const megabyte = 1048576
const usualTop = 10

interface Use extends Record<Direction, { rate: number; share: number }> {
  labels: Record<string, string>
}

/** The expressions for the filters of the page's address: the rates of all, and the ranking of those that are shown. */
function expressionsOf(kind: QuotaKind, params: URLSearchParams) {
  const [object, labels] = kind === 'topic' ? ['topic', 'kafka_topics'] : ['client', 'user, client_id']
  const broker = params.get('broker')
  const rate = (d: Direction) =>
    `sum by (${labels}) (rate(belfry_${object}_${d}_bytes_total{${broker ? 'kafka_broker=' + quote(broker) : ''}}[5m]))`
  const number = (name: string) => Number(params.get(name)) || 0
  const large = (d: Direction) => `(${rate(d)} >= ${number('above') * megabyte} >= scalar(sum(${rate(d)})) * ${number('share') / 100})`
  const only = params.get('direction')
  const ranked = only === 'in' || only === 'out' ? large(only) : `${large('in')} > ${large('out')} or ${large('out')} or ${large('in')}`
  return { in: rate('in'), out: rate('out'), top: `topk(${number('top') || usualTop}, ${ranked})` }
}

async function load(exprs: ReturnType<typeof expressionsOf>, signal: AbortSignal): Promise<Page<Use>> {
  const read = async (d: Direction) => {
    const found = await query(`(${exprs[d]} and ${exprs.top}) or label_replace(sum(${exprs[d]}), "sum", "1", "", "")`, signal)
    const sum = found.find((s) => s.labels.sum)?.value
    const rates = new Map(found.map((s) => [JSON.stringify(s.labels), s.value]))
    return (labels: Use['labels']) => {
      const rate = rates.get(JSON.stringify(labels)) ?? 0
      return { rate, share: sum ? (100 * rate) / sum : 0 }
    }
  }
  const [top, written, fetched] = await Promise.all([query(`sort_desc(${exprs.top})`, signal), read('in'), read('out')])
  return { total: top.length, rows: top.map(({ labels }) => ({ labels, in: written(labels), out: fetched(labels) })) }
}

export function Usage({ kind }: { kind: QuotaKind }) {
  const exprs = expressionsOf(kind, useAddress().params)
  const brokers = useCluster().data?.brokers ?? []
  if (!usePast()) return null
  const label = (title: string, name: string): Column<Use> => ({ title, cell: (u) => u.labels[name] || none })
  const rate = (title: string, d: Direction): Column<Use> => ({
    title,
    n: true,
    cell: (u) => t('usage.rate', { rate: bytes(u[d].rate), share: percent(u[d].share) }),
  })
  const who =
    kind === 'topic' ? [label(t('col.topic'), 'kafka_topics')] : [label(t('col.user'), 'user'), label(t('usage.client'), 'client_id')]
  return (
    <section aria-labelledby="usage">
      <h2 id="usage">{t('usage')}</h2>
      <p className="soft">{t(kind === 'topic' ? 'usage.topics' : 'usage.means')}</p>
      <Table<Use>
        name="usage"
        prefix="usage."
        label={t('usage')}
        depends={exprs}
        every={10000}
        size={1000}
        load={(_, signal) => load(exprs, signal)}
        id={(u) => JSON.stringify(u.labels)}
        empty={t('usage.none')}
        filters={
          <>
            <ChoiceFilter name="broker" label={t('nav.brokers')} choices={brokers.map((b) => [b.broker_id, b.broker_id])} />
            <ChoiceFilter
              name="direction"
              label={t('usage.direction')}
              choices={[
                ['in', t('quota.produce')],
                ['out', t('quota.consume')],
              ]}
            />
            <ChoiceFilter name="top" label={t('disk.top')} usual={String(usualTop)} choices={['50', '200', '1000'].map((n) => [n, n])} />
            <NumberFilter name="above" label={t('usage.above')} />
            <NumberFilter name="share" label={t('usage.share')} />
          </>
        }
        columns={[...who, rate(t('quota.produce'), 'in'), rate(t('quota.consume'), 'out')]}
      />
    </section>
  )
}
