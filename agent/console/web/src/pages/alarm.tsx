// One alarm: what it means, what to do, how the value came there, and its silence.
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { Link } from 'wouter'
import { alarms, silence, silences } from '../api.ts'
import { Chart } from '../chart.tsx'
import { useNow } from '../clock.ts'
import { age, when } from '../format.ts'
import { began, factOf, titleOf, translate } from '../health.ts'
import { matchOf } from '../history.ts'
import { PastSection } from '../past.tsx'
import { useRange } from '../range.tsx'
import { known, t, type Key } from '../text/index.ts'
import type { Alarm, Silence } from '../types.ts'
import { Act, Code, Head, Trouble, useChange, useTitle } from '../ui.tsx'
import { useAddress } from '../url.ts'
import { Severity } from './overview.tsx'

export function AlarmPage() {
  const { params } = useAddress()
  const rule = params.get('rule') ?? ''
  const object = params.get('object') ?? ''
  const { data, error } = useQuery({
    queryKey: ['alarm', rule],
    queryFn: ({ signal }) => alarms({ limit: 1000, offset: 0, search: rule }, 'all', '', signal),
    refetchInterval: 10000,
  })
  useTitle(rule)
  const found = data?.rows.filter((a) => a.rule === rule && a.object === object)
  const a = found?.find((x) => !x.ended) ?? found?.[0]
  if (!a)
    return (
      <Head title={rule} up={['/alarms', 'nav.alarms']}>
        {data ? <p>{t('alarm.gone')}</p> : <Trouble error={error} />}
      </Head>
    )
  return <One alarm={a} />
}

function One({ alarm: a }: { alarm: Alarm }) {
  const now = useNow()
  const fires = !a.ended
  return (
    <>
      <Head title={titleOf(a)} up={['/alarms', 'nav.alarms']} bad={fires && a.severity !== 'info'}>
        <p>
          <Severity of={a.severity} />{' '}
          <span className="soft">
            {fires
              ? t('since', { time: when(a.fired), age: age(began(a), now) })
              : t('alarm.was', { from: when(a.fired), to: when(a.ended) })}
          </span>
        </p>
      </Head>
      <section aria-labelledby="do">
        <p>
          {translate(a.summary)}. {factOf(a)}
        </p>
        <h2 id="do">{t('alarm.do')}</h2>
        <Code text={translate(a.advice) || t('alarm.noadvice')} />
      </section>
      {a.metric && <Past alarm={a} />}
      <div className="pair">
        <div>
          <h2>{t('silence')}</h2>
          <Quiet alarm={a} />
        </div>
        <div>
          <h2 id="rule">{t('rule')}</h2>
          <dl className="list" aria-labelledby="rule">
            <dt>{t('col.name')}</dt>
            <dd>
              <Link href={'/rule?' + new URLSearchParams({ name: a.rule })}>{a.rule}</Link>
            </dd>
            <dt>{t('col.condition')}</dt>
            <dd className="mono">{a.condition}</dd>
          </dl>
        </div>
      </div>
    </>
  )
}

function Past({ alarm: a }: { alarm: Alarm }) {
  const range = useRange()
  return (
    <PastSection title={t('alarm.past')}>
      <Chart
        tall
        title={known(`metric.${a.metric}`) ? t(`metric.${a.metric}` as Key) : a.metric}
        unit={a.unit}
        metric={a.metric}
        of={a.labels}
        range={range}
        curves={[{ expr: `${a.metric}{${matchOf(a.labels)}}`, name: a.object }]}
      />
    </PastSection>
  )
}

/** The matchers of a silence that is about just one alarm. */
export const matchersOf = (a: Alarm): Silence['matchers'] =>
  [{ name: 'alertname', value: a.rule }, ...Object.entries(a.labels).map(([name, value]) => ({ name, value }))].map((m) => ({
    ...m,
    isRegex: false,
    isEqual: true,
  }))

const covers = (s: Silence, a: Alarm) =>
  s.status.state === 'active' &&
  s.matchers.every((m) =>
    matchersOf(a).some(
      (x) =>
        x.name === m.name && (m.isRegex ? new RegExp(`^(?:${m.value})$`).test(x.value) : m.value === x.value) === (m.isEqual !== false),
    ),
  )

function Quiet({ alarm: a }: { alarm: Alarm }) {
  const [hours, setHours] = useState('2')
  const [reason, setReason] = useState('')
  const { data } = useQuery({ queryKey: ['silences'], queryFn: ({ signal }) => silences({ limit: 1000, offset: 0 }, signal) })
  const begin = useChange(() => {
    const now = Date.now()
    return silence({
      matchers: matchersOf(a),
      comment: reason,
      startsAt: new Date(now).toISOString(),
      endsAt: new Date(now + Number(hours) * 3600000).toISOString(),
    })
  })
  const active = data?.rows.find((s) => covers(s, a))
  if (active)
    return (
      <p>
        {t('silence.active', { until: when(active.endsAt), reason: active.comment })}{' '}
        <Link href="/alarms?state=silences">{t('alarms.silences')}</Link>
      </p>
    )
  return (
    <form
      onSubmit={(e) => {
        e.preventDefault()
        begin.mutate(undefined)
      }}
    >
      <div className="filters">
        <label>
          {t('silence.for')}
          <select value={hours} onChange={(e) => setHours(e.target.value)}>
            {['1', '2', '8', '24', '168'].map((h) => (
              <option key={h} value={h}>
                {h === '168' ? t('silence.days', { n: 7 }) : t('silence.hours', { n: Number(h) })}
              </option>
            ))}
          </select>
        </label>
        <label className="grow">
          {t('reason')}
          <input value={reason} required onChange={(e) => setReason(e.target.value)} />
        </label>
        <Act may="dms:alarm:silence" submit busy={begin.isPending}>
          {t('silence.go')}
        </Act>
      </div>
      <Trouble error={begin.error} />
      <p className="soft">{t('silence.means')}</p>
    </form>
  )
}
