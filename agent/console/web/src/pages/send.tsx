// A message written by hand, to try a consumer or to mend something.
import { useState, type FormEvent } from 'react'
import { Link } from 'wouter'
import { send, type Sent } from '../api.ts'
import { t } from '../text/index.ts'
import { Act, Dialog, Trouble, useChange } from '../ui.tsx'
import { placeOf } from './messages.tsx'

export function SendDialog({ topic, partitions, onClose }: { topic: string; partitions: number; onClose: () => void }) {
  const [sent, setSent] = useState<Sent>()
  const change = useChange(send, setSent)
  const submit = (e: FormEvent<HTMLFormElement>) => {
    e.preventDefault()
    const form = new FormData(e.currentTarget)
    const text = (name: string) => String(form.get(name) ?? '')
    const property_list = [
      { name: 'KEY' as const, value: text('key') },
      { name: 'PARTITION' as const, value: text('partition') },
    ].filter((p) => p.value !== '')
    change.mutate({ topic, body: text('value'), property_list })
  }
  return (
    <Dialog title={t('send.title', { topic })} onClose={onClose}>
      <form onSubmit={submit}>
        <label className="ask">
          {t('col.key')}
          <input name="key" autoComplete="off" spellCheck={false} />
        </label>
        <label className="ask">
          {t('col.partition')}
          <select name="partition">
            <option value="">{t('send.bykey')}</option>
            {Array.from({ length: partitions }, (_, i) => (
              <option key={i}>{i}</option>
            ))}
          </select>
        </label>
        <label className="ask">
          {t('col.value')}
          <textarea data-first name="value" className="mono" rows={10} spellCheck={false} />
        </label>
        <Trouble error={change.error} />
        {sent && (
          <p role="status">
            <Link href={`/topic/${topic}?open=${placeOf(sent)}`} onClick={onClose}>
              {t('message', { partition: String(sent.partition), offset: String(sent.message_offset) })}
            </Link>{' '}
            {t('send.stored')}
          </p>
        )}
        <div className="row">
          <Act may="dms:message:produce" kind="go" submit busy={change.isPending}>
            {t('send')}
          </Act>
          <button type="button" onClick={onClose}>
            {t('close')}
          </button>
        </div>
      </form>
    </Dialog>
  )
}
