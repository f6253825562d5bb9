// Makes a cluster.
import { useQuery } from '@tanstack/react-query'
import { useState, type FormEvent } from 'react'
import { Link, useLocation } from 'wouter'
import { createInstance, products, type NewInstance } from '../instances.ts'
import { t } from '../text/index.ts'
import type { Product } from '../types.ts'
import { Act, Copy, Field, Head, Trouble, useChange, useTitle } from '../ui.tsx'
import { flavorName } from './instances.tsx'

/** The command that does the same. */
export function instanceCommand(w: NewInstance): string {
  const words = [`belfry instance create ${w.name || 'NAME'}`, `--brokers ${w.broker_num}`]
  if (w.product_id !== 'custom') words.push(`--flavor ${w.product_id}`)
  if (w.storage_space) words.push(`--storage ${w.storage_space}GB`)
  if (w.engine_version !== 'newest') words.push(`--kafka-version ${w.engine_version}`)
  if (w.available_zones?.length) words.push(`--zones ${w.available_zones.join(',')}`)
  if (w.ssl_enable) words.push('--secure')
  if (w.disk_encrypted_enable) words.push('--encrypt')
  if (w.enable_auto_topic) words.push('--auto-create-topics')
  if (w.retention_policy === 'time_base') words.push('--when-full time_base')
  return words.join(' \\\n  ')
}

const usual: NewInstance = {
  name: '',
  description: '',
  product_id: 'custom',
  engine_version: 'newest',
  broker_num: 3,
  ssl_enable: true,
  disk_encrypted_enable: false,
  enable_auto_topic: false,
  retention_policy: 'produce_reject',
}

const least = (text: string | undefined, otherwise: number) => (text ? Number(text) : otherwise)

export function NewInstancePage() {
  useTitle(t('instances.new'))
  const [, go] = useLocation()
  const offered = useQuery({ queryKey: ['products'], queryFn: ({ signal }) => products(signal), staleTime: Infinity }).data
  const [w, setWish] = useState(usual)
  const [zones, setZones] = useState('')
  const set = (part: Partial<NewInstance>) => setWish({ ...w, ...part })
  const create = useChange(createInstance, () => go('/'))
  const flavor = offered?.products.find((p) => p.product_id === w.product_id)
  const wish = { ...w, ...(zones.trim() && { available_zones: zones.split(',').map((z) => z.trim()) }) }
  const submit = (e: FormEvent) => {
    e.preventDefault()
    create.mutate(wish)
  }
  const check = (name: 'ssl_enable' | 'disk_encrypted_enable' | 'enable_auto_topic') => ({
    type: 'checkbox',
    checked: w[name],
    onChange: (e: { target: HTMLInputElement }) => set({ [name]: e.target.checked }),
  })
  const [min, max] = [least(flavor?.properties.min_broker, 1), least(flavor?.properties.max_broker, 50)]
  return (
    <>
      <Head title={t('instances.new')} up={['/', 'nav.instances']} />
      <form className="pair" onSubmit={submit}>
        <div className="fields">
          <Field label={t('field.name')} help={t('instance.name.help')} wrong={t('instance.name.help')}>
            {(a) => (
              <input
                {...a}
                required
                pattern="[A-Za-z][A-Za-z0-9_\-]{3,63}"
                value={w.name}
                onChange={(e) => set({ name: e.target.value })}
                autoComplete="off"
                spellCheck={false}
                autoFocus
              />
            )}
          </Field>
          <Flavor products={offered?.products ?? []} value={w.product_id} set={(product_id) => set({ product_id })} />
          <Field label={t('nav.brokers')} help={t('instance.brokers.help')} wrong={t('instance.range', { min, max })}>
            {(a) => (
              <input
                {...a}
                type="number"
                required
                min={min}
                max={max}
                value={Number.isNaN(w.broker_num) ? '' : w.broker_num}
                onChange={(e) => set({ broker_num: e.target.valueAsNumber })}
              />
            )}
          </Field>
          <Storage flavor={flavor} value={w.storage_space} set={(storage_space) => set({ storage_space })} />
          <Field label={t('instance.security')} help={t('instance.security.help')}>
            {(a) => <input {...a} {...check('ssl_enable')} />}
          </Field>
          <details>
            <summary>{t('instance.more')}</summary>
            <div className="fields">
              <Field label={t('instance.description')}>
                {(a) => <input {...a} maxLength={1024} value={w.description} onChange={(e) => set({ description: e.target.value })} />}
              </Field>
              <Field label={t('instance.version')} help={t('instance.version.help')}>
                {(a) => (
                  <select {...a} value={w.engine_version} onChange={(e) => set({ engine_version: e.target.value })}>
                    {offered?.versions.map((v) => (
                      <option key={v} value={v}>
                        {v === 'newest' ? t('instance.newest') : v}
                      </option>
                    ))}
                  </select>
                )}
              </Field>
              <Field label={t('instance.zones')} help={t('instance.zones.help')}>
                {(a) => <input {...a} value={zones} onChange={(e) => setZones(e.target.value)} spellCheck={false} />}
              </Field>
              <WhenFull value={w.retention_policy} set={(retention_policy) => set({ retention_policy })} />
              <Field label={t('instance.auto')} help={t('instance.auto.help')}>
                {(a) => <input {...a} {...check('enable_auto_topic')} />}
              </Field>
              <Field label={t('instance.encrypt')} help={t('instance.encrypt.help')}>
                {(a) => <input {...a} {...check('disk_encrypted_enable')} />}
              </Field>
            </div>
          </details>
          <Trouble error={create.error} />
          <div className="row">
            <Act may="dms:instance:create" kind="go" submit busy={create.isPending}>
              {t('instances.create')}
            </Act>
            <Link className="button" href="/">
              {t('cancel')}
            </Link>
          </div>
        </div>
        <div>
          {flavor && <Limits flavor={flavor} brokers={w.broker_num} />}
          <h2 id="command">{t('command')}</h2>
          <pre tabIndex={0} aria-labelledby="command">
            {instanceCommand(wish)}
          </pre>
          <p>
            <Copy text={instanceCommand(wish)} />
          </p>
        </div>
      </form>
    </>
  )
}

export function Flavor({ products, value, set }: { products: Product[]; value: string; set: (id: string) => void }) {
  return (
    <Field label={t('instance.flavor')} help={t('instance.flavor.help')}>
      {(a) => (
        <select {...a} value={value} onChange={(e) => set(e.target.value)}>
          {products.map((p) => (
            <option key={p.product_id} value={p.product_id}>
              {flavorName(p.product_id)}
            </option>
          ))}
        </select>
      )}
    </Field>
  )
}

interface StorageProps {
  flavor: Product | undefined
  value: number | undefined
  set: (gb: number | undefined) => void
  have?: number | undefined // it can only grow
}

export function Storage({ flavor, value, set, have }: StorageProps) {
  const min = Math.max(have ?? 1, least(flavor?.properties.min_storage, 1))
  const max = least(flavor?.properties.max_storage, 1e9)
  return (
    <Field label={t('instance.storage')} help={t('instance.storage.help')} wrong={t('instance.range', { min, max })}>
      {(a) => (
        <input
          {...a}
          type="number"
          min={min}
          max={max}
          value={value ?? ''}
          onChange={(e) => set(Number.isNaN(e.target.valueAsNumber) ? undefined : e.target.valueAsNumber)}
        />
      )}
    </Field>
  )
}

type Policy = NewInstance['retention_policy']

export function WhenFull({ value, set }: { value: Policy; set: (policy: Policy) => void }) {
  return (
    <Field label={t('instance.full')} help={t('instance.full.help')}>
      {(a) => (
        <select {...a} value={value} onChange={(e) => set(e.target.value as Policy)}>
          <option value="produce_reject">{t('instance.produce_reject')}</option>
          <option value="time_base">{t('instance.time_base')}</option>
        </select>
      )}
    </Field>
  )
}

/** What the flavor allows a cluster of so many brokers. */
function Limits({ flavor: { properties: p }, brokers }: { flavor: Product; brokers: number }) {
  if (!p.max_partition_per_broker) return <p className="soft">{t('instance.unlimited')}</p>
  return (
    <>
      <h2 id="limits">{t('instance.limits')}</h2>
      <dl className="list" aria-labelledby="limits">
        <dt>{t('field.partitions')}</dt>
        <dd>{t('instance.partitions', { n: Number(p.max_partition_per_broker) * (brokers || 0) })}</dd>
        <dt>{t('instance.traffic')}</dt>
        <dd>{t('instance.traffic.each', { n: Number(p.max_bandwidth_per_broker) })}</dd>
      </dl>
    </>
  )
}
