// The brokers: what each does, and whether it can be restarted.
import { Link } from 'wouter'
import type { PageProps } from '../app.tsx'
import { Chart } from '../chart.tsx'
import { count } from '../format.ts'
import { useFiring } from '../firing.ts'
import { titleOf } from '../health.ts'
import { matchOf } from '../history.ts'
import { PastSection } from '../past.tsx'
import { useRange } from '../range.tsx'
import { t } from '../text/index.ts'
import { Command, Head, Missing, Trouble, useTitle } from '../ui.tsx'
import { Listeners } from './listeners.tsx'
import { metrics } from './metrics.ts'
import { alarmLink, BrokerTable, Severity, useCluster } from './overview.tsx'

export function Brokers() {
  useTitle(t('nav.brokers'))
  const { data, error } = useCluster()
  const alarms = useFiring().data ?? []
  const down = data?.brokers.filter((b) => !b.is_health).length ?? 0
  const unsafe = data?.brokers.filter((b) => b.is_health && !b.safe_to_stop) ?? []
  return (
    <>
      <Head
        title={
          !data
            ? t('nav.brokers')
            : down
              ? t('brokers.down', { n: down, all: data.brokers.length })
              : t('brokers.up', { n: data.brokers.length })
        }
        bad={down > 0}
      >
        {data && <p>{unsafe.length ? t('brokers.unsafe', { ids: unsafe.map((b) => b.broker_id).join(', ') }) : t('brokers.safe')}</p>}
      </Head>
      <Trouble error={error} />
      <Missing names={data?.unknown} />
      {data && <BrokerTable cluster={data} alarms={alarms} />}
      <section aria-labelledby="restart">
        <h2 id="restart">{t('brokers.restart')}</h2>
        <p>{t('brokers.restart.means')}</p>
        <Command>{"belfry cluster restart --with 'ssh {host} systemctl restart belfry'"}</Command>
      </section>
    </>
  )
}

export function BrokerPage({ params: { name } }: PageProps) {
  const { data, error } = useCluster()
  const range = useRange()
  const b = data?.brokers.find((x) => x.broker_id === name)
  const mine = (useFiring().data ?? []).filter((a) => a.labels.kafka_broker === name)
  const title = t('broker.title', { id: name })
  useTitle(title)
  const of = { kafka_broker: name }
  return (
    <>
      <Head title={title} up={['/brokers', 'nav.brokers']} bad={b ? !b.is_health : false}>
        {b && (
          <p>
            {b.is_health ? t('broker.up') : t('broker.down')}, {b.host}:{b.port}
            {b.rack && `, ${t('broker.rack', { rack: b.rack })}`}
            {b.is_controller && `, ${t('broker.controller')}`}
          </p>
        )}
        {data && !b && <p className="bad">{t('broker.unknown', { id: name })}</p>}
      </Head>
      <Trouble error={error} />
      {mine.length > 0 && (
        <ul aria-label={t('nav.alarms')}>
          {mine.map((a) => (
            <li key={a.rule + a.object}>
              <Severity of={a.severity} /> <Link href={alarmLink(a)}>{titleOf(a)}</Link>
            </li>
          ))}
        </ul>
      )}
      {b && (
        <dl className="readings">
          <div>
            <dt>{t('col.leads')}</dt>
            <dd>{count(b.leaders)}</dd>
            <dd className="soft">{t('broker.of', { n: b.replicas })}</dd>
          </div>
          <div>
            <dt>{t('broker.behind')}</dt>
            <dd className={b.under_replicated ? 'warn' : undefined}>{count(b.under_replicated)}</dd>
            <dd className="soft">{t('broker.behind.means')}</dd>
          </div>
          <div>
            <dt>{t('col.restart')}</dt>
            <dd>{!b.is_health ? t('restart.down') : t(b.safe_to_stop ? 'yes' : 'no')}</dd>
            <dd className="soft">{b.reasons?.join(' ')}</dd>
          </div>
        </dl>
      )}
      <PastSection title={t('nav.charts')}>
        <div className="charts">
          {metrics
            .filter((m) => m.scope === 'brokers')
            .map((m) => (
              <Chart
                key={m.id}
                title={t(m.title)}
                unit={m.unit}
                metric={m.id}
                of={of}
                range={range}
                curves={[{ expr: `${m.id}{${matchOf(of)}}`, name: t('now') }]}
              />
            ))}
        </div>
      </PastSection>
      {b?.is_health && <Listeners broker={name} />}
    </>
  )
}
