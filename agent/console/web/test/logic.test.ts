import { expect, test } from 'vitest'
import { cast } from '../src/chart.tsx'
import { holds } from '../src/frame.tsx'
import { align, rangeOf, timesOf } from '../src/history.ts'
import { gone, standing } from '../src/lag.ts'
import { deletionOf, shownOffsets } from '../src/pages/deletemessages.tsx'
import { changeOf } from '../src/pages/topicsettings.tsx'
import { searchOf } from '../src/pages/messages.tsx'
import { quotaOf } from '../src/pages/quotas.tsx'
import { effect, requestOf } from '../src/pages/reset.tsx'
import { command, differing, nameFor } from '../src/pages/rule.tsx'
import { faultOf } from '../src/pages/tags.tsx'
import { ceiling, top } from '../src/plot.ts'
import { propose, threshold } from '../src/rules.ts'
import type { RuleFields } from '../src/types.ts'
import { withParams } from '../src/url.ts'

test('a group keeps up, falls behind, catches up or is stopped', () => {
  expect(standing({ lag: 3000, arriving: 3000, reading: 3000, members: 4 })).toBe('current')
  expect(standing({ lag: 1458000, arriving: 3000, reading: 2100, members: 4 })).toBe('behind')
  expect(standing({ lag: 1458000, arriving: 3000, reading: 3150, members: 4 })).toBe('catching')
  expect(standing({ lag: 1458000, arriving: 3000, reading: 3010, members: 4 })).toBe('steady')
  expect(standing({ lag: 9, arriving: undefined, reading: undefined, members: 0 })).toBe('stopped')
  expect(gone({ lag: 1500, arriving: 3000, reading: 3150, members: 4 })).toBe(10)
  expect(gone({ lag: 1500, arriving: 3000, reading: 2000, members: 4 })).toBeUndefined()
})

test('a rule’s condition is a threshold in the metric’s unit', () => {
  expect(threshold('broker_disk_usage > 80 %', '%')).toEqual({ metric: 'broker_disk_usage', match: '', over: true, value: 80 })
  expect(threshold('avg of broker_bytes_out_rate{kafka_broker="1"} over 5m0s >= 160 MB/s, 3 periods in a row', 'byte/s')).toMatchObject({
    match: 'kafka_broker="1"',
    value: 160e6,
  })
  expect(threshold('consumer_messages_remained > 500_000')?.value).toBe(500000)
  expect(threshold('group_msgs > 90 % of group_backlog_limit', 'count')).toBeUndefined()
  expect(threshold('always')).toBeUndefined()
})

test('readings stand at their times, and a missing one is none', () => {
  const range = rangeOf(30, 330)
  expect(timesOf(range)).toEqual([0, 60, 120, 180, 240, 300])
  expect(
    align(
      [
        [60, '1'],
        [180, 'NaN'],
        [300, '5'],
      ],
      range,
    ),
  ).toEqual([null, 1, null, null, null, 5])
})

test('a chart speaks of the largest series and has room for its threshold', () => {
  const lines = [
    { name: 'a', values: [1, 2] },
    { name: 'b', values: [1, 9] },
  ]
  expect(cast(lines, true, 5).map((s) => [s.name, s.role])).toEqual([
    ['b', 'bad'],
    ['a', 'other'],
  ])
  expect(cast(lines, false).map((s) => s.role)).toEqual(['main', 'other'])
  expect([0, 7, 81, 126e6].map(ceiling)).toEqual([1, 8, 100, 200e6])
  expect(top(cast(lines, true), [{ value: 50, text: '' }], 'count')).toBe(80)
  expect(top(cast(lines, true), [{ value: 5000, text: '' }], 'count')).toBe(10)
})

test('a reset says what is read again and what is left out', () => {
  expect(requestOf('shift', '-100', 't', 3)).toEqual({ topic: 't', partition: 3, shift: -100n })
  expect(requestOf('offset', '-1', 't', -1)).toBeUndefined()
  expect(requestOf('latest', '', '', -1)).toEqual({ topic: '', partition: -1, to: 'latest' })
  const row = { topic: 't', partition: 0, end: 100 }
  expect(
    effect([
      { ...row, before: 50, after: 20 },
      { ...row, before: 10, after: 90 },
      { ...row, before: -1, after: 90 },
    ]),
  ).toEqual({ again: 30, skipped: 80 })
})

test('only what was changed is sent', () => {
  const form = { partitions: 12, hours: 72, sync: false, flush: false, others: {} }
  expect(changeOf('orders', form, { ...form, hours: 6, others: { 'cleanup.policy': 'compact' } })).toEqual({
    id: 'orders',
    retention_time: 6,
    topic_other_configs: [{ name: 'cleanup.policy', value: 'compact' }],
  })
  const field = (values: Record<string, string>) => (name: string) => values[name] ?? ''
  expect(quotaOf('user-client', field({ user: '*', client: '', 'producer-byte-rate': '0,5' }), undefined)).toEqual({
    'user-default': true,
    'producer-byte-rate': 524288,
  })
})

test('an address says what is searched for', () => {
  expect(searchOf('orders', new URLSearchParams('from=time&at=1766328411318&text=express&skip=50'))).toMatchObject({
    asc: true,
    start_time: 1766328411318,
    keyword: 'express',
    offset: 50,
  })
  expect(searchOf('orders', new URLSearchParams('from=offset&at=9223372036854775807&p=4'))).toMatchObject({
    message_offset: '9223372036854775807',
    partition: '4',
  })
  expect(withParams('?q=a&page=3', { page: undefined, sort: '-lag' })).toBe('?q=a&sort=-lag')
  expect([holds('/topics', '/topic/new'), holds('/', '/topics'), holds('/groups', '/group')]).toEqual([true, false, true])
})

test('a change of a rule names what differs, also as a command', () => {
  const before = { condition: '> 80 %', match: 'kafka_groups="a"', for: 1, notify_on: ['alarm', 'ok'], enabled: true } as RuleFields
  const after = { ...before, condition: "> 5 'x", match: '', notify_on: ['alarm'], for: 3 }
  expect(differing(before, after)).toEqual({ condition: "> 5 'x", match: '', notify_on: ['alarm'], for: 3 })
  expect(command('alter', 'late', differing(before, after)).split(' \\\n  ')).toEqual([
    'belfry rule alter late',
    "--condition='> 5 '\\''x'",
    '--match=',
    '--for=3',
    '--notify-on=alarm',
  ])
  expect(nameFor('topic_messages', 'kafka_topics="orders.eu"')).toBe('topic_messages_orders_eu')
})

test('a condition is proposed above what a metric had, as a round number with a unit', () => {
  expect([propose(60, '%'), propose(79, '%'), propose(97, '%')]).toEqual(['> 80 %', '> 90 %', '> 98 %'])
  expect([propose(0, 'count'), propose(1200, 'count'), propose(0.4, 'ratio')]).toEqual(['> 0', '> 2000', '> 1'])
  expect([propose(3.1e9, 'byte'), propose(40e6, 'byte/s'), propose(150, 's'), propose(700, 'ms')]).toEqual([
    '> 5 GB',
    '> 100 MB/s',
    '> 5 min',
    '> 2 s',
  ])
})

test('a tag has two short parts without special signs', () => {
  expect(faultOf({ key: 'team', value: 'shop' }, [])).toBe('')
  for (const tag of [
    { key: '', value: 'x' },
    { key: 'a=b', value: 'x' },
    { key: ' a', value: 'x' },
    { key: 'k'.repeat(37), value: 'x' },
  ])
    expect(faultOf(tag, [])).not.toBe('')
})

test('what is deleted is asked for in exact offsets, and is what was shown', () => {
  expect(deletionOf('offset', ' 9007199254740993 ', 4)).toEqual({ partition: 4, offset: 9007199254740993n })
  expect(deletionOf('offset', '-1', 4)).toBeUndefined()
  expect(deletionOf('time', 'yesterday', -1)).toBeUndefined()
  expect(deletionOf('all', '', -1)).toEqual({ partition: -1, offset: -1 })
  const partitions = [
    { partition: 0, messages: 5, start_offset: 9007199254740993n },
    { partition: 1, messages: 0, start_offset: 7 },
    { partition: 2, messages: -1, start_offset: -1, error_msg: 'no leader' },
  ]
  expect(shownOffsets({ partitions })).toEqual([{ partition: 0, offset: 9007199254740993n }])
})
