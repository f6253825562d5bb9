// A chart of past values, with its newest ones, the thresholds of alarm rules and the times when they fired.
import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { useEffect, useMemo, useRef, useState } from 'react'
import 'uplot/dist/uPlot.min.css'
import { Link } from 'wouter'
import { between, reading, when } from './format.ts'
import { matchOf, queryRange, timesOf, type Line, type Range } from './history.ts'
import { draw, type Limit, type Stroke } from './plot.ts'
import { usePrefs } from './prefs.ts'
import { useThresholds, type Threshold } from './rules.ts'
import { t } from './text/index.ts'
import { Trouble } from './ui.tsx'
import { useAddress } from './url.ts'

export interface Curve {
  expr: string
  name: string | ((labels: Record<string, string>) => string)
}

export interface ChartProps {
  title: string
  unit: string
  curves: Curve[] // the first is the one that is spoken of; of many series of one curve, the largest
  range: Range
  metric?: string // whose alarm rules are drawn, and for which a rule can be added
  of?: Record<string, string> // labels of the object that the chart is about
  draft?: Threshold // of a rule that is being written
  tall?: boolean
}

const most = 20 // series that one chart can show

/** Gives each series its part: one is spoken of, the others are grey. */
export function cast(lines: { name: string; values: (number | null)[] }[], ranked: boolean, limit?: number): Stroke[] {
  const newest = (values: (number | null)[]) => values.findLast((v) => v !== null) ?? -Infinity
  const sorted = ranked ? lines.toSorted((a, b) => newest(b.values) - newest(a.values)) : lines
  return sorted
    .slice(0, most)
    .map((l, i) => ({ ...l, role: i > 0 ? 'other' : limit !== undefined && newest(l.values) > limit ? 'bad' : 'main' }))
}

function useLines(curves: Curve[], range: Range) {
  return useQuery({
    queryKey: ['chart', curves.map((c) => c.expr), range],
    queryFn: async ({ signal }) => {
      const all = await Promise.all(curves.map((c) => queryRange(c.expr, range, signal)))
      return { range, all: all.map((lines) => lines.slice(0, 200)) }
    },
    placeholderData: keepPreviousData,
  })
}

/** When a rule's alarms fired: of one object, or of any. One query serves all charts of a page. */
function useFired(rule: string | undefined, of: Record<string, string>, range: Range): boolean[] {
  const { data } = useQuery({
    queryKey: ['fired', range],
    queryFn: ({ signal }) => queryRange('belfry_alarm_state', range, signal),
    enabled: rule !== undefined,
    placeholderData: keepPreviousData,
  })
  const mine = (data ?? []).filter((l) => l.labels.rule === rule && Object.entries(of).every(([name, value]) => l.labels[name] === value))
  return timesOf(range).map((_, i) => mine.some((l) => l.values[i] === 1))
}

export function Chart(p: ChartProps) {
  const { data, error } = useLines(p.curves, p.range)
  const own = p.of ? matchOf(p.of) : ''
  const inForce = useThresholds(p.metric, p.unit).filter((x) => x.match === '' || x.match.replaceAll(' ', '') === own)
  const thresholds = p.draft ? [{ ...p.draft, rule: '' }] : inForce
  const fired = useFired(p.draft ? undefined : thresholds[0]?.rule, p.of ?? {}, p.range)
  const [hovered, setHovered] = useState<number>()
  const limits = useMemo(
    () =>
      thresholds.map((x): Limit => ({
        value: x.value,
        text: t(x.over ? 'chart.above' : 'chart.below', { value: reading(x.value, p.unit) }),
      })),
    [thresholds.map((x) => x.rule + x.over + x.value).join(), p.unit],
  )
  const strokes = useMemo(() => {
    const named = (lines: Line[], c: Curve) =>
      lines.map((l) => ({ name: typeof c.name === 'string' ? c.name : c.name(l.labels), values: l.values }))
    const lines = (data?.all ?? []).flatMap((l, i) => named(l, p.curves[i]!))
    return cast(lines, p.curves.length === 1, thresholds.find((x) => x.over)?.value)
  }, [data, limits])
  const range = data?.range ?? p.range
  return (
    <figure className="chart">
      <figcaption>
        <h3>{p.title}</h3>
        {p.metric && (
          <Link className="tool" href={'/rules/new?' + new URLSearchParams({ metric: p.metric, ...(p.of && { match: matchOf(p.of) }) })}>
            {t('chart.alarm')}
          </Link>
        )}
        <Legend strokes={strokes} unit={p.unit} at={hovered} time={hovered === undefined ? undefined : timesOf(range)[hovered]} />
      </figcaption>
      {error ? (
        <Trouble error={error} />
      ) : (
        <Canvas {...{ strokes, limits, fired, range, unit: p.unit, tall: p.tall, title: p.title, hover: setHovered }} />
      )}
    </figure>
  )
}

/** The newest value of each series, or those under the pointer. */
function Legend({ strokes, unit, at, time }: { strokes: Stroke[]; unit: string; at: number | undefined; time: number | undefined }) {
  const value = (s: Stroke) => (at === undefined ? s.values.at(-1) : s.values[at]) ?? undefined
  const others = strokes
    .slice(1)
    .map(value)
    .filter((v) => v !== undefined)
  const few = strokes.length <= 3
  return (
    <ul className="key">
      {(few ? strokes : strokes.slice(0, 1)).map((s) => (
        <li key={s.name} className={s.role}>
          {s.name} <b>{reading(value(s), unit)}</b>
        </li>
      ))}
      {!few && (
        <li>
          {t('chart.others', { n: strokes.length - 1 })}{' '}
          <b>{others.length ? between(Math.min(...others), Math.max(...others), unit) : '–'}</b>
        </li>
      )}
      {strokes.length === 0 && <li className="none">{t('chart.none')}</li>}
      {time !== undefined && <li className="none">{when(time * 1000)}</li>}
    </ul>
  )
}

interface CanvasProps {
  strokes: Stroke[]
  limits: Limit[]
  fired: boolean[]
  range: Range
  unit: string
  tall: boolean | undefined
  title: string
  hover: (index: number | undefined) => void
}

function Canvas(p: CanvasProps) {
  const place = useRef<HTMLDivElement>(null)
  const { set } = useAddress()
  const [width, setWidth] = useState(0)
  const prefs = usePrefs()
  const dark = useDark()
  useEffect(() => {
    const watch = new ResizeObserver(([entry]) => setWidth(Math.floor(entry!.contentRect.width)))
    watch.observe(place.current!)
    return () => watch.disconnect()
  }, [])
  useEffect(() => {
    if (width === 0) return
    const select = (from: number, to: number) => set({ range: undefined, from: Math.round(from * 1000), to: Math.round(to * 1000) })
    return draw(place.current!, { ...p, width, height: p.tall ? 280 : 160, select })
  }, [width, p.strokes, p.limits, p.fired.join(), p.range, p.unit, p.tall, prefs, dark])
  const summary = p.strokes.slice(0, 3).map((s) => {
    const known = s.values.filter((v) => v !== null)
    return t('chart.summary', {
      name: s.name,
      now: reading(known.at(-1), p.unit),
      most: reading(known.length ? Math.max(...known) : undefined, p.unit),
    })
  })
  return <div ref={place} className={p.tall ? 'plot tall' : 'plot'} role="img" aria-label={[p.title, ...summary].join('. ')} />
}

function useDark(): boolean {
  const [dark, setDark] = useState(() => matchMedia('(prefers-color-scheme: dark)').matches)
  useEffect(() => {
    const query = matchMedia('(prefers-color-scheme: dark)')
    const tell = () => setDark(query.matches)
    query.addEventListener('change', tell)
    return () => query.removeEventListener('change', tell)
  }, [])
  return dark
}
