// Work that goes on in the background.
import { deleteTask, tasks } from '../api.ts'
import { TimeFilter } from '../filter.tsx'
import { when } from '../format.ts'
import { Table } from '../table.tsx'
import { known, t } from '../text/index.ts'
import type { Task } from '../types.ts'
import { Act, Fuel, Head, Trouble, useChange, useTitle } from '../ui.tsx'
import { useAddress } from '../url.ts'

const runs = (x: Task) => x.status === 'EXECUTING' || x.status === 'CREATED'

export function Tasks() {
  useTitle(t('nav.tasks'))
  const { params } = useAddress()
  const filter = { begin_time: params.get('begin') ?? '', end_time: params.get('end') ?? '' }
  const drop = useChange(deleteTask)
  return (
    <>
      <Head title={t('nav.tasks')} />
      <section aria-labelledby="title">
        <Trouble error={drop.error} />
        <Table<Task>
          name="tasks"
          label={t('nav.tasks')}
          search={t('search.name')}
          every={3000}
          load={(view, signal) => tasks(view, filter, signal)}
          depends={filter}
          filters={
            <>
              <TimeFilter name="begin" end="from" />
              <TimeFilter name="end" end="to" />
            </>
          }
          id={(x) => x.id}
          empty={t(filter.begin_time || filter.end_time ? 'table.nomatch' : 'tasks.none')}
          columns={[
            {
              title: t('col.name'),
              cell: (x) => (
                <>
                  {x.name} <small className="clip">{x.params}</small>
                </>
              ),
            },
            { title: t('col.state'), cell: (x) => <State task={x} /> },
            { title: t('tasks.detail'), wide: true, cell: (x) => x.error || x.detail },
            { title: t('tasks.begun'), cell: (x) => when(x.created_at) },
            { title: t('tasks.ended'), wide: true, cell: (x) => (runs(x) ? '–' : when(x.updated_at)) },
            { title: t('col.user'), wide: true, cell: (x) => x.user_name || t('tasks.node') },
            {
              title: t('col.change'),
              n: true,
              cell: (x) => (
                <Act may="dms:instance:deleteBackgroundTask" kind="quiet" busy={drop.isPending} onClick={() => drop.mutate(x.id)}>
                  {t(runs(x) ? 'tasks.cancel' : 'remove')}
                </Act>
              ),
            },
          ]}
        />
      </section>
    </>
  )
}

function State({ task: x }: { task: Task }) {
  const key = 'task.' + x.status
  const text = known(key) ? t(key) : x.status
  if (!runs(x)) return <span className={x.status === 'FAILED' ? 'bad' : undefined}>{text}</span>
  return (
    <>
      <Fuel percent={x.progress ?? 0} /> {Math.round(x.progress ?? 0)} %
    </>
  )
}
