import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { metrics } from '../src/pages/metrics.ts'
import { catalogues, t } from '../src/text/index.ts'
import { chinese } from '../src/text/server.ts'

const keys = Object.keys(catalogues.en) as (keyof typeof catalogues.en)[]
const holes = (text: string) => [...new Set([...text.matchAll(/\{(\w+)\}/g)].map((m) => m[1]!))].sort()

test('both languages have every text, with the same values in it', () => {
  expect(Object.keys(catalogues.zh).sort()).toEqual(keys.toSorted())
  for (const key of keys) {
    expect(catalogues.zh[key], key).not.toBe('')
    expect(holes(catalogues.zh[key]), key).toEqual(holes(catalogues.en[key]))
  }
})

const sources = readdirSync('src', { recursive: true, encoding: 'utf8' }).filter((f) => /\.tsx?$/.test(f) && !f.startsWith('text/'))

test('every text is used', () => {
  const code = sources.map((f) => readFileSync('src/' + f, 'utf8')).join('\n')
  const made =
    /^(alarm|do|event|task|metric|standing|severity|range|messages|reset|scope|tab|unit|access|level|audit|frame\.theme|group|rule\.agg|rule\.on|receivers|receiver\.kind|upload|certificates\.for|certificates\.how|connect|status)\./
  const unused = keys.filter((key) => !code.includes(`'${key}'`) && !code.includes(`"${key}"`) && !made.test(key))
  expect(unused).toEqual([])
})

test('numbers are grouped, and words follow them', () => {
  expect(t('frame.firing', { n: 1 })).toBe('1 alarm')
  expect(t('frame.firing', { n: 1200 })).toBe('1\u202f200 alarms')
})

test('the built-in alarm rules are known in Chinese', () => {
  const yaml = ['further', 'reference'].map((f) => readFileSync(`../../../rules/builtin/${f}.yaml`, 'utf8')).join('\n')
  const found = [...yaml.matchAll(/^ {4}(?:summary|advice): (>-\n(?: {6}.*\n?)+|.*)/gm)].map((m) =>
    m[1]!
      .replace(/^>-\n/, '')
      .replace(/\s*\n\s*/g, ' ')
      .trim(),
  )
  expect(found.length).toBeGreaterThan(40)
  expect(found.filter((text) => !chinese[text])).toEqual([])
})

test('the metrics with a chart exist, with their units', () => {
  const table = readFileSync('../../metric/METRICS.md', 'utf8')
  const wrong = metrics.filter((m) => !new RegExp(`^\\| \`${m.id}\` \\|[^|]*\\| ${m.unit} \\|`, 'm').test(table))
  expect(wrong).toEqual([])
})
