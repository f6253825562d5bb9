// What surrounds every page: the navigation, the cluster's name, how many alarms fire, and the user's choices.
import { useQuery } from '@tanstack/react-query'
import { useEffect, useRef, type ReactNode } from 'react'
import { Link, useLocation } from 'wouter'
import { instance } from './api.ts'
import { ApiError } from './call.ts'
import { useFiring } from './firing.ts'
import { exact, zoneName } from './format.ts'
import { useManager, useMe } from './me.ts'
import { usePast } from './past.tsx'
import { change, usePrefs, type Prefs } from './prefs.ts'
import { t, type Key } from './text/index.ts'
import type { Instance } from './types.ts'

const places: [string, Key][][] = [
  [
    ['/', 'nav.overview'],
    ['/alarms', 'nav.alarms'],
    ['/charts', 'nav.charts'],
  ],
  [
    ['/topics', 'nav.topics'],
    ['/groups', 'nav.groups'],
    ['/disk', 'nav.disk'],
  ],
  [
    ['/brokers', 'nav.brokers'],
    ['/balance', 'nav.balance'],
    ['/parameters', 'nav.parameters'],
    ['/tags', 'nav.tags'],
  ],
  [
    ['/users', 'nav.users'],
    ['/quotas', 'nav.quotas'],
    ['/certificates', 'nav.certificates'],
    ['/connect', 'nav.connect'],
  ],
  [
    ['/tasks', 'nav.tasks'],
    ['/audit', 'nav.audit'],
  ],
]

/** The pages of a manager itself. */
const managers: typeof places = [
  [['/', 'nav.instances']],
  [
    ['/users', 'nav.users'],
    ['/tasks', 'nav.tasks'],
    ['/audit', 'nav.audit'],
  ],
]

export const useInstance = () =>
  useQuery({ queryKey: ['instance'], queryFn: ({ signal }) => instance(signal), staleTime: 60000, enabled: !useManager().own }).data

/** Reports whether a place in the navigation holds a path: /topic/orders belongs to Topics, /rules to Alarms. */
export function holds(place: string, path: string): boolean {
  if (place === '/') return path === '/'
  return (
    path.startsWith(place) ||
    (/^\/(topic|group|alarm)s$/.test(place) && path.split('/')[1] === place.slice(1, -1)) ||
    (place === '/alarms' && /^\/(rule|receivers)/.test(path))
  )
}

/** The cluster's name; empty where it has only an ID. */
const nameOf = (i: Instance) => (i.name === i.instance_id ? '' : i.name)

const aboutOf = (i: Instance) => [nameOf(i), /^\d/.test(i.engine_version ?? '') && 'Kafka ' + i.engine_version].filter(Boolean).join(', ')

export function Frame({ children }: { children: ReactNode }) {
  const firing = useFiring()
  const cluster = useInstance()
  const past = usePast()
  const manager = useManager()
  const [path] = useLocation()
  const nav = useRef<HTMLElement>(null)
  const main = useRef<HTMLElement>(null)
  const before = useRef(path)
  useEffect(() => {
    if (before.current === path) return
    before.current = path
    nav.current?.hidePopover?.()
    window.scrollTo(0, 0)
    // A screen reader goes on at the new page, or in the field that the page begins with.
    if (!main.current?.querySelector('input:focus')) main.current?.focus({ preventScroll: true })
  }, [path])
  const n = firing.data?.length ?? 0
  return (
    <>
      <a className="skip" href="#main">
        {t('frame.skip')}
      </a>
      <header className="bar">
        <b>Belfry</b> <small>{cluster && nameOf(cluster)}</small>
        {n > 0 && (
          <Link className="badge bad" href="/alarms">
            {t('frame.firing', { n })}
          </Link>
        )}
        <button type="button" popoverTarget="nav">
          {t('frame.menu')}
        </button>
      </header>
      <nav className="nav" id="nav" popover="auto" ref={nav} aria-label={t('frame.main')}>
        <p>
          <b>Belfry</b>
          <small>{cluster && aboutOf(cluster)}</small>
        </p>
        {manager.managed && (
          <ul>
            <li>
              <a href="/">{t('nav.instances')}</a>
            </li>
            <li>
              <Link href="/instance" aria-current={holds('/instance', path) ? 'page' : undefined}>
                {t('nav.instance')}
              </Link>
            </li>
          </ul>
        )}
        {(manager.own ? managers : places).map((group) => (
          <ul key={group[0]![0]}>
            {group
              .filter(([href]) => past || href !== '/charts')
              .map(([href, text]) => (
                <li key={href}>
                  <Link href={href} aria-current={holds(href, path) ? 'page' : undefined}>
                    {t(text)}
                    {href === '/alarms' && n > 0 && (
                      <span className="badge bad">
                        {n}
                        <span className="hidden"> {t('frame.fire')}</span>
                      </span>
                    )}
                  </Link>
                </li>
              ))}
          </ul>
        ))}
        <Choices />
      </nav>
      <main id="main" ref={main} tabIndex={-1}>
        {firing.error instanceof ApiError && firing.error.status === 0 && (
          <p className="notice" role="alert">
            {t('frame.lost', { time: exact(new Date(firing.dataUpdatedAt)) })}
          </p>
        )}
        {children}
      </main>
    </>
  )
}

const themes: Prefs['theme'][] = ['system', 'light', 'dark']

function Choices() {
  const prefs = usePrefs()
  const { data } = useMe()
  const theme = themes[(themes.indexOf(prefs.theme) + 1) % themes.length]!
  return (
    <small className="choices">
      <span>
        <Link href="/account">{data?.user_name}</Link>
        {data?.policies.length ? ', ' + data.policies.join(', ') : ''}
      </span>
      <button type="button" className="quiet" onClick={() => change({ zone: prefs.zone === 'UTC' ? 'local' : 'UTC' })}>
        {t('frame.zone', { zone: zoneName() })}
      </button>
      <button type="button" className="quiet" onClick={() => change({ theme })}>
        {t(`frame.theme.${prefs.theme}`)}
      </button>
      <Languages />
    </small>
  )
}

export function Languages() {
  const { language } = usePrefs()
  return language === 'zh' ? (
    <button type="button" className="quiet" lang="en" onClick={() => change({ language: 'en' })}>
      English
    </button>
  ) : (
    <button type="button" className="quiet" lang="zh-Hans" onClick={() => change({ language: 'zh' })}>
      简体中文
    </button>
  )
}
