// A topic's settings, and what a change of them makes different.
import { useState } from 'react'
import { changeTopic, type TopicChange } from '../api.ts'
import { t } from '../text/index.ts'
import type { Setting, TopicDetail } from '../types.ts'
import { Field, SaveChanges, useChange } from '../ui.tsx'
import { Switches } from './newtopic.tsx'
import { settingOf, type TabProps } from './topic.tsx'

interface Form {
  partitions: number
  hours: number
  sync: boolean
  flush: boolean
  others: Record<string, string> // settings that were edited
}

/** A number as its field shows it: an emptied field stays empty. */
const shown = (n: number) => (Number.isNaN(n) ? '' : String(n))

const replicasOf = (d: TopicDetail) => d.partitions[0]?.replicas.length ?? 1

function formOf(d: TopicDetail): Form {
  const ms = Number(settingOf(d, 'retention.ms') ?? 0)
  return {
    partitions: d.partitions.length,
    hours: ms < 0 ? -1 : Math.round(ms / 3600000),
    sync: replicasOf(d) > 1 && Number(settingOf(d, 'min.insync.replicas')) >= replicasOf(d),
    flush: settingOf(d, 'flush.messages') === '1',
    others: {},
  }
}

/** Returns only what is to be changed: a setting that is sent would no longer follow its default. */
export function changeOf(name: string, before: Form, after: Form): TopicChange {
  const others = Object.entries(after.others).map(([name, value]) => ({ name, value }))
  return {
    id: name,
    ...(after.partitions !== before.partitions && { new_partition_numbers: after.partitions }),
    ...(after.hours !== before.hours && { retention_time: after.hours }),
    ...(after.sync !== before.sync && { sync_replication: after.sync }),
    ...(after.flush !== before.flush && { sync_message_flush: after.flush }),
    ...(others.length > 0 && { topic_other_configs: others }),
  }
}

export function TopicSettings({ name, detail }: TabProps) {
  const before = formOf(detail)
  const [edited, setEdited] = useState<Partial<Form>>({})
  const form = { ...before, ...edited }
  const set = (part: Partial<Form>) => setEdited({ ...edited, ...part })
  const save = useChange(changeTopic, () => setEdited({}))
  const onOff = (on: boolean) => t(on ? 'on' : 'off')
  const rows = [
    { name: t('field.partitions'), before: String(before.partitions), after: shown(form.partitions) },
    { name: t('field.retention'), before: String(before.hours), after: shown(form.hours) },
    { name: t('field.sync'), before: onOff(before.sync), after: onOff(form.sync) },
    { name: t('field.flush'), before: onOff(before.flush), after: onOff(form.flush) },
    ...Object.entries(form.others).map(([name, value]) => ({ name, before: settingOf(detail, name) ?? '–', after: value })),
  ].filter((r) => r.before !== r.after)
  return (
    <form
      className="fields"
      onSubmit={(e) => {
        e.preventDefault()
        save.mutate(changeOf(name, before, form))
      }}
    >
      <Field
        label={t('field.partitions')}
        help={t('settings.partitions.help', { n: before.partitions })}
        wrong={t('settings.partitions.wrong', { n: before.partitions })}
      >
        {(a) => (
          <input
            {...a}
            type="number"
            required
            min={before.partitions}
            max={Math.max(100, before.partitions)}
            value={shown(form.partitions)}
            onChange={(e) => set({ partitions: e.target.valueAsNumber })}
          />
        )}
      </Field>
      <Field label={t('field.retention')} help={t('settings.retention.help')} wrong={t('topic.retention.wrong')}>
        {(a) => (
          <input
            {...a}
            type="number"
            required
            min={before.hours < 0 ? -1 : 1}
            max={Math.max(720, before.hours)}
            value={shown(form.hours)}
            onChange={(e) => set({ hours: e.target.valueAsNumber })}
          />
        )}
      </Field>
      <Switches
        wish={{ replication: replicasOf(detail), sync_replication: form.sync, sync_message_flush: form.flush }}
        set={(p) =>
          set({
            ...(p.sync_replication !== undefined && { sync: p.sync_replication }),
            ...(p.sync_message_flush !== undefined && { flush: p.sync_message_flush }),
          })
        }
      />
      <details>
        <summary>{t('settings.more')}</summary>
        <Others settings={detail.topic_other_configs} edited={form.others} set={(others) => set({ others })} />
      </details>
      {form.hours < before.hours && form.hours > 0 && <p className="warn">{t('settings.lost', { hours: form.hours })}</p>}
      {form.partitions > before.partitions && <p className="warn">{t('settings.keys')}</p>}
      <SaveChanges rows={rows} may="dms:topic:modify" error={save.error} busy={save.isPending} onCancel={() => setEdited({})} />
    </form>
  )
}

function Others({
  settings,
  edited,
  set,
}: {
  settings: Setting[]
  edited: Record<string, string>
  set: (edited: Record<string, string>) => void
}) {
  return (
    <table aria-label={t('settings.more')}>
      <thead>
        <tr>
          <th scope="col">{t('col.setting')}</th>
          <th scope="col">{t('col.value')}</th>
          <th scope="col" className="wide">
            {t('col.from')}
          </th>
        </tr>
      </thead>
      <tbody>
        {settings.map((s) => (
          <tr key={s.name}>
            <th scope="row" className="mono">
              {s.name}
            </th>
            <td>
              <input
                aria-label={s.name}
                value={edited[s.name] ?? s.value}
                spellCheck={false}
                onChange={(e) => {
                  const { [s.name]: _, ...rest } = edited
                  set(e.target.value === s.value ? rest : { ...rest, [s.name]: e.target.value })
                }}
              />
            </td>
            <td className="wide soft">{s.source && (/TOPIC/i.test(s.source) ? t('settings.topic') : t('settings.default'))}</td>
          </tr>
        ))}
      </tbody>
    </table>
  )
}
