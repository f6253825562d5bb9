// Moves one partition to brokers that the user names, which also adds and removes replicas.
import { useState } from 'react'
import { useLocation } from 'wouter'
import { assign } from '../api.ts'
import { t } from '../text/index.ts'
import type { Placement } from '../types.ts'
import { Dialog, SaveChanges, useChange } from '../ui.tsx'
import { namesIn } from './balance.tsx'

export function Replicas({ topic, partition: p, onClose }: { topic: string; partition: Placement; onClose: () => void }) {
  const [, go] = useLocation()
  const before = p.replicas.map((r) => r.broker).join(', ')
  const [text, setText] = useState(before)
  const after = namesIn(text).join(', ')
  const move = useChange(
    () => assign(topic, p.partition, namesIn(text).map(Number)),
    () => go('/tasks'),
  )
  return (
    <Dialog title={t('replicas.title', { partition: String(p.partition), topic })} onClose={onClose}>
      <form
        onSubmit={(e) => {
          e.preventDefault()
          move.mutate(undefined)
        }}
      >
        <label className="ask">
          {t('nav.brokers')}
          <input required pattern=" *\d+([, ]+\d+)* *" value={text} onChange={(e) => setText(e.target.value)} autoComplete="off" />
        </label>
        <small>{t('replicas.means')}</small>
        <SaveChanges
          rows={after === before ? [] : [{ name: t('col.replicas'), before, after }]}
          may="dms:partition:reassign"
          error={move.error}
          busy={move.isPending}
          onCancel={onClose}
        />
      </form>
    </Dialog>
  )
}
