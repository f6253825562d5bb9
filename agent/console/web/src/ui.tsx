// Parts of which the pages are made.
import { useMutation, useQueryClient } from '@tanstack/react-query'
import { useEffect, useId, useLayoutEffect, useRef, useState, type ReactNode } from 'react'
import { Link } from 'wouter'
import { ApiError } from './call.ts'
import { useMe, type Action } from './me.ts'
import { t, type Key } from './text/index.ts'

/** Says what went wrong, in the API's own words where it has some. */
export function Trouble({ error }: { error: unknown }) {
  if (!error) return null
  return (
    <p className="bad" role="alert">
      {explain(error)}
    </p>
  )
}

/** Says what a page lacks, because some brokers or nodes do not answer. */
export const Missing = ({ names }: { names: string[] | undefined }) =>
  names?.length ? <p className="warn">{t('nodes.missing', { nodes: names.join('; ') })}</p> : null

export function explain(error: unknown): string {
  if (!(error instanceof ApiError)) return String(error)
  if (error.status === 0) return t('error.unreachable')
  return error.message || t('error.status', { status: String(error.status) })
}

/** A page's first lines: where it belongs, its name or its answer, and what can be done. */
export function Head(p: { title: ReactNode; up?: [string, Key]; bad?: boolean; children?: ReactNode; side?: ReactNode }) {
  return (
    <header>
      {p.up && (
        <nav aria-label={t('frame.path')}>
          <Link href={p.up[0]}>{t(p.up[1])}</Link>
        </nav>
      )}
      <div className="head">
        <div>
          <h1 id="title" className={p.bad ? 'bad' : undefined}>
            {p.title}
          </h1>
          {p.children}
        </div>
        {p.side}
      </div>
    </header>
  )
}

/** Sets the title of the browser's window. */
export function useTitle(title: string) {
  useEffect(() => {
    document.title = `${title} · Belfry`
  }, [title])
}

interface ActProps {
  may: Action // what the user needs to be allowed
  why?: string | undefined // another reason why it is impossible now
  kind?: 'go' | 'danger' | 'quiet'
  onClick?: () => void
  submit?: boolean
  busy?: boolean
  children: ReactNode
}

/** A button that changes something. Where that is not possible it is disabled, with the reason beside it. */
export function Act({ may, why, kind, onClick, submit, busy, children }: ActProps) {
  const id = useId()
  const reason = useMe().forbids(may) ?? why
  return (
    <>
      <button
        type={submit ? 'submit' : 'button'}
        className={kind}
        onClick={onClick}
        disabled={!!reason || busy}
        aria-describedby={reason ? id : undefined}
      >
        {children}
      </button>
      {reason && <small id={id}>{reason}</small>}
    </>
  )
}

/** A dialog over the page. It is there while it is rendered; Escape and its button close it. */
export function Dialog({ title, onClose, children }: { title: string; onClose: () => void; children: ReactNode }) {
  const dialog = useRef<HTMLDialogElement>(null)
  const id = useId()
  // Why a layout effect: only a dialog that is closed while it is still in the document gives the focus back to its button.
  useLayoutEffect(() => {
    const d = dialog.current
    if (d && !d.open) {
      d.showModal()
      const first = d.querySelector<HTMLElement>('[data-first]') ?? d.querySelector<HTMLElement>('form input, form select')
      first?.focus()
    }
    return () => d?.close()
  }, [])
  // Why the target is looked at: a field for files has the same event when its window is closed without a new choice.
  return (
    <dialog ref={dialog} aria-labelledby={id} onCancel={(e) => e.target === e.currentTarget && onClose()}>
      <div className="head">
        <h2 id={id}>{title}</h2>
        <button type="button" className="quiet" onClick={onClose}>
          {t('close')}
        </button>
      </div>
      {children}
    </dialog>
  )
}

/** Performs a change; afterwards everything that is shown is read anew. */
export function useChange<Input, Result = unknown>(act: (input: Input) => Promise<Result>, done?: (result: Result) => void) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: act,
    onSuccess: async (result) => {
      await client.invalidateQueries()
      done?.(result)
    },
  })
}

/** Destroys something; goes to another page before that one is read anew, on which it is no more. */
function useEnd(act: () => Promise<unknown>, done: () => void) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: act,
    onSuccess: () => {
      done()
      setTimeout(() => client.invalidateQueries())
    },
  })
}

interface ConfirmProps {
  title: string
  name: string // has to be typed
  what: Key // asks for it
  act: string
  may: Action
  why?: string | undefined
  change: () => Promise<unknown>
  onClose: () => void
  onDone?: () => void
  children: ReactNode // what will be lost, and who uses it
}

/** Asks for the name of what will be destroyed. */
export function Confirm(p: ConfirmProps) {
  const [typed, setTyped] = useState('')
  const end = useEnd(p.change, p.onDone ?? p.onClose)
  return (
    <Dialog title={p.title} onClose={p.onClose}>
      <form
        onSubmit={(e) => {
          e.preventDefault()
          if (typed === p.name) end.mutate()
        }}
      >
        {p.children}
        <label className="ask">
          <span>
            {t(p.what)} <b>{p.name}</b>
          </span>
          <input value={typed} onChange={(e) => setTyped(e.target.value)} autoComplete="off" spellCheck={false} autoFocus />
        </label>
        <Trouble error={end.error} />
        <div className="row">
          <Act may={p.may} why={p.why ?? (typed === p.name ? undefined : t('confirm.name'))} kind="danger" submit busy={end.isPending}>
            {p.act}
          </Act>
          <button type="button" onClick={p.onClose}>
            {t('cancel')}
          </button>
        </div>
      </form>
    </Dialog>
  )
}

/** A labelled field with its help, and what is wrong with its value. */
export function Field({
  label,
  help,
  wrong,
  children,
}: {
  label: string
  help?: ReactNode
  wrong?: string
  children: (id: { id: string; 'aria-describedby': string }) => ReactNode
}) {
  const id = useId()
  return (
    <div className="field">
      <label htmlFor={id}>{label}</label>
      {children({ id, 'aria-describedby': id + 'help' })}
      <small id={id + 'help'}>{help}</small>
      {wrong && <small className="wrong">{wrong}</small>}
    </div>
  )
}

/** Copies a text. */
export function Copy({ text, label, button }: { text: string; label?: string; button?: boolean }) {
  const [done, setDone] = useState(false)
  return (
    <button
      type="button"
      className={button ? undefined : 'quiet'}
      onClick={async () => {
        await navigator.clipboard.writeText(text)
        setDone(true)
      }}
    >
      {done ? t('copied') : (label ?? t('copy'))}
    </button>
  )
}

/** A command to run, with a button that copies it. */
export const Command = ({ children }: { children: string }) => (
  <p className="row">
    <code>{children}</code> <Copy text={children} />
  </p>
)

/** The share of something that is in use, as a bar. */
export const Fuel = ({ percent, bad }: { percent: number; bad?: boolean }) => (
  <svg className="fuel" aria-hidden="true">
    <rect className={bad ? 'bad' : undefined} width={`${Math.min(100, Math.max(0, percent))}%`} height="100%" />
  </svg>
)

/** Tabs, each a page of its own. */
export function Tabs({ label, tabs }: { label: string; tabs: { href: string; text: string; current: boolean }[] }) {
  return (
    <nav className="tabs" aria-label={label}>
      {tabs.map((tab) => (
        <Link key={tab.href} href={tab.href} aria-current={tab.current ? 'page' : undefined}>
          {tab.text}
        </Link>
      ))}
    </nav>
  )
}

/** A text with commands and names between backticks. */
export const Code = ({ text }: { text: string }) => (
  <p>{text.split('`').map((part, i) => (i % 2 === 1 ? <code key={i}>{part}</code> : part))}</p>
)

/** A link that looks like a button, to a page where something is changed. */
export function Go({ href, may, children }: { href: string; may: Action; children: ReactNode }) {
  const reason = useMe().forbids(may)
  return reason ? (
    <Act may={may} kind="go">
      {children}
    </Act>
  ) : (
    <Link className="button go" href={href}>
      {children}
    </Link>
  )
}

/** What a change makes different: before and after, one line each. */
export function Changes({ rows }: { rows: { name: string; before: string; after: string }[] }) {
  if (rows.length === 0) return null
  return (
    <table aria-label={t('changes')}>
      <thead>
        <tr>
          <th scope="col">{t('changes')}</th>
          <th scope="col">{t('col.before')}</th>
          <th scope="col">{t('col.after')}</th>
        </tr>
      </thead>
      <tbody>
        {rows.map((r) => (
          <tr key={r.name}>
            <th scope="row">{r.name}</th>
            <td>{r.before}</td>
            <td>
              <b>{r.after}</b>
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  )
}

type SaveProps = {
  rows: { name: string; before: string; after: string }[]
  may: Action
  error: unknown
  busy: boolean
  /** Without it the button submits the form that it is in. */
  onSave?: () => void
  onCancel: () => void
}

/** What would change, and the buttons that save it or take it back. */
export function SaveChanges({ rows, may, error, busy, onSave, onCancel }: SaveProps) {
  return (
    <>
      <Changes rows={rows} />
      <Trouble error={error} />
      <div className="row">
        <Act may={may} kind="go" submit={!onSave} busy={busy} why={rows.length ? undefined : t('nochange')} onClick={onSave}>
          {t('save')}
        </Act>
        {rows.length > 0 && (
          <button type="button" onClick={onCancel}>
            {t('cancel')}
          </button>
        )}
      </div>
    </>
  )
}
