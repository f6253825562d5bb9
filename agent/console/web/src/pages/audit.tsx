// Who changed what, and when.
import { useState } from 'react'
import { audit, auditFile } from '../api.ts'
import { ChoiceFilter, TextFilter, TimeFilter } from '../filter.tsx'
import { exact, moment, none, zoneName } from '../format.ts'
import { describe, whoOf } from '../story.ts'
import { Table } from '../table.tsx'
import { t } from '../text/index.ts'
import type { AuditEvent } from '../types.ts'
import { Dialog, Head, useTitle } from '../ui.tsx'
import { useAddress } from '../url.ts'

const levels = ['normal', 'warning', 'incident'] as const
const fields = ['user', 'resource', 'resource_id', 'name', 'id'] as const

export function Audit() {
  useTitle(t('nav.audit'))
  const { params } = useAddress()
  const [open, setOpen] = useState<AuditEvent>()
  const filter = {
    ...Object.fromEntries(fields.map((f) => [f, params.get(f) ?? undefined])),
    level: params.get('level') ?? undefined,
    begin_time: params.get('begin') ?? undefined,
    end_time: params.get('end') ?? undefined,
  }
  return (
    <>
      <Head
        title={t('nav.audit')}
        side={
          <div className="row">
            {(['csv', 'xlsx'] as const).map((format) => (
              <a key={format} className="button" href={auditFile(filter, format)} download>
                {t('audit.file', { format: format.toUpperCase() })}
              </a>
            ))}
          </div>
        }
      />
      <section aria-labelledby="title">
        <Table<AuditEvent>
          name="audit"
          label={t('nav.audit')}
          depends={filter}
          every={15000}
          load={(view, signal) => audit(view, filter, signal)}
          id={(e) => e.id}
          empty={t('audit.none')}
          filters={
            <>
              {fields.map((f) => (
                <TextFilter key={f} name={f} label={t(`audit.${f}`)} grow />
              ))}
              <ChoiceFilter name="level" label={t('audit.level')} choices={levels.map((l) => [l, t(`level.${l}`)])} />
              <TimeFilter name="begin" end="from" />
              <TimeFilter name="end" end="to" />
            </>
          }
          columns={[
            {
              title: t('time.in', { zone: zoneName() }),
              cell: (e) => (
                <button type="button" className="quiet" onClick={() => setOpen(e)}>
                  {exact(e.time)}
                </button>
              ),
            },
            { title: t('col.change'), cell: (e) => <span className={e.name.endsWith('Failure') ? 'warn' : undefined}>{describe(e)}</span> },
            { title: t('col.user'), cell: (e) => whoOf(e) },
            { title: t('audit.source'), wide: true, cell: (e) => e.source || none },
            { title: t('audit.code'), wide: true, n: true, cell: (e) => e.code || none },
          ]}
        />
      </section>
      {open && <Event event={open} onClose={() => setOpen(undefined)} />}
    </>
  )
}

function Event({ event: e, onClose }: { event: AuditEvent; onClose: () => void }) {
  const rows: [string, string][] = [
    [t('time'), exact(moment(e.time), true)],
    [t('audit.name'), e.name],
    [t('audit.id'), e.id],
    [t('audit.level'), t(`level.${e.level}`)],
    [t('audit.resource_id'), [e.resource, e.resource_id].filter(Boolean).join(' ')],
    [t('col.user'), whoOf(e)],
    [t('audit.source'), e.source || none],
    ...(e.client_id ? [[t('audit.client_id'), e.client_id] satisfies [string, string]] : []),
    [t('col.node'), e.node || none],
    [t('audit.code'), String(e.code || none)],
  ]
  return (
    <Dialog title={describe(e)} onClose={onClose}>
      <dl className="list">
        {rows.map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
      </dl>
      {e.request && (
        <>
          <h3>{t('audit.request')}</h3>
          <pre tabIndex={0}>{e.request}</pre>
        </>
      )}
      {e.response && (
        <>
          <h3>{t('audit.response')}</h3>
          <pre tabIndex={0}>{e.response}</pre>
        </>
      )}
    </Dialog>
  )
}
