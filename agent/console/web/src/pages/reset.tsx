// Moves the offsets of a group: first the server says what would change, then the button does it.
import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { reset, type Reset } from '../api.ts'
import { count, exact, none, readTime, zoneName } from '../format.ts'
import { t } from '../text/index.ts'
import type { GroupDetail, ResetRow } from '../types.ts'
import { Act, Dialog, Trouble, useChange } from '../ui.tsx'

const kinds = ['earliest', 'latest', 'time', 'offset', 'shift'] as const
type Kind = (typeof kinds)[number]

/** Makes a request of what is filled in. Undefined: something is missing, or is no number and no time. */
export function requestOf(kind: Kind, value: string, topic: string, partition: number): Reset | undefined {
  const place = { topic, partition }
  if (kind === 'earliest' || kind === 'latest') return { ...place, to: kind }
  if (kind === 'time') {
    const at = readTime(value)
    return at && { ...place, timestamp: at.getTime() }
  }
  const text = value.trim().replace('−', '-')
  if (!(kind === 'shift' ? /^[+-]?\d+$/ : /^\d+$/).test(text)) return undefined
  const n = BigInt(text.replace('+', ''))
  return { ...place, [kind === 'shift' ? 'shift' : 'message_offset']: n }
}

/** How many messages a reset has read again, and how many it leaves out. */
export function effect(rows: ResetRow[]): { again: number; skipped: number } {
  let again = 0
  let skipped = 0
  for (const r of rows) {
    if (r.before < 0) continue
    const change = Number(r.after) - Number(r.before)
    if (change < 0) again -= change
    else skipped += change
  }
  return { again, skipped }
}

export function ResetDialog({
  name,
  topics,
  detail,
  onClose,
}: {
  name: string
  topics: string[]
  detail: GroupDetail
  onClose: () => void
}) {
  const [kind, setKind] = useState<Kind>('earliest')
  const [value, setValue] = useState('')
  const [topic, setTopic] = useState(topics.length === 1 ? topics[0]! : '')
  const [partition, setPartition] = useState(-1)
  const [typed, setTyped] = useState('')
  const wish = requestOf(kind, value, topic, partition)
  const plan = useQuery({
    queryKey: ['reset', name, kind, value, topic, partition],
    queryFn: () => reset(name, wish!, true),
    enabled: wish !== undefined && detail.members.length === 0, // with members the server refuses a dry run, too
    placeholderData: keepPreviousData,
    retry: false,
  })
  const change = useChange(() => reset(name, wish!, false), onClose)
  const partitions = detail.group_message_offsets.filter((p) => p.topic === topic).map((p) => p.partition)
  const members = detail.members.length
  const why = members
    ? t('reset.members', { n: members })
    : !wish || !plan.data || plan.isPlaceholderData
      ? t('reset.missing')
      : typed !== name
        ? t('confirm.name')
        : undefined
  return (
    <Dialog title={t('reset.title', { name })} onClose={onClose}>
      <form
        onSubmit={(e) => {
          e.preventDefault()
          if (!why) change.mutate(undefined)
        }}
      >
        <div className="filters">
          <label>
            {t('col.topic')}
            <select value={topic} onChange={(e) => (setTopic(e.target.value), setPartition(-1))}>
              <option value="">{t('all')}</option>
              {topics.map((x) => (
                <option key={x}>{x}</option>
              ))}
            </select>
          </label>
          {topic && (
            <label>
              {t('col.partition')}
              <select value={partition} onChange={(e) => setPartition(Number(e.target.value))}>
                <option value={-1}>{t('all')}</option>
                {partitions.map((x) => (
                  <option key={x}>{x}</option>
                ))}
              </select>
            </label>
          )}
          <label>
            {t('reset.to')}
            <select
              value={kind}
              onChange={(e) => (
                setKind(e.target.value as Kind),
                setValue(e.target.value === 'time' ? exact(new Date(Date.now() - 3600000)) : '')
              )}
            >
              {kinds.map((k) => (
                <option key={k} value={k}>
                  {t(`reset.${k}`)}
                </option>
              ))}
            </select>
          </label>
          {kind !== 'earliest' && kind !== 'latest' && (
            <label className="grow">
              {kind === 'time' ? t('time.in', { zone: zoneName() }) : t(kind === 'shift' ? 'reset.by' : 'col.offset')}
              <input value={value} onChange={(e) => setValue(e.target.value)} aria-invalid={!wish} />
            </label>
          )}
        </div>
        <Trouble error={plan.error ?? change.error} />
        {plan.data && wish && <Plan rows={plan.data} name={name} />}
        <label className="ask">
          <span>
            {t('confirm.group')} <b>{name}</b>
          </span>
          <input data-first value={typed} onChange={(e) => setTyped(e.target.value)} autoComplete="off" spellCheck={false} />
        </label>
        <div className="row">
          <Act may="dms:group:reset" kind="danger" submit busy={change.isPending} why={why}>
            {t('reset.go', { n: plan.data?.length ?? 0 })}
          </Act>
          <button type="button" onClick={onClose}>
            {t('cancel')}
          </button>
        </div>
      </form>
    </Dialog>
  )
}

const signed = (n: number) => (n > 0 ? '+' : '') + count(n)

/** The offsets before and after. */
function Plan({ rows, name }: { rows: ResetRow[]; name: string }) {
  const { again, skipped } = effect(rows)
  const many = new Set(rows.map((r) => r.topic)).size > 1
  const lag = (r: ResetRow) => Math.max(0, Number(r.end) - Number(r.after))
  return (
    <>
      <div className="scroll plan" tabIndex={0} role="region" aria-label={t('reset.table')}>
        <table aria-label={t('reset.table')}>
          <thead>
            <tr>
              <th scope="col">{t('col.partition')}</th>
              <th scope="col" className="n">
                {t('col.before')}
              </th>
              <th scope="col" className="n">
                {t('col.after')}
              </th>
              <th scope="col" className="n">
                {t('col.difference')}
              </th>
              <th scope="col" className="n wide">
                {t('reset.lag')}
              </th>
            </tr>
          </thead>
          <tbody>
            {rows.slice(0, 500).map((r) => (
              <tr key={`${r.topic} ${r.partition}`}>
                <th scope="row">{many ? `${r.topic} ${r.partition}` : r.partition}</th>
                <td className="n">{r.before < 0 ? none : String(r.before)}</td>
                <td className="n">
                  <b>{String(r.after)}</b>
                </td>
                <td className="n">{r.before < 0 ? none : signed(Number(r.after) - Number(r.before))}</td>
                <td className="n wide">{count(lag(r))}</td>
              </tr>
            ))}
          </tbody>
          <tfoot>
            <tr>
              <th scope="row" colSpan={3}>
                {t('reset.all', { n: rows.length })}
              </th>
              <td className="n">{signed(skipped - again)}</td>
              <td className="n wide">{count(rows.reduce((sum, r) => sum + lag(r), 0))}</td>
            </tr>
          </tfoot>
        </table>
      </div>
      {again > 0 && (
        <p>
          <b>{t('reset.again', { n: again })}</b> {t('reset.duplicates', { name })}
        </p>
      )}
      {skipped > 0 && (
        <p className="bad">
          <b>{t('reset.skipped', { n: skipped, name })}</b>
        </p>
      )}
      {again === 0 && skipped === 0 && <p>{t('reset.same')}</p>}
    </>
  )
}
