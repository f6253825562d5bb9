// The consumer groups that read a topic, and how far behind they are in it.
import { t } from '../text/index.ts'
import { GroupTable } from './groups.tsx'
import type { TabProps } from './topic.tsx'

export const TopicGroups = ({ name }: TabProps) => (
  <section aria-label={t('tab.groups')}>
    <GroupTable topic={name} />
  </section>
)
