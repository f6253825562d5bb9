// One cluster of a manager: what it is, and how it is changed, restarted and deleted.
import { useQuery } from '@tanstack/react-query'
import { useState, type FormEvent } from 'react'
import { instance } from '../api.ts'
import { bytes, count, when } from '../format.ts'
import { deleteInstance, describeInstance, extendInstance, products, restartInstance, type NewInstance } from '../instances.ts'
import { instanceId } from '../place.ts'
import { t } from '../text/index.ts'
import type { Instance } from '../types.ts'
import { Act, Confirm, Field, Head, SaveChanges, Trouble, useChange, useTitle } from '../ui.tsx'
import { bootstrapOf, flavorName, State } from './instances.tsx'
import { Flavor, Storage, WhenFull } from './newinstance.tsx'
import { useCluster } from './overview.tsx'

export function InstancePage() {
  useTitle(t('nav.instance'))
  const { data, error } = useQuery({ queryKey: ['instance', 'now'], queryFn: ({ signal }) => instance(signal), refetchInterval: 3000 })
  const [ending, setEnding] = useState(false)
  return (
    <>
      <Head
        title={data?.name ?? t('nav.instance')}
        side={
          <Act may="dms:instance:delete" kind="danger" onClick={() => setEnding(true)}>
            {t('instance.delete')}
          </Act>
        }
      >
        <p>{data && <State instance={data} />}</p>
      </Head>
      <Trouble error={error} />
      {data && <Facts instance={data} />}
      {data && <Describe key={data.name + data.description + data.retention_policy} instance={data} />}
      {data && <Extend key={`${data.broker_num} ${data.storage_space} ${data.specification}`} instance={data} />}
      <Restart />
      {ending && data && (
        <Confirm
          title={t('instance.delete.title', { name: data.name })}
          name={data.name}
          what="confirm.instance"
          act={t('delete')}
          may="dms:instance:delete"
          change={() => deleteInstance(instanceId)}
          onClose={() => setEnding(false)}
          onDone={() => window.location.assign('/')}
        >
          <p>{t('instance.delete.lost', { size: bytes(data.used_storage_bytes ?? 0) })}</p>
        </Confirm>
      )}
    </>
  )
}

function Facts({ instance: i }: { instance: Instance }) {
  return (
    <section aria-label={t('nav.instance')}>
      <dl className="list">
        <dt>{t('instance.bootstrap')}</dt>
        <dd>
          <code>{bootstrapOf(i)}</code>
        </dd>
        <dt>{t('col.id')}</dt>
        <dd>{i.instance_id}</dd>
        <dt>{t('instance.zones')}</dt>
        <dd>{i.available_zones?.join(', ') || '–'}</dd>
        <dt>{t('instance.security')}</dt>
        <dd>{t(i.ssl_enable ? 'on' : 'off')}</dd>
        <dt>{t('instance.encrypt')}</dt>
        <dd>{t(i.disk_encrypted ? 'on' : 'off')}</dd>
        <dt>{t('instance.created')}</dt>
        <dd>{i.created_at && when(new Date(Number(i.created_at)).toISOString())}</dd>
      </dl>
    </section>
  )
}

function Describe({ instance: i }: { instance: Instance }) {
  const was = { name: i.name, description: i.description ?? '', retention_policy: i.retention_policy ?? 'produce_reject' }
  const [now, setNow] = useState(was)
  const change = useChange(describeInstance)
  const rows = [
    { name: t('field.name'), before: was.name, after: now.name },
    { name: t('instance.description'), before: was.description || '–', after: now.description || '–' },
    { name: t('instance.full'), before: t(`instance.${was.retention_policy}`), after: t(`instance.${now.retention_policy}`) },
  ].filter((r) => r.before !== r.after)
  const submit = (e: FormEvent) => {
    e.preventDefault()
    change.mutate({
      ...(now.name !== was.name && { name: now.name }),
      ...(now.description !== was.description && { description: now.description }),
      ...(now.retention_policy !== was.retention_policy && { retention_policy: now.retention_policy }),
    })
  }
  return (
    <section aria-labelledby="describe">
      <h2 id="describe">{t('instance.describe')}</h2>
      <form className="fields" onSubmit={submit}>
        <Field label={t('field.name')} help={t('instance.name.help')} wrong={t('instance.name.help')}>
          {(a) => (
            <input
              {...a}
              required
              pattern="[A-Za-z][A-Za-z0-9_\-]{3,63}"
              value={now.name}
              onChange={(e) => setNow({ ...now, name: e.target.value })}
              spellCheck={false}
            />
          )}
        </Field>
        <Field label={t('instance.description')}>
          {(a) => (
            <input {...a} maxLength={1024} value={now.description} onChange={(e) => setNow({ ...now, description: e.target.value })} />
          )}
        </Field>
        <WhenFull
          value={now.retention_policy as NewInstance['retention_policy']}
          set={(retention_policy) => setNow({ ...now, retention_policy })}
        />
        <SaveChanges rows={rows} may="dms:instance:modify" error={change.error} busy={change.isPending} onCancel={() => setNow(was)} />
      </form>
    </section>
  )
}

function Extend({ instance: i }: { instance: Instance }) {
  const offered = useQuery({ queryKey: ['products'], queryFn: ({ signal }) => products(signal), staleTime: Infinity }).data?.products ?? []
  const was = { brokers: i.broker_num ?? 1, storage: i.storage_space || undefined, flavor: i.specification ?? 'custom' }
  const [now, setNow] = useState(was)
  const change = useChange(extendInstance)
  const size = (gb: number | undefined) => (gb ? `${count(gb)} GB` : t('instance.volume'))
  const rows = [
    { name: t('nav.brokers'), before: String(was.brokers), after: String(now.brokers || was.brokers) },
    { name: t('instance.storage'), before: size(was.storage), after: size(now.storage) },
    { name: t('instance.flavor'), before: flavorName(was.flavor), after: flavorName(now.flavor) },
  ].filter((r) => r.before !== r.after)
  const submit = (e: FormEvent) => {
    e.preventDefault()
    change.mutate({
      ...(now.brokers !== was.brokers && { new_broker_num: now.brokers }),
      ...(now.storage && now.storage !== was.storage && { new_storage_space: now.storage }),
      ...(now.flavor !== was.flavor && { new_product_id: now.flavor }),
    })
  }
  const flavor = offered.find((p) => p.product_id === now.flavor)
  const max = Number(flavor?.properties.max_broker || 50)
  return (
    <section aria-labelledby="extend">
      <h2 id="extend">{t('instance.extend')}</h2>
      <p className="soft">{t('instance.extend.help')}</p>
      <form className="fields" onSubmit={submit}>
        <Field label={t('nav.brokers')} wrong={t('instance.range', { min: was.brokers, max })}>
          {(a) => (
            <input
              {...a}
              type="number"
              required
              min={was.brokers}
              max={max}
              value={Number.isNaN(now.brokers) ? '' : now.brokers}
              onChange={(e) => setNow({ ...now, brokers: e.target.valueAsNumber })}
            />
          )}
        </Field>
        <Storage flavor={flavor} value={now.storage} set={(storage) => setNow({ ...now, storage })} have={was.storage} />
        <Flavor products={offered} value={now.flavor} set={(id) => setNow({ ...now, flavor: id })} />
        <SaveChanges rows={rows} may="dms:instance:scale" error={change.error} busy={change.isPending} onCancel={() => setNow(was)} />
      </form>
    </section>
  )
}

/** Restarts all brokers or some, one after the other. */
function Restart() {
  const brokers = useCluster().data?.brokers ?? []
  const [chosen, setChosen] = useState<string[]>([])
  const [offline, setOffline] = useState(false)
  const restart = useChange(restartInstance, () => setChosen([]))
  const risky = brokers.filter((b) => !b.safe_to_stop && (chosen.length === 0 || chosen.includes(b.broker_id)))
  return (
    <section aria-labelledby="restart">
      <h2 id="restart">{t('instance.restart')}</h2>
      <p className="soft">{t('instance.restart.help')}</p>
      <fieldset className="row">
        <legend className="hidden">{t('nav.brokers')}</legend>
        {brokers.map((b) => (
          <label key={b.broker_id} className="row">
            <input
              type="checkbox"
              checked={chosen.includes(b.broker_id)}
              onChange={(e) => setChosen(e.target.checked ? [...chosen, b.broker_id] : chosen.filter((id) => id !== b.broker_id))}
            />
            {t('broker', { id: b.broker_id })}
          </label>
        ))}
      </fieldset>
      {risky.length > 0 && (
        <label className="row">
          <input type="checkbox" checked={offline} onChange={(e) => setOffline(e.target.checked)} />
          {t('instance.restart.offline')}
        </label>
      )}
      <Trouble error={restart.error} />
      <div className="row">
        <Act
          may="dms:instance:modifyStatus"
          busy={restart.isPending}
          onClick={() => restart.mutate({ ...(chosen.length > 0 && { brokers: chosen.map(Number) }), accept_offline: offline })}
        >
          {chosen.length > 0 ? t('instance.restart.some', { n: chosen.length }) : t('instance.restart.all')}
        </Act>
      </div>
    </section>
  )
}
