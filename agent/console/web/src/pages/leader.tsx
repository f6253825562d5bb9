// Has a partition be led by another of its replicas.
import { useState } from 'react'
import { leaders } from '../api.ts'
import { t } from '../text/index.ts'
import type { Placement } from '../types.ts'
import { Act, Dialog, Trouble, useChange } from '../ui.tsx'

/** Partitions that are not led by their preferred replica, though it is in sync. */
export const astray = (all: Placement[]) =>
  all.filter((p) => p.leader >= 0 && p.replicas[0]?.in_sync && p.replicas[0].broker !== p.leader).length

export function Leader({ topic, partition: p, onClose }: { topic: string; partition: Placement; onClose: () => void }) {
  const others = p.replicas.filter((r) => r.in_sync && r.broker !== p.leader)
  const [broker, setBroker] = useState(others[0]?.broker)
  const change = useChange(leaders, onClose)
  return (
    <Dialog title={t('leader.title', { partition: String(p.partition), topic })} onClose={onClose}>
      <form
        onSubmit={(e) => {
          e.preventDefault()
          if (broker !== undefined) change.mutate({ topic, partition: p.partition, leader: broker })
        }}
      >
        <p>{t('leader.means')}</p>
        <label>
          {t('leader.new')}{' '}
          <select value={broker} onChange={(e) => setBroker(Number(e.target.value))}>
            {others.map((r) => (
              <option key={r.broker} value={r.broker}>
                {t('broker', { id: String(r.broker) })}
              </option>
            ))}
          </select>
        </label>
        <Trouble error={change.error} />
        <div className="row">
          <Act may="dms:partition:reassign" kind="go" submit busy={change.isPending} why={others.length ? undefined : t('leader.none')}>
            {t('leader.change')}
          </Act>
          <button type="button" onClick={onClose}>
            {t('cancel')}
          </button>
        </div>
      </form>
    </Dialog>
  )
}
