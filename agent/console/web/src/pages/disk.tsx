// What fills the disks.
import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { Link } from 'wouter'
import { disk } from '../api.ts'
import { Chart } from '../chart.tsx'
import { ChoiceFilter, NumberFilter } from '../filter.tsx'
import { bytes, percent } from '../format.ts'
import { PastSection } from '../past.tsx'
import { useRange } from '../range.tsx'
import { useThresholds } from '../rules.ts'
import { t } from '../text/index.ts'
import type { BrokerDisk } from '../types.ts'
import { Fuel, Head, Missing, Trouble, useTitle } from '../ui.tsx'
import { useAddress } from '../url.ts'

const shareOf = (b: BrokerDisk) => parseFloat(b.data_disk_use_percentage) || 0

export function Disk() {
  useTitle(t('nav.disk'))
  const { params } = useAddress()
  const range = useRange('7d')
  const top = Number(params.get('top')) || 10
  const minSize = params.get('min') ?? ''
  const percentage = Math.min(100, Number(params.get('share')) || 0)
  const { data, error } = useQuery({
    queryKey: ['disk', top, minSize, percentage],
    queryFn: ({ signal }) => disk({ top, minSize, percentage }, signal),
    placeholderData: keepPreviousData,
    refetchInterval: 30000,
  })
  const limit = useThresholds('broker_disk_usage', '%')[0]?.value ?? 100
  const fullest = data?.broker_list.toSorted((a, b) => shareOf(b) - shareOf(a))[0]
  const share = fullest && shareOf(fullest)
  return (
    <>
      <Head
        title={fullest ? t('disk.fullest', { broker: fullest.broker_name, share: percent(share) }) : t('nav.disk')}
        bad={share !== undefined && share > limit}
      >
        {fullest && Number(fullest.data_disk_free_bytes) >= 0 && <p>{t('disk.free', { size: bytes(fullest.data_disk_free_bytes) })}</p>}
        {share !== undefined && share > limit && (
          <p>
            <b>{t('do.broker_disk_usage')}</b>
          </p>
        )}
      </Head>
      <Trouble error={error} />
      <Missing names={data?.missing} />
      <PastSection title={t('chart.disk')} usual="7d">
        <Chart
          tall
          title={t('chart.disk')}
          unit="%"
          metric="broker_disk_usage"
          range={range}
          curves={[{ expr: 'broker_disk_usage', name: (l) => t('broker', { id: l.kafka_broker ?? '' }) }]}
        />
      </PastSection>
      <section aria-labelledby="fills">
        <div className="head">
          <h2 id="fills">{t('disk.fills')}</h2>
          <div className="filters">
            <ChoiceFilter name="top" label={t('disk.top')} usual="10" choices={['50', '200'].map((n) => [n, n])} />
            <ChoiceFilter name="min" label={t('disk.min')} choices={['100M', '1G', '10G', '100G'].map((s) => [s, s + 'B'])} />
            <NumberFilter name="share" label={t('disk.above')} />
          </div>
        </div>
        {data?.broker_list.map((b) => (
          <OneDisk key={b.broker_name} broker={b} limit={limit} />
        ))}
      </section>
    </>
  )
}

function OneDisk({ broker: b, limit }: { broker: BrokerDisk; limit: number }) {
  const share = shareOf(b)
  return (
    <details open>
      <summary>
        {t('broker.title', { id: b.broker_name })} <Fuel percent={share} bad={share > limit} />{' '}
        <span className={share > limit ? 'bad' : 'soft'}>
          {t('disk.use', { share: percent(share), use: bytes(b.data_disk_use_bytes), size: bytes(b.data_disk_size_bytes) })}
        </span>
      </summary>
      {b.topic_list.length === 0 ? (
        <p className="empty">{t('disk.none')}</p>
      ) : (
        <table aria-label={t('disk.of', { broker: b.broker_name })}>
          <thead>
            <tr>
              <th scope="col">{t('col.topic')}</th>
              <th scope="col" className="n">
                {t('col.partition')}
              </th>
              <th scope="col" className="n">
                {t('col.size')}
              </th>
              <th scope="col" className="n wide">
                {t('disk.share')}
              </th>
            </tr>
          </thead>
          <tbody>
            {b.topic_list.map((x) => (
              <tr key={`${x.topic_name} ${x.topic_partition}`}>
                <th scope="row">
                  <Link href={`/topic/${x.topic_name}/settings`}>{x.topic_name}</Link>
                </th>
                <td className="n">{x.topic_partition}</td>
                <td className="n">{bytes(x.size_bytes)}</td>
                <td className="n wide">{percent(x.percentage)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </details>
  )
}
