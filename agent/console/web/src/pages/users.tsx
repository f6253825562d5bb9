// The users of the cluster, with whom clients log in, and those of the console.
import { useQuery } from '@tanstack/react-query'
import { useState, type FormEvent } from 'react'
import * as api from '../api.ts'
import { when } from '../format.ts'
import { useManager, useMe, type Action } from '../me.ts'
import { Table } from '../table.tsx'
import { t } from '../text/index.ts'
import type { ApiUser, User } from '../types.ts'
import { Act, Confirm, Dialog, Head, Tabs, Trouble, useChange, useTitle } from '../ui.tsx'
import { useAddress } from '../url.ts'
import { Policies } from './policies.tsx'

type Open = { kind: 'new' } | { kind: 'change' | 'delete'; name: string; policies?: string[] } | undefined

export function Users() {
  useTitle(t('nav.users'))
  const { params } = useAddress()
  const { own } = useManager() // it has no users of Kafka
  const console = own || params.get('of') === 'console'
  const [open, setOpen] = useState<Open>()
  const may: Action = console ? 'dms:access:manage' : 'dms:user:create'
  const hidden = useMe().forbids('dms:access:manage') // the lists need it, too; the button says so
  return (
    <>
      <Head
        title={t('nav.users')}
        side={
          <div className="row">
            <Act may={may} kind="go" onClick={() => setOpen({ kind: 'new' })}>
              {t('users.new')}
            </Act>
          </div>
        }
      />
      {!own && (
        <Tabs
          label={t('nav.users')}
          tabs={[
            { href: '/users', text: t('users.cluster'), current: !console },
            { href: '/users?of=console', text: t('users.console'), current: console },
          ]}
        />
      )}
      <p className="soft">{t(console ? 'users.console.means' : 'users.cluster.means')}</p>
      {console ? !hidden && <ConsoleUsers open={setOpen} /> : <ClusterUsers open={setOpen} />}
      {console && !hidden && <Policies />}
      {open && open.kind !== 'delete' && (
        <Form
          console={console}
          name={'name' in open ? open.name : undefined}
          policies={'policies' in open ? open.policies : undefined}
          onClose={() => setOpen(undefined)}
        />
      )}
      {open?.kind === 'delete' && (
        <Confirm
          title={t('users.delete', { name: open.name })}
          name={open.name}
          what="confirm.user"
          act={t('delete')}
          may={console ? 'dms:access:manage' : 'dms:user:delete'}
          change={() => (console ? api.deleteApiUser(open.name) : api.deleteUser(open.name))}
          onClose={() => setOpen(undefined)}
        >
          <p>{t(console ? 'users.console.lost' : 'users.cluster.lost', { name: open.name })}</p>
        </Confirm>
      )}
    </>
  )
}

function ClusterUsers({ open }: { open: (o: Open) => void }) {
  return (
    <section aria-label={t('users.cluster')}>
      <Table<User>
        name="users"
        label={t('users.cluster')}
        search={t('search.name')}
        load={api.users}
        id={(u) => u.user_name}
        empty={t('users.none')}
        columns={[
          { title: t('col.name'), sort: 'user_name', cell: (u) => u.user_name },
          { title: t('users.mechanisms'), wide: true, cell: (u) => u.mechanisms.join(', ') },
          {
            title: t('col.change'),
            n: true,
            cell: (u) => (
              <span className="row end">
                <Act may="dms:user:modify" kind="quiet" onClick={() => open({ kind: 'change', name: u.user_name })}>
                  {t('users.password')}
                </Act>
                <Act
                  may="dms:user:delete"
                  kind="quiet"
                  why={u.default_app ? t('users.first') : undefined}
                  onClick={() => open({ kind: 'delete', name: u.user_name })}
                >
                  {t('delete.ask')}
                </Act>
              </span>
            ),
          },
        ]}
      />
    </section>
  )
}

function ConsoleUsers({ open }: { open: (o: Open) => void }) {
  const me = useMe().data?.user_name
  return (
    <section aria-label={t('users.console')}>
      <Table<ApiUser>
        name="apiusers"
        label={t('users.console')}
        search={t('search.name')}
        load={api.apiUsers}
        id={(u) => u.user_name}
        columns={[
          { title: t('col.name'), sort: 'user_name', cell: (u) => u.user_name },
          { title: t('users.policies'), cell: (u) => u.policies.join(', ') },
          { title: t('users.last'), wide: true, cell: (u) => when(u.last_login_at) },
          {
            title: t('col.change'),
            n: true,
            cell: (u) => (
              <span className="row end">
                <Act may="dms:access:manage" kind="quiet" onClick={() => open({ kind: 'change', name: u.user_name, policies: u.policies })}>
                  {t('change.ask')}
                </Act>
                <Act
                  may="dms:access:manage"
                  kind="quiet"
                  why={u.user_name === me ? t('users.self') : undefined}
                  onClick={() => open({ kind: 'delete', name: u.user_name })}
                >
                  {t('delete.ask')}
                </Act>
              </span>
            ),
          },
        ]}
      />
    </section>
  )
}

/** Creates a user, or changes the password and policies of one. */
function Form({
  console,
  name,
  policies,
  onClose,
}: {
  console: boolean
  name: string | undefined
  policies: string[] | undefined
  onClose: () => void
}) {
  const all = useQuery({ queryKey: ['policies'], queryFn: ({ signal }) => api.policies(signal), enabled: console }).data
  const save = useChange((form: FormData) => {
    const text = (field: string) => String(form.get(field) ?? '')
    const password = text('password')
    const chosen = form.getAll('policy').map(String)
    const user = name ?? text('name')
    if (console && name) return api.changeApiUser(user, { policies: chosen, ...(password && { user_passwd: password }) })
    if (console) return api.createApiUser({ user_name: user, user_passwd: password, policies: chosen })
    return name ? api.changeUserPassword(user, password) : api.createUser({ user_name: user, user_passwd: password })
  }, onClose)
  const submit = (e: FormEvent<HTMLFormElement>) => {
    e.preventDefault()
    save.mutate(new FormData(e.currentTarget))
  }
  const may: Action = console ? 'dms:access:manage' : name ? 'dms:user:modify' : 'dms:user:create'
  return (
    <Dialog title={name ? t('users.change', { name }) : t('users.new')} onClose={onClose}>
      <form onSubmit={submit}>
        {!name && (
          <label className="ask">
            {t('col.name')}
            <input name="name" required maxLength={64} autoComplete="off" spellCheck={false} autoFocus />
          </label>
        )}
        <label className="ask">
          {t(name ? 'signin.new' : 'signin.password')}
          <input name="password" type="password" required={!name || !console} autoComplete="new-password" autoFocus={!!name} />
        </label>
        <small>
          {t('password.rule')} {name && console && t('users.keep')}
        </small>
        {console && (
          <fieldset>
            <legend>{t('users.policies')}</legend>
            {all?.map((p) => (
              <label key={p.name} className="check">
                <input type="checkbox" name="policy" value={p.name} defaultChecked={policies?.includes(p.name)} /> {p.name}
              </label>
            ))}
          </fieldset>
        )}
        <Trouble error={save.error} />
        <div className="row">
          <Act may={may} kind="go" submit busy={save.isPending}>
            {t(name ? 'save' : 'users.create')}
          </Act>
          <button type="button" onClick={onClose}>
            {t('cancel')}
          </button>
        </div>
      </form>
    </Dialog>
  )
}
