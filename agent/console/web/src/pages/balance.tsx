// Moves partitions between brokers: which topics, to which brokers, what would move, and then the move itself.
import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { useLocation } from 'wouter'
import { reassign, topics, type Moves } from '../api.ts'
import { ChoiceFilter, TextFilter } from '../filter.tsx'
import { bytes, count, duration } from '../format.ts'
import { useMe } from '../me.ts'
import { t } from '../text/index.ts'
import type { Broker } from '../types.ts'
import { Act, Head, Trouble, useChange, useTitle } from '../ui.tsx'
import { useAddress } from '../url.ts'
import { useCluster } from './overview.tsx'

const part = 1000 // the largest part of a list that the server gives

/** The names of all topics. */
async function everyTopic(signal?: AbortSignal): Promise<string[]> {
  const names: string[] = []
  for (;;) {
    const page = await topics({ limit: part, offset: names.length, sort: 'name' }, false, signal)
    names.push(...page.rows.map((x) => x.name))
    if (page.rows.length < part) return names
  }
}

/** Reads names between commas, spaces or lines. */
export const namesIn = (text: string): string[] => [...new Set(text.split(/[\s,;]+/).filter(Boolean))]

export function Balance() {
  useTitle(t('nav.balance'))
  const [, go] = useLocation()
  const { params } = useAddress()
  const brokers = useCluster().data?.brokers ?? []
  const chosen = namesIn(params.get('topics') ?? '')
  const left = new Set(namesIn(params.get('without') ?? '')) // brokers that get nothing
  const limit = Number(params.get('limit')) || -1
  const targets = brokers.filter((b) => b.is_health && !left.has(b.broker_id)).map((b) => Number(b.broker_id))
  const spread = { brokers: targets, throttle: limit, replication_factor: Number(params.get('replicas')) || undefined }
  const forbidden = useMe().forbids('dms:partition:reassign') // the dry run needs it, too
  const plan = useQuery({
    queryKey: ['balance', chosen, spread],
    queryFn: async ({ signal }) => {
      const names = chosen.length ? chosen : await everyTopic(signal)
      return { names, ...(names.length ? await reassign(names, spread, true) : { bytes: 0, moves: [] }) }
    },
    enabled: targets.length > 0 && !forbidden,
    placeholderData: keepPreviousData,
    retry: false,
  })
  const start = useChange(
    () => reassign(plan.data!.names, spread, false),
    () => go('/tasks'),
  )
  const nothing = !plan.data || plan.data.moves.length === 0
  return (
    <>
      <Head title={t('nav.balance')}>
        <p className="soft">{t('balance.means')}</p>
      </Head>
      <section className="fields" aria-label={t('balance.what')}>
        <Wish />
        <Targets brokers={brokers} left={left} />
      </section>
      <Trouble error={plan.error ?? start.error} />
      {plan.data && !plan.error && <Review plan={plan.data} />}
      <div className="row">
        <Act
          may="dms:partition:reassign"
          kind="go"
          busy={start.isPending || plan.isPlaceholderData}
          why={nothing ? t('balance.nothing') : undefined}
          onClick={() => start.mutate(undefined)}
        >
          {t('balance.go', { n: plan.data?.moves.length ?? 0 })}
        </Act>
      </div>
    </>
  )
}

function Targets({ brokers, left }: { brokers: Broker[]; left: Set<string> }) {
  const { set } = useAddress()
  return (
    <fieldset className="row">
      <legend>{t('balance.brokers')}</legend>
      {brokers.map((b) => (
        <label key={b.broker_id} className="check">
          <input
            type="checkbox"
            disabled={!b.is_health}
            checked={b.is_health && !left.has(b.broker_id)}
            onChange={(e) =>
              set(
                { without: (e.target.checked ? [...left].filter((x) => x !== b.broker_id) : [...left, b.broker_id]).join(',') },
                { replace: true },
              )
            }
          />
          {t('broker', { id: b.broker_id })}
        </label>
      ))}
    </fieldset>
  )
}

const Wish = () => (
  <div className="filters">
    <TextFilter name="topics" label={t('balance.topics')} grow />
    <ChoiceFilter name="replicas" label={t('col.replicas')} usual={t('balance.same')} choices={['1', '2', '3'].map((n) => [n, n])} />
    <ChoiceFilter
      name="limit"
      label={t('balance.limit')}
      usual={t('balance.nolimit')}
      choices={['10', '20', '50', '100', '200', '500'].map((n) => [n, n + ' MB/s'])}
    />
  </div>
)

const shown = 200

function Review({ plan }: { plan: Moves }) {
  if (plan.moves.length === 0) return <p className="empty">{t('balance.even')}</p>
  return (
    <section aria-labelledby="moves">
      <h2 id="moves">{t('balance.moves', { n: plan.moves.length, size: bytes(plan.bytes) })}</h2>
      <p>{plan.reassignment_time === undefined ? t('balance.unknown') : t('balance.time', { time: duration(plan.reassignment_time) })}</p>
      <div className="scroll plan" tabIndex={0} role="region" aria-label={t('changes')}>
        <table aria-labelledby="moves">
          <thead>
            <tr>
              <th scope="col">{t('col.topic')}</th>
              <th scope="col" className="n">
                {t('col.partition')}
              </th>
              <th scope="col">{t('balance.from')}</th>
              <th scope="col">{t('balance.to')}</th>
              <th scope="col" className="n wide">
                {t('balance.copied')}
              </th>
            </tr>
          </thead>
          <tbody>
            {plan.moves.slice(0, shown).map((m) => (
              <tr key={`${m.topic} ${m.partition}`}>
                <th scope="row">{m.topic}</th>
                <td className="n">{m.partition}</td>
                <td>{m.from.join(', ')}</td>
                <td>{m.to.join(', ')}</td>
                <td className="n wide">{bytes(m.bytes)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {plan.moves.length > shown && <p className="soft">{t('balance.more', { n: count(plan.moves.length - shown) })}</p>}
    </section>
  )
}
