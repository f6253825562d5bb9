// Past values of metrics, read by Prometheus' API.
import { base } from './api.ts'
import { ApiError, get } from './call.ts'

export interface Range {
  start: number // seconds since 1970, as are all times here
  end: number
  step: number
  now?: number // one more time after the end, which can be most of a step ago
}

export interface Line {
  labels: Record<string, string>
  values: (number | null)[] // one for each time; null: no reading
}

interface Answer<Result> {
  status: string
  warnings?: string[] // such as "the series of node 2 are missing: its agent cannot be reached"
  data: { resultType: string; result: Result[] }
}
interface Matrix {
  metric: Record<string, string>
  values: [number, string][]
}

const steps = [60, 120, 300, 600, 900, 1800, 3600, 7200, 21600, 43200, 86400]
const points = 240 // as many as a chart has room for

/** Returns a range whose times lie on whole steps, so that a chart does not change its old points at each refresh. */
export function rangeOf(start: number, end: number): Range {
  const step = steps.find((s) => (end - start) / s <= points) ?? steps.at(-1)!
  return { start: Math.floor(start / step) * step, end: Math.floor(end / step) * step, step }
}

export function timesOf({ start, end, step, now }: Range): number[] {
  const times = Array.from({ length: Math.floor((end - start) / step) + 1 }, (_, i) => start + i * step)
  return now ? [...times, now] : times
}

/** Puts the values of a series at their places in a range. */
export function align(values: [number, string][], range: Range): (number | null)[] {
  const out: (number | null)[] = timesOf(range).map(() => null)
  for (const [time, text] of values) {
    const i = Math.round((time - range.start) / range.step)
    const value = Number(text)
    if (i >= 0 && i < out.length && Number.isFinite(value)) out[i] = value
  }
  return out
}

let kept: Promise<boolean> | undefined

/** Reports whether past values are kept here. The answer holds until the page is loaded anew. */
export const hasPast = (): Promise<boolean> =>
  (kept ??= get(base + '/metrics/api/v1/query', { query: 'vector(1)' }).then(
    () => true,
    (err) => {
      if (err instanceof ApiError && err.status === 404) return false
      kept = undefined // no answer came
      throw err
    },
  ))

export async function queryRange(expr: string, range: Range, signal?: AbortSignal): Promise<Line[]> {
  if (!(await hasPast())) return []
  const { now, ...steps } = range
  const [past, present] = await Promise.all([
    get<Answer<Matrix>>(base + '/metrics/api/v1/query_range', { query: expr, ...steps }, signal),
    now ? query(expr, signal) : [],
  ])
  const lines = new Map(past.data.result.map((r) => [JSON.stringify(r.metric), { labels: r.metric, values: align(r.values, range) }]))
  for (const { labels, value } of present.filter((s) => Number.isFinite(s.value))) {
    const key = JSON.stringify(labels)
    lines.set(key, { labels, values: (lines.get(key)?.values ?? align([], range)).with(-1, value) })
  }
  return [...lines.values()]
}

/** The value of an expression now, for each set of labels. */
export async function query(expr: string, signal?: AbortSignal): Promise<{ labels: Record<string, string>; value: number }[]> {
  if (!(await hasPast())) return []
  const answer = await get<Answer<{ metric: Record<string, string>; value: [number, string] }>>(
    base + '/metrics/api/v1/query',
    { query: expr },
    signal,
  )
  if (answer.data.resultType === 'scalar') return [{ labels: {}, value: Number(answer.data.result[1]) }]
  return answer.data.result.map((r) => ({ labels: r.metric, value: Number(r.value[1]) }))
}

/** The nodes whose past values are missing in all answers, because they cannot be reached. */
export async function missingNodes(signal?: AbortSignal): Promise<string[]> {
  if (!(await hasPast())) return []
  const answer = await get<Answer<unknown>>(base + '/metrics/api/v1/query', { query: 'count(broker_disk_usage)' }, signal)
  return (answer.warnings ?? []).flatMap((text) => /\bnode (\S+)/.exec(text)?.[1] ?? [])
}

/** Writes a text as PromQL does, so that a name with a quote in it stays a name. */
export const quote = (text: string): string => JSON.stringify(text)

/** The growth of a series a second over its last minutes; undefined where there are too few readings. */
export function trend(line: Line | undefined, step: number, count = 5): number | undefined {
  const known = (line?.values ?? []).map((value, i) => [i, value] as const).filter((p): p is readonly [number, number] => p[1] !== null)
  const last = known.slice(-count)
  if (last.length < 2) return undefined
  const [from, to] = [last[0]!, last.at(-1)!]
  return (to[1] - from[1]) / ((to[0] - from[0]) * step)
}

const literal = (text: string) => text.replace(/[.*+?^${}()|[\]\\]/g, '\\$&')

/** Writes a matcher that takes just the given values of a label. */
export const oneOf = (label: string, values: string[]): string => `${label}=~${quote(values.map(literal).join('|'))}`

/** The newest value of a metric for each of some objects. Where there is no history the result is empty: the rest of the page does not need it. */
export async function newest(
  metric: string,
  label: string,
  names: string[],
  signal?: AbortSignal,
  of: Record<string, string> = {},
): Promise<Record<string, number>> {
  if (names.length === 0) return {}
  try {
    const all = await query(`max by(${label}) (${metric}{${oneOf(label, names)},${matchOf(of)}})`, signal)
    return Object.fromEntries(all.map((s) => [s.labels[label] ?? '', s.value]))
  } catch (err) {
    if (signal?.aborted) throw err
    return {}
  }
}

/** Writes labels as a matcher of PromQL has them: kafka_groups="billing". */
export const matchOf = (labels: Record<string, string>): string =>
  Object.entries(labels)
    .map(([name, value]) => `${name}=${quote(value)}`)
    .join(',')
