// The members of a consumer group, also those that have no partition.
import { members } from '../api.ts'
import { none } from '../format.ts'
import { Table } from '../table.tsx'
import { t } from '../text/index.ts'
import type { Member } from '../types.ts'

export const Members = ({ group }: { group: string }) => (
  <section aria-labelledby="members">
    <h2 id="members">{t('members')}</h2>
    <Table<Member>
      name="members"
      prefix="members."
      label={t('members')}
      search={t('members.search')}
      depends={group}
      every={10000}
      load={(view, signal) => members(group, view, signal)}
      id={(m) => m.member_id}
      columns={[
        { title: t('col.id'), sort: 'member_id', cell: (m) => <span className="mono">{m.member_id}</span> },
        { title: t('quota.clientid'), cell: (m) => m.client_id },
        { title: t('col.host'), sort: 'host', cell: (m) => m.host.replace(/^\//, '') },
        {
          title: t('col.partitions'),
          wide: true,
          cell: (m) => m.assignment?.map((a) => `${a.topic} ${a.partitions.join(', ')}`).join('; ') || none,
        },
      ]}
    />
  </section>
)
