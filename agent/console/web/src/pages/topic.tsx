// One topic: its messages, partitions, groups, permissions and settings, each a page of its own.
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { Link, useLocation } from 'wouter'
import { deleteTopic, topic } from '../api.ts'
import type { PageProps } from '../app.tsx'
import { count, short } from '../format.ts'
import { newest } from '../history.ts'
import { t, type Key } from '../text/index.ts'
import type { TopicDetail } from '../types.ts'
import { Act, Confirm, Head, Tabs, Trouble, useTitle } from '../ui.tsx'
import { Messages } from './messages.tsx'
import { TopicAccess } from './topicaccess.tsx'
import { TopicGroups } from './topicgroups.tsx'
import { Partitions } from './partitions.tsx'
import { SendDialog } from './send.tsx'
import { TopicSettings } from './topicsettings.tsx'

const tabs = {
  messages: Messages,
  partitions: Partitions,
  groups: TopicGroups,
  permissions: TopicAccess,
  settings: TopicSettings,
} as const
export interface TabProps {
  name: string
  detail: TopicDetail
}

export const useTopic = (name: string) =>
  useQuery({ queryKey: ['topic', name], queryFn: ({ signal }) => topic(name, signal), refetchInterval: 10000, staleTime: 0 })

export const useRate = (name: string) =>
  useQuery({
    queryKey: ['rate', name],
    queryFn: ({ signal }) => newest('topic_messages_in_rate', 'kafka_topics', [name], signal).then((all) => all[name] ?? null),
    refetchInterval: 30000,
  }).data

/** The value of one of a topic's settings. */
export const settingOf = (detail: TopicDetail, name: string) => detail.topic_other_configs?.find((s) => s.name === name)?.value

export function TopicPage({ params: { name, tab } }: PageProps) {
  const current = tab && Object.hasOwn(tabs, tab) ? (tab as keyof typeof tabs) : 'messages'
  const { data, error } = useTopic(name)
  const rate = useRate(name)
  const [open, setOpen] = useState<'send' | 'delete'>()
  const close = () => setOpen(undefined)
  useTitle(name)
  const Tab = tabs[current]
  const behind = data?.partitions.filter((p) => p.leader >= 0 && p.replicas.some((r) => !r.in_sync)).length ?? 0
  const offline = data?.partitions.filter((p) => p.leader < 0).length ?? 0
  return (
    <>
      <Head
        title={name}
        up={['/topics', 'nav.topics']}
        side={
          data && (
            <div className="row">
              <Link className="button" href={'/connect?' + new URLSearchParams({ topic: name })}>
                {t('nav.connect')}
              </Link>
              <Act may="dms:message:produce" onClick={() => setOpen('send')}>
                {t('send.ask')}
              </Act>
              <Act may="dms:topic:delete" onClick={() => setOpen('delete')}>
                {t('delete.ask')}
              </Act>
            </div>
          )
        }
      >
        {data && (
          <p className="soft">
            {t('topic.facts', { partitions: data.partitions.length, replicas: data.partitions[0]?.replicas.length ?? 0 })}
            {typeof rate === 'number' && ', ' + t('topic.rate', { rate: short(rate) })}
          </p>
        )}
        {offline > 0 && <p className="bad">{t('topic.offline', { n: offline })}</p>}
        {behind > 0 && <p className="warn">{t('topics.under', { n: behind })}</p>}
      </Head>
      <Trouble error={error} />
      <Tabs
        label={name}
        tabs={Object.keys(tabs).map((x) => ({ href: `/topic/${name}/${x}`, text: t(`tab.${x}` as Key), current: x === current }))}
      />
      {data && <Tab name={name} detail={data} />}
      {open === 'send' && data && <SendDialog topic={name} partitions={data.partitions.length} onClose={close} />}
      {open === 'delete' && data && <Deletion name={name} detail={data} rate={rate ?? 0} onClose={close} />}
    </>
  )
}

/** Says what is lost with a topic, and who uses it. */
function Deletion({ name, detail, rate, onClose }: TabProps & { rate: number; onClose: () => void }) {
  const [, go] = useLocation()
  const messages = detail.partitions.reduce((sum, p) => sum + Math.max(0, Number(p.hw) - Number(p.lso)), 0)
  return (
    <Confirm
      title={t('topic.delete', { name })}
      name={name}
      what="confirm.topic"
      act={t('delete')}
      may="dms:topic:delete"
      change={() => deleteTopic(name)}
      onClose={onClose}
      onDone={() => go('/topics')}
    >
      <p>
        <b>{t('topic.delete.lost', { n: count(messages) })}</b>
      </p>
      {rate > 0 && <p>{t('topic.delete.written', { rate: short(rate) })}</p>}
      <p>
        {detail.group_subscribed.length
          ? t('topic.delete.groups', { n: detail.group_subscribed.length, names: detail.group_subscribed.slice(0, 10).join(', ') })
          : t('topic.delete.nogroup')}
      </p>
    </Confirm>
  )
}
