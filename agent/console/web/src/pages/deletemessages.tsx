// Deletes the oldest messages of a topic: first the server says how many go and which groups have not read them, then the button does it.
import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { deleteMessages, type DeletedBefore } from '../api.ts'
import { count, exact, readTime, zoneName } from '../format.ts'
import { t } from '../text/index.ts'
import type { DeletedMessages } from '../types.ts'
import { Act, Dialog, Trouble, useChange } from '../ui.tsx'

const kinds = { offset: 'deletemessages.offset', time: 'deletemessages.time', all: 'deletemessages.all' } as const
type Kind = keyof typeof kinds

/** Makes a request of what is filled in; the partition −1 stands for all. Undefined: it is no offset and no time. */
export function deletionOf(kind: Kind, value: string, partition: number): DeletedBefore | undefined {
  if (kind === 'all') return { partition, offset: -1 }
  if (kind === 'offset') return /^\d+$/.test(value.trim()) ? { partition, offset: BigInt(value.trim()) } : undefined
  const at = readTime(value)
  return at && { partition, timestamp: at.getTime() }
}

/** What is to be deleted is what was shown, also when messages have arrived since then. */
export const shownOffsets = (plan: DeletedMessages): DeletedBefore[] =>
  plan.partitions.filter((p) => p.messages > 0).map((p) => ({ partition: p.partition, offset: p.start_offset }))

interface Props {
  topic: string
  partitions: number
  before?: { partition: number; offset: string } // the first message that stays
  all?: boolean // it begins with all messages chosen
  onClose: () => void
}

export function DeleteMessages({ topic, partitions, before, all, onClose }: Props) {
  const [kind, setKind] = useState<Kind>(all ? 'all' : before ? 'offset' : 'time')
  const [value, setValue] = useState(before?.offset ?? exact(new Date(Date.now() - 86400000)))
  const [partition, setPartition] = useState(before?.partition ?? -1)
  const [typed, setTyped] = useState('')
  const wish = deletionOf(kind, value, partition)
  const plan = useQuery({
    queryKey: ['deletemessages', topic, kind, value, partition],
    queryFn: () => deleteMessages(topic, [wish!], true),
    enabled: wish !== undefined,
    placeholderData: keepPreviousData,
    retry: false,
  })
  const shown = wish && !plan.isPlaceholderData && !plan.error ? plan.data : undefined
  const lost = shown?.partitions.reduce((sum, p) => sum + Math.max(0, Number(p.messages)), 0) ?? 0
  const change = useChange(() => deleteMessages(topic, shownOffsets(shown!), false), onClose)
  const why = !shown
    ? t('deletemessages.missing')
    : lost === 0
      ? t('deletemessages.nothing')
      : typed !== topic
        ? t('confirm.name')
        : undefined
  return (
    <Dialog title={t('deletemessages.title', { name: topic })} onClose={onClose}>
      <form
        onSubmit={(e) => {
          e.preventDefault()
          if (!why) change.mutate(undefined)
        }}
      >
        <div className="filters">
          <label>
            {t('col.partition')}
            <select value={partition} onChange={(e) => setPartition(Number(e.target.value))}>
              <option value={-1}>{t('all')}</option>
              {Array.from({ length: partitions }, (_, i) => (
                <option key={i}>{i}</option>
              ))}
            </select>
          </label>
          <label>
            {t('col.messages')}
            <select
              value={kind}
              onChange={(e) => (
                setKind(e.target.value as Kind),
                setValue(e.target.value === 'time' ? exact(new Date(Date.now() - 86400000)) : '')
              )}
            >
              {(Object.keys(kinds) as Kind[]).map((k) => (
                <option key={k} value={k}>
                  {t(kinds[k])}
                </option>
              ))}
            </select>
          </label>
          {kind !== 'all' && (
            <label className="grow">
              {kind === 'time' ? t('time.in', { zone: zoneName() }) : t('col.offset')}
              <input value={value} onChange={(e) => setValue(e.target.value)} aria-invalid={!wish} />
            </label>
          )}
        </div>
        <Trouble error={(wish && plan.error) ?? change.error} />
        {shown && <Plan plan={shown} lost={lost} />}
        <label className="ask">
          <span>
            {t('confirm.topic')} <b>{topic}</b>
          </span>
          <input
            data-first={all || undefined}
            value={typed}
            onChange={(e) => setTyped(e.target.value)}
            autoComplete="off"
            spellCheck={false}
          />
        </label>
        <div className="row">
          <Act may="dms:message:delete" kind="danger" submit busy={change.isPending} why={why}>
            {t('deletemessages.go', { n: lost })}
          </Act>
          <button type="button" onClick={onClose}>
            {t('cancel')}
          </button>
        </div>
      </form>
    </Dialog>
  )
}

function Plan({ plan, lost }: { plan: DeletedMessages; lost: number }) {
  const unread = plan.unread_groups ?? []
  return (
    <>
      <div className="scroll plan" tabIndex={0} role="region" aria-label={t('deletemessages.table')}>
        <table aria-label={t('deletemessages.table')}>
          <thead>
            <tr>
              <th scope="col">{t('col.partition')}</th>
              <th scope="col" className="n">
                {t('deletemessages.lost')}
              </th>
              <th scope="col" className="n">
                {t('deletemessages.left')}
              </th>
            </tr>
          </thead>
          <tbody>
            {plan.partitions.slice(0, 500).map((p) => (
              <tr key={p.partition}>
                <th scope="row">{p.partition}</th>
                {p.error_msg ? (
                  <td colSpan={2} className="bad">
                    {p.error_msg}
                  </td>
                ) : (
                  <>
                    <td className="n">{count(Number(p.messages))}</td>
                    <td className="n">{String(p.start_offset)}</td>
                  </>
                )}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {lost > 0 && (
        <p>
          <b>{t('deletemessages.gone', { n: lost })}</b>
        </p>
      )}
      {lost > 0 && unread.length === 0 && !plan.unknown_groups?.length && <p>{t('deletemessages.read')}</p>}
      {unread.length > 0 && (
        <ul>
          {unread.slice(0, 20).map((g) => (
            <li key={g.group_id} className="bad">
              {t('deletemessages.unread', { group: g.group_id, n: Number(g.messages) })}
            </li>
          ))}
          {unread.length > 20 && <li className="bad">{t('deletemessages.more', { n: unread.length - 20 })}</li>}
        </ul>
      )}
      {!!plan.unknown_groups?.length && (
        <p className="warn">{t('deletemessages.unknown', { names: plan.unknown_groups.slice(0, 10).join(', ') })}</p>
      )}
    </>
  )
}
