// Adds a receiver, or changes an added one. Its secrets are written and never read.
import { useState, type FormEvent, type InputHTMLAttributes } from 'react'
import { addReceiver, changeReceiver } from '../api.ts'
import { t } from '../text/index.ts'
import type { AddedReceiver, ReceiverKind, ReceiverSettings } from '../types.ts'
import { Act, Dialog, Trouble, useChange } from '../ui.tsx'

const kinds = ['webhook', 'email', 'sms'] as const
const severities = ['info', 'minor', 'major', 'critical'] as const

/** What the settings of a gateway begin with, by its name. */
const gateways: Record<string, string> = {
  Twilio: 'preset: twilio\nvars: {account: ACCOUNT, from: "+15550100"}\nauth: {user: ACCOUNT, password: "TOKEN"}',
  Vonage: 'preset: vonage\nvars: {key: KEY, secret: "SECRET", from: Belfry}',
  'Huawei Cloud SMN': 'preset: huawei-smn\nvars: {region: REGION, project: PROJECT}\nauth: {user: ACCESSKEY, password: "SECRETKEY"}',
  HTTP: 'url: https://HOST/send\nauth: {token: "TOKEN"}\nform: {to: "{{ .To }}", text: "{{ .Text }}"}',
}

function Input({ label, ...input }: { label: string } & InputHTMLAttributes<HTMLInputElement>) {
  return (
    <label className="ask">
      {label}
      <input autoComplete={input.type === 'password' ? 'new-password' : 'off'} spellCheck={false} {...input} />
    </label>
  )
}

/** `before` is the receiver as it is, if it has this kind. */
type FieldsProps = { before: AddedReceiver | undefined }

const WebhookFields = ({ before }: FieldsProps) => (
  <>
    <Input label="URL" name="url" type="url" required={!before} />
    <Input label={t('receiver.token')} name="token" type="password" />
    {before && <small>{t('receiver.keep.webhook')}</small>}
  </>
)

const EmailFields = ({ before }: FieldsProps) => (
  <>
    <Input label={t('receiver.addresses')} name="to" required defaultValue={before?.to?.join(', ')} />
    <Input label={t('receiver.from')} name="from" required defaultValue={before?.from} />
    <Input label={t('receiver.smarthost')} name="smarthost" required defaultValue={before?.smarthost} placeholder="mail.example.org:587" />
    <label className="ask">
      {t('receiver.tls')}
      <select name="tls" defaultValue={before?.tls}>
        <option value="starttls">STARTTLS</option>
        <option value="tls">TLS</option>
        <option value="none">{t('receiver.tls.none')}</option>
      </select>
    </label>
    <Input label={t('receiver.username')} name="username" defaultValue={before?.username} />
    <Input label={t('signin.password')} name="password" type="password" />
    {before?.username && <small>{t('receiver.keep.email')}</small>}
  </>
)

function SmsFields({ before }: FieldsProps) {
  const [gateway, setGateway] = useState('')
  return (
    <>
      <Input label={t('receiver.numbers')} name="to" required defaultValue={before?.to?.join(', ')} placeholder="+4915550101" />
      <label className="ask">
        {t('receiver.template')}
        <select onChange={(e) => setGateway(gateways[e.target.value] ?? '')}>
          <option value="">–</option>
          {Object.keys(gateways).map((name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
      </label>
      <label className="ask">
        <span>{t('receiver.gateway')}</span>
        <textarea
          name="gateway"
          aria-label={t('receiver.gateway')}
          className="mono"
          rows={4}
          spellCheck={false}
          required={!before}
          value={gateway}
          onChange={(e) => setGateway(e.target.value)}
        />
      </label>
      {before && <small>{t('users.keep')}</small>}
    </>
  )
}

const fieldsOf = { webhook: WebhookFields, email: EmailFields, sms: SmsFields }

function settingsOf(form: FormData): ReceiverSettings & { name: string } {
  const { to, only_named, ...texts } = Object.fromEntries(form) as Record<string, string>
  return { ...(texts as { name: string; kind: ReceiverKind }), only_named: !!only_named, ...(to && { to: to.split(/[,;]/) }) }
}

export function ReceiverDialog({ before, onClose }: { before?: AddedReceiver; onClose: () => void }) {
  const [kind, setKind] = useState<ReceiverKind>(before?.kind ?? 'webhook')
  const save = useChange(
    (form: FormData) => (before ? changeReceiver(before.name, settingsOf(form)) : addReceiver(settingsOf(form))),
    onClose,
  )
  const submit = (e: FormEvent<HTMLFormElement>) => {
    e.preventDefault()
    save.mutate(new FormData(e.currentTarget))
  }
  const Fields = fieldsOf[kind]
  return (
    <Dialog title={before ? t('receiver.change', { name: before.name }) : t('receiver.new')} onClose={onClose}>
      <form onSubmit={submit}>
        {!before && <Input label={t('col.name')} name="name" required maxLength={100} />}
        <label className="ask">
          {t('receiver.kind')}
          <select name="kind" value={kind} onChange={(e) => setKind(e.target.value as ReceiverKind)}>
            {kinds.map((k) => (
              <option key={k} value={k}>
                {t(`receiver.kind.${k}`)}
              </option>
            ))}
          </select>
        </label>
        <Fields before={before?.kind === kind ? before : undefined} />
        <label className="ask">
          {t('receiver.severity')}
          <select name="min_severity" defaultValue={before?.min_severity}>
            {severities.map((s) => (
              <option key={s} value={s === 'info' ? '' : s}>
                {t(`severity.${s}`)}
              </option>
            ))}
          </select>
        </label>
        <label className="check">
          <input type="checkbox" name="only_named" defaultChecked={before?.only_named} /> {t('receiver.onlynamed')}
        </label>
        <Trouble error={save.error} />
        <div className="row">
          <Act may={before ? 'dms:receiver:modify' : 'dms:receiver:create'} kind="go" submit busy={save.isPending}>
            {t(before ? 'save' : 'receiver.create')}
          </Act>
          <button type="button" onClick={onClose}>
            {t('cancel')}
          </button>
        </div>
      </form>
    </Dialog>
  )
}
