// How a chart is drawn: uPlot with the console's colours, thresholds and the time for which an alarm fired.
import uPlot from 'uplot'
import { clockOf, reading } from './format.ts'
import { timesOf, type Range } from './history.ts'
import { current } from './prefs.ts'

export interface Stroke {
  name: string
  values: (number | null)[]
  role: 'main' | 'other' | 'bad'
}

export interface Limit {
  value: number
  text: string
}

export interface Drawing {
  range: Range
  unit: string
  strokes: Stroke[]
  limits: Limit[]
  fired: boolean[] // for each time: an alarm fired
  width: number
  height: number
  hover: (index: number | undefined) => void
  select: (from: number, to: number) => void
}

/** The smallest of 1, 2, 4, 5, 8 or 10 times a power of ten that is not below a value. */
export function ceiling(value: number): number {
  if (!(value > 0)) return 1
  const power = 10 ** Math.floor(Math.log10(value))
  return power * ([1, 2, 4, 5, 8].find((n) => n * power >= value * 0.9999) ?? 10)
}

/** The highest value that a chart has room for: that of its lines, and of a threshold that is not far above them. */
export function top(strokes: Stroke[], limits: Limit[], unit: string): number {
  if (unit === '%') return 100
  let most = 0
  for (const s of strokes) for (const v of s.values) if (v !== null && v > most) most = v
  for (const l of limits) if (l.value > most && l.value <= most * 20) most = l.value * 1.1
  return ceiling(most)
}

/** Reads the style sheet's colours as a canvas understands them. */
function colours(place: HTMLElement) {
  const probe = place.appendChild(document.createElement('i'))
  const read = (name: string) => {
    probe.className = 'ink-' + name
    return getComputedStyle(probe).color
  }
  const all = { main: read('main'), bad: read('bad'), other: read('other'), soft: read('soft'), line: read('line'), ink: read('ink') }
  probe.remove()
  return all
}

function hours(u: uPlot, splits: number[], _axis: number, _space: number, step: number): string[] {
  return splits.map((s) => {
    const x = u.valToPos(s, 'x')
    if (x < 16 || x > u.width - 64) return '' // it would be cut off
    const c = clockOf(new Date(s * 1000))
    return step >= 86400 || c.minute === '00:00' ? c.day.slice(5) : c.minute
  })
}

/** Draws into an element and returns a function that takes it away. */
export function draw(place: HTMLElement, d: Drawing): () => void {
  const ink = colours(place)
  const font = '11px ' + getComputedStyle(place).fontFamily
  const high = top(d.strokes, d.limits, d.unit)
  const times = timesOf(d.range)
  const axis = { stroke: ink.soft, font, ticks: { show: false } }
  const chart = new uPlot(
    {
      width: d.width,
      height: d.height,
      padding: [8, 0, 0, 0],
      legend: { show: false },
      tzDate: (s) => (current().zone === 'UTC' ? uPlot.tzDate(new Date(s * 1000), 'Etc/UTC') : new Date(s * 1000)), // days begin at midnight there
      cursor: { y: false, drag: { x: true, y: false, setScale: false } },
      scales: { x: { range: () => [d.range.start, d.range.now ?? d.range.end] }, y: { range: () => [0, high] } },
      axes: [
        { ...axis, size: 26, gap: 6, space: 64, grid: { show: false }, values: hours },
        {
          ...axis,
          side: 1,
          size: 56,
          gap: 6,
          space: 36,
          grid: { stroke: ink.line, width: 1 },
          values: (_, all) => all.map((v) => reading(v, d.unit)),
        },
      ],
      series: [
        {},
        ...d.strokes.map((s) => ({
          stroke: ink[s.role],
          width: 1.5,
          points: { show: false, size: 4, fill: ink[s.role], filter: () => lone(s.values) },
        })),
      ],
      hooks: {
        draw: [(u) => drawLimits(u, d, high, ink, font), (u) => drawFired(u, d, times, ink.bad)],
        setCursor: [(u) => d.hover(u.cursor.idx ?? undefined)],
        setSelect: [(u) => u.select.width > 4 && d.select(u.posToVal(u.select.left, 'x'), u.posToVal(u.select.left + u.select.width, 'x'))],
      },
    },
    [times, ...d.strokes.map((s) => s.values)],
    place,
  )
  return () => chart.destroy()
}

/** The places of values that no line would show: those without a neighbour, and the newest, whose line can be shorter than a pixel. */
const lone = (values: (number | null)[]) =>
  values.flatMap((v, i) => (v !== null && (i === values.length - 1 || (values[i - 1] ?? values[i + 1]) === null) ? [i] : []))

function drawLimits(u: uPlot, d: Drawing, high: number, ink: { ink: string; soft: string }, font: string) {
  const { ctx, bbox } = u
  const scale = devicePixelRatio
  ctx.save()
  ctx.font = font.replace('11px', `${11 * scale}px`)
  ctx.textAlign = 'left'
  ctx.textBaseline = 'bottom'
  for (const l of d.limits) {
    const inside = l.value <= high
    const y = Math.round(u.valToPos(Math.min(l.value, high), 'y', true))
    if (inside) {
      ctx.strokeStyle = ink.ink
      ctx.lineWidth = scale
      ctx.setLineDash([4 * scale, 3 * scale])
      ctx.beginPath()
      ctx.moveTo(bbox.left, y)
      ctx.lineTo(bbox.left + bbox.width, y)
      ctx.stroke()
    }
    ctx.fillStyle = ink.soft
    const above = y - 3 * scale
    const room = above - 11 * scale >= 0
    ctx.fillText(l.text + (inside ? '' : ' ↑'), bbox.left, room ? above : y + 14 * scale)
  }
  ctx.restore()
}

/** A bar on the time axis for as long as an alarm fired. */
function drawFired(u: uPlot, d: Drawing, times: number[], colour: string) {
  const { ctx, bbox } = u
  const thick = 4 * devicePixelRatio
  ctx.save()
  ctx.fillStyle = colour
  times.forEach((time, i) => {
    if (!d.fired[i]) return
    const from = Math.floor(Math.max(bbox.left, u.valToPos(time - d.range.step, 'x', true)))
    const to = Math.ceil(u.valToPos(time, 'x', true))
    ctx.fillRect(from, bbox.top + bbox.height - thick / 2, Math.max(thick, to - from), thick)
  })
  ctx.restore()
}
