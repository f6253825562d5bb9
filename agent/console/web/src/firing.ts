import { useQuery } from '@tanstack/react-query'
import { alarms } from './api.ts'
import { worth } from './health.ts'
import { useManager } from './me.ts'

/** The alarms that fire and mean trouble, as the navigation and the overview show them. */
export const useFiring = () =>
  useQuery({
    queryKey: ['alarms', 'firing'],
    queryFn: ({ signal }) => alarms({ limit: 200, offset: 0, sort: 'severity' }, 'firing', '', signal),
    refetchInterval: 10000,
    select: (page) => page.rows.filter(worth),
    enabled: !useManager().own,
  })
