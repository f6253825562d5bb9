// The time that charts show, from the page's address: the last hours, or from one time to another.
import { useMemo } from 'react'
import { useNow } from './clock.ts'
import { TimeFilter } from './filter.tsx'
import { rangeOf, type Range } from './history.ts'
import { t } from './text/index.ts'
import { useAddress } from './url.ts'

const spans = { '1h': 3600, '6h': 21600, '1d': 86400, '7d': 604800, '30d': 2592000 } as const
type Span = keyof typeof spans
const isSpan = (text: string | null): text is Span => text !== null && Object.hasOwn(spans, text)

/** Returns the range that the address names. The last hours move on with the clock, a minute at a time. */
export function useRange(usual: Span = '6h'): Range {
  const { params } = useAddress()
  const from = Number(params.get('from'))
  const to = Number(params.get('to'))
  const span = params.get('range')
  const seconds = spans[isSpan(span) ? span : usual]
  const minute = Math.floor(useNow() / 60000)
  return useMemo(() => {
    if (from > 0 && to > from) return rangeOf(from / 1000, to / 1000)
    const end = minute * 60
    return { ...rangeOf(end - seconds, end), now: Math.max(end + 1, Date.now() / 1000) }
  }, [from, to, seconds, minute])
}

export function RangeField({ usual = '6h' }: { usual?: Span }) {
  const { params, set } = useAddress()
  const own = params.has('from') && params.has('to')
  const span = params.get('range')
  return (
    <div className="filters">
      <label>
        <span className="hidden">{t('range')}</span>
        <select
          value={own ? 'own' : isSpan(span) ? span : usual}
          onChange={(e) => {
            const now = Date.now()
            if (e.target.value === 'own') set({ range: undefined, from: now - spans[isSpan(span) ? span : usual] * 1000, to: now })
            else set({ range: e.target.value === usual ? undefined : e.target.value, from: undefined, to: undefined })
          }}
        >
          {Object.keys(spans).map((s) => (
            <option key={s} value={s}>
              {t(`range.${s as Span}`)}
            </option>
          ))}
          <option value="own">{t('range.own')}</option>
        </select>
      </label>
      {own && <TimeFilter name="from" end="from" required />}
      {own && <TimeFilter name="to" end="to" required />}
    </div>
  )
}
