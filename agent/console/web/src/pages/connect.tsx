// Programs that produce to a topic and consume it, ready to copy.
import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { authorityLink, instance, sampleCode } from '../api.ts'
import { TextFilter } from '../filter.tsx'
import { t } from '../text/index.ts'
import type { Sample } from '../types.ts'
import { Copy, Head, Tabs, Trouble, useTitle } from '../ui.tsx'
import { useAddress } from '../url.ts'

const languages = { java: 'Java', go: 'Go', python: 'Python', kcat: 'kcat', properties: 'client.properties' } as const

function Program({ of: s }: { of: Sample }) {
  return (
    <section aria-labelledby={s.does}>
      <div className="head">
        <h2 id={s.does}>{t(`connect.${s.does}`)}</h2>
        <Copy text={s.text} />
      </div>
      {s.file && <p className="soft">{t('connect.file', { file: s.file })}</p>}
      <pre tabIndex={0} aria-labelledby={s.does}>
        {s.text}
      </pre>
      {s.run && (
        <>
          <p>{t('connect.run')}</p>
          <pre tabIndex={0} aria-label={t('connect.run')}>
            {s.run}
          </pre>
        </>
      )}
    </section>
  )
}

export function Connect() {
  useTitle(t('nav.connect'))
  const { params, set, link } = useAddress()
  const value = (name: string) => params.get(name) ?? ''
  const language = Object.hasOwn(languages, value('language')) ? value('language') : 'java'
  const asked = { listener: value('listener'), topic: value('topic'), user: value('user') }
  const listeners = useQuery({ queryKey: ['instance'], queryFn: ({ signal }) => instance(signal), staleTime: 60000 }).data?.listeners ?? []
  const { data, error } = useQuery({
    queryKey: ['samples', asked],
    queryFn: ({ signal }) => sampleCode(asked, signal),
    placeholderData: keepPreviousData,
  })
  const secured = data?.protocol.startsWith('SASL')
  return (
    <>
      <Head title={t('nav.connect')} />
      <div className="filters">
        <label>
          {t('connect.listener')}
          <select value={data?.listener ?? ''} onChange={(e) => set({ listener: e.target.value })}>
            {listeners.map((l) => (
              <option key={l.name} value={l.name}>
                {l.name === l.protocol ? l.name : `${l.name} (${l.protocol})`}
              </option>
            ))}
          </select>
        </label>
        <TextFilter name="topic" label={t('col.topic')} placeholder="orders" />
        {secured && <TextFilter name="user" label={t('col.user')} placeholder="admin" />}
      </div>
      <Trouble error={error} />
      {data && (data.authority || secured) && (
        <ul className="steps">
          {data.authority && (
            <li>
              {t('connect.authority')}
              <a className="button" href={authorityLink('pem')} download>
                ca.pem
              </a>
            </li>
          )}
          {secured && (
            <li>
              {t('connect.password')}
              {language !== 'properties' && <code>export KAFKA_PASSWORD=…</code>}
            </li>
          )}
        </ul>
      )}
      <Tabs
        label={t('connect.language')}
        tabs={Object.entries(languages).map(([id, text]) => ({ href: link({ language: id }), text, current: id === language }))}
      />
      {data?.samples
        .filter((s) => s.language === language)
        .map((s) => (
          <Program key={s.does} of={s} />
        ))}
    </>
  )
}
