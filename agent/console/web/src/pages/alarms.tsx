// The alarms that fire, those that ended, and what is silenced.
import { Link } from 'wouter'
import { alarms, endSilence, silences } from '../api.ts'
import { useNow } from '../clock.ts'
import { ChoiceFilter } from '../filter.tsx'
import { age, when } from '../format.ts'
import { began, factOf, titleOf } from '../health.ts'
import { Table } from '../table.tsx'
import { t } from '../text/index.ts'
import type { Alarm, Silence } from '../types.ts'
import { Act, Head, Tabs, Trouble, useChange, useTitle } from '../ui.tsx'
import { useAddress } from '../url.ts'
import { alarmLink, Severity } from './overview.tsx'

export function AlarmTabs({ current }: { current: string }) {
  const tabs = [
    ['/alarms', t('alarms.firing')],
    ['/alarms?state=ended', t('alarms.ended')],
    ['/alarms?state=silences', t('alarms.silences')],
    ['/rules', t('rules')],
    ['/receivers', t('nav.receivers')],
  ] as const
  return <Tabs label={t('nav.alarms')} tabs={tabs.map(([href, text]) => ({ href, text, current: href === current }))} />
}

export function Alarms() {
  useTitle(t('nav.alarms'))
  const { params } = useAddress()
  const state = params.get('state') ?? 'firing'
  return (
    <>
      <Head title={t('nav.alarms')} />
      <AlarmTabs current={state === 'firing' ? '/alarms' : '/alarms?state=' + state} />
      {state === 'silences' ? <Silences /> : <List state={state} />}
    </>
  )
}

function List({ state }: { state: string }) {
  const now = useNow()
  const { params } = useAddress()
  const severity = params.get('severity') ?? ''
  const ended = state === 'ended'
  return (
    <section aria-label={t(ended ? 'alarms.ended' : 'alarms.firing')}>
      <Table<Alarm>
        name="alarms"
        label={t(ended ? 'alarms.ended' : 'alarms.firing')}
        depends={[state, severity]}
        every={10000}
        search={t('search.alarm')}
        load={(view, signal) => alarms({ ...view, sort: view.sort || (ended ? '' : 'severity') }, state, severity, signal)}
        id={(a) => a.rule + a.object + a.fired}
        empty={t(ended ? 'alarms.noneended' : 'alarms.none')}
        filters={
          <ChoiceFilter
            name="severity"
            label={t('col.severity')}
            choices={(['critical', 'major', 'minor', 'info'] as const).map((s) => [s, t(`severity.${s}`)])}
          />
        }
        columns={[
          { title: t('col.alarm'), sort: 'rule', cell: (a) => <Link href={alarmLink(a)}>{titleOf(a)}</Link> },
          { title: t('col.severity'), sort: 'severity', cell: (a) => <Severity of={a.severity} /> },
          { title: t('col.since'), sort: 'fired', cell: (a) => when(a.fired) },
          ended
            ? { title: t('col.ended'), cell: (a) => when(a.ended) }
            : { title: t('col.lasts'), n: true, cell: (a) => age(began(a), now) },
          { title: t('col.fact'), wide: true, cell: (a) => factOf(a) },
        ]}
      />
    </section>
  )
}

function Silences() {
  const end = useChange(endSilence)
  return (
    <section aria-label={t('alarms.silences')}>
      <Trouble error={end.error} />
      <Table<Silence>
        name="silences"
        label={t('alarms.silences')}
        search={t('silences.search')}
        load={silences}
        id={(s) => s.id}
        empty={t('silences.none')}
        columns={[
          { title: t('silences.what'), cell: (s) => <span className="mono">{matchText(s)}</span> },
          { title: t('silences.until'), sort: 'endsAt', cell: (s) => when(s.endsAt) },
          { title: t('col.user'), wide: true, cell: (s) => s.createdBy },
          { title: t('reason'), cell: (s) => s.comment },
          {
            title: t('col.change'),
            n: true,
            cell: (s) => (
              <Act may="dms:alarm:silence" kind="quiet" onClick={() => end.mutate(s.id)}>
                {t('silences.end')}
              </Act>
            ),
          },
        ]}
      />
    </section>
  )
}

/** What a silence is about, as in PromQL. */
export const matchText = (s: Pick<Silence, 'matchers'>): string =>
  s.matchers.map((m) => `${m.name}${m.isEqual === false ? (m.isRegex ? '!~' : '!=') : m.isRegex ? '=~' : '='}"${m.value}"`).join(', ')
