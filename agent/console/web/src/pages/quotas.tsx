// Limits on what clients write and read a second.
import { useState, type FormEvent } from 'react'
import { changeQuota, createQuota, deleteQuota, quotas, type QuotaKind } from '../api.ts'
import { Table } from '../table.tsx'
import { t } from '../text/index.ts'
import type { Quota } from '../types.ts'
import { Act, Dialog, Head, Tabs, Trouble, useChange, useTitle } from '../ui.tsx'
import { useAddress } from '../url.ts'
import { Usage } from './usage.tsx'

const million = 1048576 // the API counts bytes, people MB a second

/** Says for whom a limit holds. */
export function whoOf(q: Quota): string {
  if (q.topic) return q.topic
  const user = q['user-default'] ? t('quota.anyuser') : q.user && t('quota.user', { name: q.user })
  const client = q['client-default'] ? t('quota.anyclient') : q.client && t('quota.client', { name: q.client })
  return [user, client].filter(Boolean).join(', ')
}

const rate = (n: number | undefined) => (n ? t('quota.rate', { n: String(Math.round((n / million) * 100) / 100) }) : t('quota.free'))

export function Quotas() {
  useTitle(t('nav.quotas'))
  const { params } = useAddress()
  const kind: QuotaKind = params.get('of') === 'topic' ? 'topic' : 'user-client'
  const [open, setOpen] = useState<{ old?: Quota }>()
  const drop = useChange((q: Quota) => deleteQuota(kind, q))
  return (
    <>
      <Head
        title={t('nav.quotas')}
        side={
          <div className="row">
            <Act may="dms:quota:create" kind="go" onClick={() => setOpen({})}>
              {t('quota.new')}
            </Act>
          </div>
        }
      >
        <p className="soft">{t('quota.means')}</p>
      </Head>
      <Tabs
        label={t('nav.quotas')}
        tabs={[
          { href: '/quotas', text: t('quota.clients'), current: kind !== 'topic' },
          { href: '/quotas?of=topic', text: t('nav.topics'), current: kind === 'topic' },
        ]}
      />
      <section aria-label={t('nav.quotas')}>
        <Trouble error={drop.error} />
        <Table<Quota>
          name="quotas"
          label={t('nav.quotas')}
          depends={kind}
          search={t('search.name')}
          load={(view, signal) => quotas(kind, view, signal)}
          id={(q) => JSON.stringify([q.topic, q.user, q['user-default'], q.client, q['client-default']])}
          empty={t('quota.none')}
          columns={[
            { title: t('quota.who'), sort: kind === 'topic' ? 'topic' : 'user', cell: whoOf },
            { title: t('quota.produce'), n: true, cell: (q) => rate(q['producer-byte-rate']) },
            { title: t('quota.consume'), n: true, cell: (q) => rate(q['consumer-byte-rate']) },
            {
              title: t('col.change'),
              n: true,
              cell: (q) => (
                <span className="row end">
                  <Act may="dms:quota:modify" kind="quiet" onClick={() => setOpen({ old: q })}>
                    {t('change.ask')}
                  </Act>
                  <Act may="dms:quota:delete" kind="quiet" busy={drop.isPending} onClick={() => drop.mutate(q)}>
                    {t('remove')}
                  </Act>
                </span>
              ),
            },
          ]}
        />
      </section>
      <Usage key={kind} kind={kind} />
      {open && <Form kind={kind} old={open.old} onClose={() => setOpen(undefined)} />}
    </>
  )
}

/** Makes a quota of a form. An asterisk stands for all users, or all clients, without a limit of their own. */
export function quotaOf(kind: QuotaKind, text: (name: string) => string, old: Quota | undefined): Quota {
  const rates: Quota = {}
  for (const name of ['producer-byte-rate', 'consumer-byte-rate'] as const) {
    const n = Number(text(name).replace(',', '.'))
    if (n > 0) rates[name] = Math.round(n * million)
  }
  if (old) return { ...old, 'producer-byte-rate': undefined, 'consumer-byte-rate': undefined, ...rates } as Quota
  if (kind === 'topic') return { topic: text('topic').trim(), ...rates }
  const [user, client] = [text('user').trim(), text('client').trim()]
  return {
    ...(user === '*' ? { 'user-default': true } : user && { user }),
    ...(client === '*' ? { 'client-default': true } : client && { client }),
    ...rates,
  }
}

function Form({ kind, old, onClose }: { kind: QuotaKind; old: Quota | undefined; onClose: () => void }) {
  const [wrong, setWrong] = useState('')
  const save = useChange((q: Quota) => (old ? changeQuota(kind, q) : createQuota(kind, q)), onClose)
  const submit = (e: FormEvent<HTMLFormElement>) => {
    e.preventDefault()
    const form = new FormData(e.currentTarget)
    const q = quotaOf(kind, (name) => String(form.get(name) ?? ''), old)
    if (!q['producer-byte-rate'] && !q['consumer-byte-rate']) return setWrong(t('quota.onelimit'))
    if (!whoOf(q)) return setWrong(t('quota.nobody'))
    setWrong('')
    save.mutate(q)
  }
  const field = (name: string, label: string, value = '') => (
    <label className="ask">
      {label}
      <input name={name} defaultValue={value} autoComplete="off" spellCheck={false} />
    </label>
  )
  const mb = (n: number | undefined) => (n ? String(n / million) : '')
  return (
    <Dialog title={old ? whoOf(old) : t('quota.new')} onClose={onClose}>
      <form onSubmit={submit}>
        {!old && kind === 'topic' && field('topic', t('col.topic'))}
        {!old && kind !== 'topic' && (
          <>
            {field('user', t('col.user'))}
            {field('client', t('quota.clientid'))}
            <small>{t('quota.star')}</small>
          </>
        )}
        {field('producer-byte-rate', t('quota.produce.mb'), mb(old?.['producer-byte-rate']))}
        {field('consumer-byte-rate', t('quota.consume.mb'), mb(old?.['consumer-byte-rate']))}
        <small>{t('quota.delay')}</small>
        {wrong && (
          <p className="bad" role="alert">
            {wrong}
          </p>
        )}
        <Trouble error={save.error} />
        <div className="row">
          <Act may={old ? 'dms:quota:modify' : 'dms:quota:create'} kind="go" submit busy={save.isPending}>
            {t('save')}
          </Act>
          <button type="button" onClick={onClose}>
            {t('cancel')}
          </button>
        </div>
      </form>
    </Dialog>
  )
}
