// Where a broker listens, which can change while it runs: for clients from other networks, for example.
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { changeListeners, listeners } from '../api.ts'
import { t } from '../text/index.ts'
import type { Listener } from '../types.ts'
import { Field, SaveChanges, Trouble, useChange } from '../ui.tsx'

const protocols = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL']

const told = (l: Listener | undefined) =>
  l ? `${l.protocol} ${l.address}` + (l.advertised_address ? ` (${l.advertised_address})` : '') : '–'

/** What differs, one row for each listener. */
export function listenerChanges(was: Listener[], now: Listener[]) {
  const names = [...new Set([...was, ...now].map((l) => l.name))]
  const of = (all: Listener[], name: string) => told(all.find((l) => l.name === name))
  return names.map((name) => ({ name, before: of(was, name), after: of(now, name) })).filter((r) => r.before !== r.after)
}

export function Listeners({ broker }: { broker: string }) {
  const { data, error } = useQuery({ queryKey: ['listeners', broker], queryFn: ({ signal }) => listeners(broker, signal), retry: false })
  return (
    <section aria-labelledby="listeners">
      <h2 id="listeners">{t('listeners')}</h2>
      <p className="soft">{t('listeners.means')}</p>
      <Trouble error={error} />
      {data && <Form key={JSON.stringify(data)} broker={broker} was={data.listeners} wasAuth={data.client_auth ?? 'none'} />}
    </section>
  )
}

function Form({ broker, was, wasAuth }: { broker: string; was: Listener[]; wasAuth: string }) {
  const [now, setNow] = useState(was)
  const [auth, setAuth] = useState(wasAuth)
  const change = useChange((all: Listener[]) => changeListeners(broker, { listeners: all, ...(auth !== wasAuth && { client_auth: auth }) }))
  const rows = listenerChanges(was, now)
  if (auth !== wasAuth) rows.push({ name: t('listeners.mutual'), before: wasAuth, after: auth })
  return (
    <form
      className="editable"
      onSubmit={(e) => {
        e.preventDefault()
        change.mutate(now)
      }}
    >
      <Rows now={now} setNow={setNow} />
      <button type="button" onClick={() => setNow([...now, { name: 'PUBLIC', protocol: was[0]?.protocol ?? 'SASL_SSL', address: '' }])}>
        {t('listeners.add')}
      </button>
      {now.some((l) => l.protocol === 'SSL') && (
        <Field label={t('listeners.mutual')} help={t('listeners.mutual.help')}>
          {(a) => (
            <select {...a} value={auth} onChange={(e) => setAuth(e.target.value)}>
              {['none', 'requested', 'required'].map((v) => (
                <option key={v}>{v}</option>
              ))}
            </select>
          )}
        </Field>
      )}
      <SaveChanges
        rows={rows}
        may="dms:instance:modify"
        error={change.error}
        busy={change.isPending}
        onCancel={() => {
          setNow(was)
          setAuth(wasAuth)
        }}
      />
    </form>
  )
}

function Rows({ now, setNow }: { now: Listener[]; setNow: (all: Listener[]) => void }) {
  const set = (i: number, part: Partial<Listener>) => setNow(now.map((l, k) => (k === i ? { ...l, ...part } : l)))
  const text = (i: number, field: 'name' | 'address' | 'advertised_address', label: string) => (
    <input
      aria-label={`${label} ${i + 1}`}
      required={field !== 'advertised_address'}
      value={now[i]![field] ?? ''}
      onChange={(e) => set(i, { [field]: e.target.value })}
      spellCheck={false}
      autoComplete="off"
    />
  )
  return (
    <div className="scroll">
      <table aria-labelledby="listeners">
        <thead>
          <tr>
            <th scope="col">{t('col.name')}</th>
            <th scope="col">{t('listeners.protocol')}</th>
            <th scope="col">{t('listeners.address')}</th>
            <th scope="col">{t('listeners.advertised')}</th>
            <th scope="col">
              <span className="hidden">{t('remove')}</span>
            </th>
          </tr>
        </thead>
        <tbody>
          {now.map((l, i) => (
            <tr key={i}>
              <td>{text(i, 'name', t('col.name'))}</td>
              <td>
                <select
                  aria-label={`${t('listeners.protocol')} ${i + 1}`}
                  value={l.protocol}
                  onChange={(e) => set(i, { protocol: e.target.value })}
                >
                  {protocols.map((p) => (
                    <option key={p}>{p}</option>
                  ))}
                </select>
              </td>
              <td>{text(i, 'address', t('listeners.address'))}</td>
              <td>{text(i, 'advertised_address', t('listeners.advertised'))}</td>
              <td className="n">
                <button type="button" className="quiet" disabled={now.length === 1} onClick={() => setNow(now.filter((_, k) => k !== i))}>
                  {t('remove')}
                  <span className="hidden"> {l.name}</span>
                </button>
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  )
}
