// The messages of a topic: newest, oldest, from a time or an offset; with a text in them; live; and one message with all of it.
import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { useState, type FormEvent } from 'react'
import { Link } from 'wouter'
import { messages, type MessageSearch } from '../api.ts'
import { bytes, clockOf, count, exact, moment, readTime, zoneName } from '../format.ts'
import { t } from '../text/index.ts'
import type { Message, Messages as Found } from '../types.ts'
import { Missing, Trouble } from '../ui.tsx'
import { useAddress } from '../url.ts'
import { MessageSide } from './message.tsx'
import type { TabProps } from './topic.tsx'

const size = 50
// How far a search looks, and how far at most. The server has the same limits.
const usualMessages = 10000
const mostMessages = 1000000
const usualBytes = 64 * 2 ** 20
const mostBytes = 2 ** 30

type Start = 'newest' | 'oldest' | 'time' | 'offset'
const starts: Start[] = ['newest', 'oldest', 'time', 'offset']

/** Makes a search of the page's address. */
export function searchOf(topic: string, params: URLSearchParams): MessageSearch {
  const from = params.get('from') as Start | null
  const deeper = Number(params.get('deep')) || 1
  const time = (name: string) => Number(params.get(name)) || undefined
  return {
    topic,
    partition: params.get('p') ?? undefined,
    asc: from !== null && from !== 'newest',
    start_time: from === 'time' ? time('at') : undefined,
    end_time: time('until'),
    message_offset: from === 'offset' ? (params.get('at') ?? undefined) : undefined,
    keyword: params.get('text') ?? undefined,
    limit: size,
    offset: Number(params.get('skip')) || 0,
    max_messages: deeper > 1 ? Math.min(mostMessages, usualMessages * deeper) : undefined,
    max_bytes: deeper > 1 ? Math.min(mostBytes, usualBytes * deeper) : undefined,
  }
}

export function Messages({ name, detail }: TabProps) {
  const { params } = useAddress()
  const live = params.get('live') === '1'
  const wish = searchOf(name, params)
  const { data, error, isFetching } = useQuery({
    queryKey: ['messages', wish],
    queryFn: ({ signal }) => messages(wish, signal),
    placeholderData: keepPreviousData,
    refetchInterval: live ? 2000 : false,
    staleTime: 30000,
  })
  const open = params.get('open')
  const missing = data?.scanned.missing_partitions ?? []
  return (
    <>
      <section aria-label={t('search')}>
        <SearchForm key={['from', 'at', 'p', 'text'].map((n) => params.get(n)).join('\n')} partitions={detail.partitions.length} />
        <Trouble error={error} />
        <Missing names={missing.length ? [`${t('col.partition')} ${missing.join(', ')}`] : []} />
        {data && <Result found={data} text={wish.keyword} busy={isFetching && !live} />}
      </section>
      <div className={open ? 'split open' : 'split'}>
        <section aria-label={t('messages.found')}>
          {data &&
            (data.messages.length ? (
              <List found={data.messages} text={wish.keyword ?? ''} open={open} />
            ) : (
              missing.length === 0 && <Nothing text={wish.keyword} />
            ))}
          {data && <Further found={data} wish={wish} />}
        </section>
        {open && <MessageSide topic={name} partitions={detail.partitions.length} place={open} found={data?.messages ?? []} />}
      </div>
    </>
  )
}

function SearchForm({ partitions }: { partitions: number }) {
  const { params, set } = useAddress()
  const [from, setFrom] = useState<Start>((params.get('from') as Start) ?? 'newest')
  const [wrong, setWrong] = useState('')
  const submit = (e: FormEvent<HTMLFormElement>) => {
    e.preventDefault()
    const form = new FormData(e.currentTarget)
    const text = (name: string) => String(form.get(name) ?? '').trim()
    const time = from === 'time' ? readTime(text('at')) : undefined
    const until = readTime(text('until'))
    if ((from === 'time' && !time) || (text('until') && !until)) return setWrong(t('time.wrong'))
    if (from === 'offset' && !/^\d+$/.test(text('at'))) return setWrong(t('offset.wrong'))
    if (from === 'offset' && !text('p')) return setWrong(t('messages.partition'))
    setWrong('')
    set({
      from: from === 'newest' ? undefined : from,
      at: time ? time.getTime() : from === 'offset' ? text('at') : undefined,
      p: text('p'),
      text: text('text'),
      skip: undefined,
      until: until?.getTime(),
      deep: undefined,
      open: undefined,
    })
  }
  return (
    <form className="filters" role="search" onSubmit={submit}>
      <label>
        {t('messages.from')}
        <select value={from} onChange={(e) => setFrom(e.target.value as Start)}>
          {starts.map((s) => (
            <option key={s} value={s}>
              {t(`messages.${s}`)}
            </option>
          ))}
        </select>
      </label>
      <Position from={from} />
      <label>
        {t('col.partition')}
        <select name="p" defaultValue={params.get('p') ?? ''}>
          <option value="">{t('all')}</option>
          {Array.from({ length: partitions }, (_, i) => (
            <option key={i}>{i}</option>
          ))}
        </select>
      </label>
      <label className="grow">
        {t('messages.text')}
        <input name="text" type="search" defaultValue={params.get('text') ?? ''} spellCheck={false} />
      </label>
      <button className="go">{t('search')}</button>
      <label className="check">
        <input
          type="checkbox"
          role="switch"
          checked={params.get('live') === '1'}
          disabled={from !== 'newest'}
          onChange={(e) => set({ live: e.target.checked, skip: undefined, until: undefined })}
        />
        {t('messages.live')}
      </label>
      {wrong && (
        <p className="bad" role="alert">
          {wrong}
        </p>
      )}
    </form>
  )
}

/** The fields for a time range, or for an offset. */
function Position({ from }: { from: Start }) {
  const { params } = useAddress()
  const given = (name: string) => (params.get('from') === from && params.get(name)) || ''
  if (from === 'offset')
    return (
      <label key="offset">
        {t('col.offset')}
        <input name="at" size={12} inputMode="numeric" defaultValue={given('at')} />
      </label>
    )
  if (from !== 'time') return null
  return (
    <>
      <label>
        {t('time.in', { zone: zoneName() })}
        <input name="at" size={19} defaultValue={exact(Number(given('at')) || Date.now() - 3600000)} />
      </label>
      <label>
        {t('range.to', { zone: zoneName() })}
        <input name="until" size={19} placeholder={t('now')} defaultValue={given('until') && exact(Number(given('until')))} />
      </label>
    </>
  )
}

/** Says how far the search looked, and how to look further. */
function Result({ found, text, busy }: { found: Found; text: string | undefined; busy: boolean }) {
  const { params, link } = useAddress()
  const scanned = found.scanned
  if (!text)
    return (
      <p className="soft" role="status">
        {busy ? t('searching') : ''}
      </p>
    )
  const deeper = (Number(params.get('deep')) || 1) * 10
  return (
    <p className="soft" role="status">
      {busy ? t('searching') : t('messages.scanned', { n: found.messages.length, all: scanned.messages, size: bytes(scanned.bytes) })}{' '}
      {!busy && !scanned.complete && found.messages.length < size && usualMessages * deeper <= mostMessages && (
        <>
          {t('messages.budget')} <Link href={link({ deep: deeper })}>{t('messages.deeper', { n: count(usualMessages * deeper) })}</Link>
        </>
      )}
    </p>
  )
}

const Nothing = ({ text }: { text: string | undefined }) => (
  <p className="empty">{text ? t('messages.nothing', { text }) : t('messages.none')}</p>
)

export const placeOf = (m: { partition: number; message_offset: Message['message_offset'] }) => `${m.partition}:${m.message_offset}`

function List({ found, text, open }: { found: Message[]; text: string; open: string | null }) {
  const { link } = useAddress()
  const days = new Set(found.map((m) => clockOf(moment(m.timestamp) ?? new Date(0)).day))
  const time = (m: Message) => (days.size > 1 ? exact(m.timestamp, true) : exact(m.timestamp, true).slice(11)) || '–'
  return (
    <table aria-label={t('messages.found')}>
      <thead>
        <tr>
          <th scope="col">{t('time.in', { zone: days.size === 1 ? `${[...days][0]}, ${zoneName()}` : zoneName() })}</th>
          <th scope="col" className="wide">
            {t('col.partition')}
          </th>
          <th scope="col" className="wide">
            {t('col.offset')}
          </th>
          <th scope="col">{t('col.key')}</th>
          <th scope="col">{t('col.value')}</th>
        </tr>
      </thead>
      <tbody>
        {found.map((m) => (
          <tr key={placeOf(m)} aria-current={open === placeOf(m) || undefined}>
            <td>
              <Link href={link({ open: placeOf(m) })}>{time(m)}</Link>
            </td>
            <td className="wide">{m.partition}</td>
            <td className="wide">{String(m.message_offset)}</td>
            <td className="mono short">{m.key_base64 ? t('binary') : m.key}</td>
            <td className="mono cut">
              {m.value_base64 ? t('binary.size', { size: bytes(m.size) }) : <Excerpt of={m.value ?? ''} text={text} />}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  )
}

/** The part of a value around the text that was searched for. */
function Excerpt({ of, text }: { of: string; text: string }) {
  const at = text ? of.toLowerCase().indexOf(text.toLowerCase()) : -1
  if (at < 0) return of.slice(0, 300)
  const from = Math.max(0, at - 8)
  return (
    <>
      {from > 0 && '…'}
      {of.slice(from, at)}
      <mark>{of.slice(at, at + text.length)}</mark>
      {of.slice(at + text.length, at + 300)}
    </>
  )
}

/** Goes on behind the last message. The newest is kept in the address, so that messages that arrive do not move the rest. */
function Further({ found, wish }: { found: Found; wish: MessageSearch }) {
  const { link } = useAddress()
  const first = found.messages[0]
  if (!first || found.messages.length < size) return null
  return (
    <p>
      <Link
        href={link({
          skip: (wish.offset ?? 0) + size,
          until: wish.asc ? wish.end_time : (wish.end_time ?? Number(first.timestamp) + 1),
          live: undefined,
          open: undefined,
        })}
      >
        {t(wish.asc ? 'messages.newer' : 'messages.older')}
      </Link>
    </p>
  )
}
