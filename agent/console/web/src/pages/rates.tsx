// The traffic of a topic as numbers: of the last minutes, and the mean of the time that the charts show.
import { bytes, short } from '../format.ts'
import { query, type Range } from '../history.ts'
import { Table } from '../table.tsx'
import { t } from '../text/index.ts'

const metrics = ['topic_messages_in_rate', 'topic_bytes_in_rate', 'topic_bytes_out_rate'] as const
const minutes = [1, 5, 15]

interface Row {
  metric: (typeof metrics)[number]
  means: Record<string, number> // by the number of the column
}

export function Rates({ match, range }: { match: string; range: Range }) {
  const spans = [...minutes.map((n) => n * 60), Math.max(60, range.end - range.start)]
  const titles = [...minutes.map((n) => `${n} ${t('unit.min')}`), t('rates.mean')]
  const read = async (metric: Row['metric'], signal: AbortSignal): Promise<Row> => {
    const series = `${metric}{${match}}`
    // A minute can be without a reading, because one comes only after its period has ended: then the newest counts.
    const means = spans.map((s, i) =>
      i < minutes.length
        ? `max(avg_over_time(${series}[${s}s])) or max(${series})`
        : `max(avg_over_time(${series}[${s}s] @ ${range.now ? 'end()' : range.end}))`,
    )
    const found = await query(means.map((mean, i) => `label_replace(${mean}, "column", "${i}", "", "")`).join(' or '), signal)
    return { metric, means: Object.fromEntries(found.map((s) => [s.labels.column, s.value])) }
  }
  return (
    <Table<Row>
      name="rates"
      prefix="rates."
      label={t('rates')}
      depends={[match, range]}
      every={15000}
      load={async (_, signal) => ({ total: metrics.length, rows: await Promise.all(metrics.map((m) => read(m, signal))) })}
      id={(r) => r.metric}
      columns={[
        { title: t('rates'), cell: (r) => t(`metric.${r.metric}`) },
        ...titles.map((title, i) => ({
          title,
          n: true,
          cell: (r: Row) => (r.metric === 'topic_messages_in_rate' ? short : bytes)(r.means[i]),
        })),
      ]}
    />
  )
}
