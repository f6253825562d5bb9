// Parts of pages that show past values. They are missing where a node keeps none.
import { useQuery } from '@tanstack/react-query'
import { useId, type ReactNode } from 'react'
import { useFiring } from './firing.ts'
import { hasPast, missingNodes } from './history.ts'
import { RangeField } from './range.tsx'
import { useManager } from './me.ts'
import { t } from './text/index.ts'

/** Reports whether past values are kept; true until that is known. */
export const usePast = (): boolean =>
  useQuery({ queryKey: ['past'], queryFn: hasPast, staleTime: Infinity, enabled: !useManager().own }).data ?? true

/** A section with charts, and the choice of the time that they show. */
export function PastSection({ title, usual, children }: { title: string; usual?: '7d'; children: ReactNode }) {
  const id = useId()
  const missing = useQuery({ queryKey: ['past', 'missing'], queryFn: ({ signal }) => missingNodes(signal), refetchInterval: 30000 }).data
  const full = (useFiring().data ?? []).filter((a) => a.rule === 'guard_active').map((a) => a.labels.kafka_broker)
  if (!usePast()) return null
  return (
    <section aria-labelledby={id}>
      <div className="head">
        <h2 id={id}>{title}</h2>
        <RangeField {...(usual && { usual })} />
      </div>
      {missing && missing.length > 0 && <p className="soft">{t('past.missing', { n: missing.length, nodes: missing.join(', ') })}</p>}
      {full.length > 0 && <p className="warn">{t('past.full', { n: full.length, nodes: full.toSorted().join(', ') })}</p>}
      {children}
    </section>
  )
}
