// Who is told of alarms, whether that works, and a test. Added receivers are changed and deleted here.
import { useState } from 'react'
import { deleteReceiver, receivers, testReceiver } from '../api.ts'
import { when } from '../format.ts'
import { useInstance } from '../frame.tsx'
import { useMe } from '../me.ts'
import { Table } from '../table.tsx'
import { t } from '../text/index.ts'
import type { AddedReceiver, Receiver, Trial } from '../types.ts'
import { Act, Code, Confirm, Head, Trouble, useChange, useTitle } from '../ui.tsx'
import { AlarmTabs } from './alarms.tsx'
import { ReceiverDialog } from './receiver.tsx'

function State({ of: r }: { of: Receiver }) {
  return (
    <>
      <span className={r.state === 'failing' ? 'badge bad' : 'badge'}>{t(`receivers.${r.state}`)}</span>
      <small>
        {r.waiting > 0 && ' ' + t('receivers.waiting', { n: r.waiting })}
        {r.given_up > 0 && ' ' + t('receivers.givenup', { n: r.given_up })}
      </small>
    </>
  )
}

/** What became of a test. */
function Result({ of: trial }: { of: Trial }) {
  const seconds = trial.seconds.toFixed(1)
  const name = trial.queue || t('receivers.every')
  return (
    <p className={trial.delivered ? undefined : 'bad'}>
      {trial.node && <b>{t('receivers.node', { node: trial.node })} </b>}
      {trial.delivered
        ? t('receivers.took', { name, seconds, answer: trial.answer || '–' })
        : t('receivers.refused', { name, seconds, why: trial.error ?? '' })}
    </p>
  )
}

/** The dialog that is open. */
type Open = { kind: 'new' } | { kind: 'change' | 'delete'; of: AddedReceiver }

function Dialogs({ open, onClose }: { open: Open; onClose: () => void }) {
  if (open.kind === 'new') return <ReceiverDialog onClose={onClose} />
  if (open.kind === 'change') return <ReceiverDialog before={open.of} onClose={onClose} />
  const { name } = open.of
  return (
    <Confirm
      title={t('receiver.delete', { name })}
      name={name}
      what="confirm.receiver"
      act={t('delete')}
      may="dms:receiver:delete"
      change={() => deleteReceiver(name)}
      onClose={onClose}
    >
      <p>{t('receiver.delete.means')}</p>
    </Confirm>
  )
}

/** Says which alarms an added receiver gets, unless it gets all. */
function Gets({ of: r }: { of: AddedReceiver }) {
  const from = r.min_severity && r.min_severity !== 'info' && t('receiver.fromseverity', { severity: t(`severity.${r.min_severity}`) })
  return <small> {[from, r.only_named && t('receiver.onlynamed')].filter(Boolean).join('. ')}</small>
}

function Edits({ of, open }: { of: AddedReceiver; open: (o: Open) => void }) {
  const { forbids } = useMe() // the button above the list says why not
  return (['change', 'delete'] as const).map((kind) => {
    const action = kind === 'change' ? 'dms:receiver:modify' : 'dms:receiver:delete'
    return (
      !forbids(action) && (
        <Act key={kind} may={action} kind="quiet" onClick={() => open({ kind, of })}>
          {t(`${kind}.ask`)}
        </Act>
      )
    )
  })
}

export function Receivers() {
  const [open, setOpen] = useState<Open>()
  useTitle(t('nav.receivers'))
  const [everyNode, setEveryNode] = useState(false)
  const several = (useInstance()?.broker_num ?? 1) > 1
  const test = useChange(testReceiver)
  const may = !useMe().forbids('dms:alarm:testReceiver') // the button above the list says why not
  const button = (name: string, text: string) => (
    <Act
      may="dms:alarm:testReceiver"
      {...(name && { kind: 'quiet' as const })}
      busy={test.isPending}
      onClick={() => test.mutate({ name, every_node: everyNode })}
    >
      {text}
    </Act>
  )
  return (
    <>
      <Head
        title={t('nav.alarms')}
        side={
          <div className="row">
            {several && may && (
              <label className="check">
                <input type="checkbox" checked={everyNode} onChange={(e) => setEveryNode(e.target.checked)} />
                {t('receivers.everynode')}
              </label>
            )}
            {button('', t('receivers.testall'))}
            <Act may="dms:receiver:create" kind="go" onClick={() => setOpen({ kind: 'new' })}>
              {t('receiver.new')}
            </Act>
          </div>
        }
      />
      <AlarmTabs current="/receivers" />
      <section aria-label={t('nav.receivers')}>
        <Code text={t('receivers.where')} />
        <div role="status">
          {test.isPending && <p>{t('receivers.testing')}</p>}
          <Trouble error={test.error} />
          {!test.isPending && test.data?.trials.map((one) => <Result key={`${one.node} ${one.queue}`} of={one} />)}
        </div>
        <Table<Receiver>
          name="receivers"
          label={t('nav.receivers')}
          search={t('search.name')}
          every={10000}
          load={receivers}
          id={(r) => r.name}
          empty={t('receivers.none')}
          columns={[
            {
              title: t('col.name'),
              sort: 'name',
              cell: (r) => (
                <>
                  {r.name}
                  {r.added && <Gets of={r.added} />}
                </>
              ),
            },
            { title: t('receivers.to'), wide: true, cell: (r) => r.to || r.kind },
            { title: t('col.state'), sort: 'state', cell: (r) => <State of={r} /> },
            { title: t('receivers.last'), wide: true, cell: (r) => when(r.delivered_at) },
            {
              title: t('receivers.error'),
              cell: (r) => r.failed_at && t('receivers.why', { time: when(r.failed_at), node: r.node || '–', why: r.error }),
            },
            ...(may
              ? [
                  {
                    title: t('receivers.test'),
                    n: true,
                    cell: (r: Receiver) => (
                      <span className="row end">
                        {r.added && <Edits of={r.added} open={setOpen} />}
                        {button(r.name, t('receivers.send'))}
                      </span>
                    ),
                  },
                ]
              : []),
          ]}
        />
      </section>
      {open && <Dialogs open={open} onClose={() => setOpen(undefined)} />}
    </>
  )
}
