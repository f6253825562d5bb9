// The clusters of a manager.
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { ChoiceFilter, TextFilter } from '../filter.tsx'
import { bytes, count } from '../format.ts'
import { instances, restartInstances } from '../instances.ts'
import { Table } from '../table.tsx'
import { known, t } from '../text/index.ts'
import type { Instance } from '../types.ts'
import { Act, Fuel, Go, Head, Trouble, useChange, useTitle } from '../ui.tsx'
import { useAddress } from '../url.ts'

export function Instances() {
  useTitle(t('nav.instances'))
  const { data } = useQuery({
    queryKey: ['instances'],
    queryFn: ({ signal }) => instances({ limit: 1000, offset: 0 }, {}, signal).then((page) => page.rows),
    refetchInterval: 10000,
  })
  const wrong = data?.filter(failed).length ?? 0
  return (
    <>
      <Head
        title={
          !data
            ? t('nav.instances')
            : wrong
              ? t('instances.wrong', { n: wrong, all: data.length })
              : t('instances.well', { n: data.length })
        }
        bad={wrong > 0}
        side={
          <Go href="/new" may="dms:instance:create">
            {t('instances.new')}
          </Go>
        }
      />
      <List />
    </>
  )
}

const states = ['RUNNING', 'ERROR', 'CREATING', 'CREATEFAILED', 'RESTARTING', 'EXTENDING', 'EXTENDEDFAILED', 'DELETING'] as const

function List() {
  const { params } = useAddress()
  const filter = { status: params.get('status') ?? '', tag: params.get('tag') ?? '' }
  const [chosen, setChosen] = useState<Instance[]>([])
  const choice = (x: Instance) => {
    const others = chosen.filter((c) => c.instance_id !== x.instance_id)
    return (
      <input
        type="checkbox"
        aria-label={x.name}
        checked={others.length < chosen.length}
        onChange={(e) => setChosen(e.target.checked ? [...others, x] : others)}
      />
    )
  }
  return (
    <section aria-label={t('nav.instances')}>
      <Table<Instance>
        name="instances"
        label={t('nav.instances')}
        search={t('instances.search')}
        depends={filter}
        every={3000}
        load={(view, signal) => instances(view, filter, signal)}
        id={(x) => x.instance_id}
        empty={t(filter.status || filter.tag ? 'table.nomatch' : 'instances.none')}
        filters={
          <>
            <ChoiceFilter name="status" label={t('col.state')} choices={states.map((s) => [s, t(`status.${s}`)])} />
            <TextFilter name="tag" label={t('instances.tag')} placeholder="team=shop" />
          </>
        }
        columns={[
          // No link within the page: the one that opens is about another cluster.
          { title: t('col.name'), sort: 'name', cell: (x) => <a href={pageOf(x)}>{x.name}</a> },
          { title: t('col.state'), sort: 'status', cell: (x) => <State instance={x} /> },
          { title: t('nav.brokers'), n: true, sort: 'broker_num', cell: (x) => count(x.broker_num ?? 0) },
          { title: t('instance.flavor'), wide: true, sort: 'specification', cell: (x) => flavorName(x.specification ?? '') },
          { title: t('col.disk'), wide: true, sort: 'used_storage_bytes', first: 'large', cell: (x) => <Used instance={x} /> },
          { title: t('nav.tags'), wide: true, cell: (x) => x.tags?.map((tag) => `${tag.key}=${tag.value}`).join(', ') },
          { title: t('instance.restart'), n: true, cell: choice },
        ]}
      />
      <Restart chosen={chosen} setChosen={setChosen} />
    </section>
  )
}

/** Restarts the chosen clusters. It names them, because a filter may hide some; those that are refused stay chosen. */
function Restart({ chosen, setChosen }: { chosen: Instance[]; setChosen: (rest: Instance[]) => void }) {
  const refusal = (x: Instance, answer?: Awaited<ReturnType<typeof restartInstances>>) =>
    answer?.results.find((r) => r.instance === x.instance_id)?.error_msg
  const restart = useChange(restartInstances, (answer) => setChosen(chosen.filter((x) => refusal(x, answer))))
  if (chosen.length === 0) return null
  return (
    <>
      <Trouble error={restart.error} />
      {chosen.map((x) => (
        <Trouble key={x.instance_id} error={refusal(x, restart.data) && `${x.name}: ${refusal(x, restart.data)}`} />
      ))}
      <div className="row">
        <Act may="dms:instance:modifyStatus" busy={restart.isPending} onClick={() => restart.mutate(chosen.map((x) => x.instance_id))}>
          {t('instances.restart', { n: chosen.length })}
        </Act>
        <span>{chosen.map((x) => x.name).join(', ')}</span>
        <small>{t('instance.restart.help')}</small>
      </div>
    </>
  )
}

/** The first page of a cluster: what is to be done with one that does not run is on its own page. */
const pageOf = (x: Instance) => `/instances/${x.instance_id}/` + (x.status === 'RUNNING' ? '' : 'instance')

const failed = (x: Instance) => ['ERROR', 'CREATEFAILED', 'EXTENDEDFAILED'].includes(x.status)

export const bootstrapOf = (x: Instance) => x.listeners?.find((l) => l.bootstrap_servers?.length)?.bootstrap_servers?.join(',') ?? '–'

/** The name of a flavor for people. */
export const flavorName = (id: string) => (id === 'custom' ? t('instance.custom') : id)

export function State({ instance: x }: { instance: Instance }) {
  const key = 'status.' + x.status
  return (
    <>
      <span className={failed(x) ? 'bad' : undefined}>{known(key) ? t(key) : x.status}</span>
      {x.status_reason && (
        <>
          {' '}
          <small>{x.status_reason}</small>
        </>
      )}
    </>
  )
}

function Used({ instance: x }: { instance: Instance }) {
  const used = Number(x.used_storage_bytes ?? 0)
  const all = (x.storage_space ?? 0) * 2 ** 30
  return (
    <>
      {all > 0 && <Fuel percent={(100 * used) / all} bad={used > 0.8 * all} />} {bytes(used)}
    </>
  )
}
