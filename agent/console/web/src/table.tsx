// A table whose rows the server pages, sorts and searches. Page, order and search are in the address.
import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { useEffect, useState, type ReactNode } from 'react'
import { Link } from 'wouter'
import type { View } from './api.ts'
import { count } from './format.ts'
import { t } from './text/index.ts'
import type { Page } from './types.ts'
import { Missing, Trouble } from './ui.tsx'
import { useAddress, type Change } from './url.ts'

export interface Column<Row> {
  title: string
  cell: (row: Row) => ReactNode
  sort?: string // the field by which the server sorts
  first?: 'large' // the first click sorts from the largest down
  n?: boolean // a number
  wide?: boolean // not on a phone
  cut?: boolean // takes what room there is
}

interface TableProps<Row> {
  name: string // of the query's result in the cache, and for screen readers
  label: string
  columns: Column<Row>[]
  load: (view: View, signal: AbortSignal) => Promise<Page<Row>>
  id: (row: Row) => string
  search?: string // label of the search field; none: no search
  filters?: ReactNode // more fields beside it
  depends?: unknown // what else the rows depend on
  empty?: ReactNode // where there are no rows at all
  every?: number // reads the rows anew after so many milliseconds
  marked?: (row: Row) => boolean // the row whose detail is shown
  size?: number
  prefix?: string // of its parameters in the address, where a page has several tables
}

/** The parameters of one table in the page's address. */
function useOwnAddress(prefix = '') {
  const { params, set, link } = useAddress()
  const own = (part: Change) => Object.fromEntries(Object.entries(part).map(([name, value]) => [prefix + name, value]))
  return {
    search: params.get(prefix + 'q') ?? '',
    sort: params.get(prefix + 'sort') ?? '',
    page: Math.max(1, Number(params.get(prefix + 'page')) || 1),
    replace: (part: Change) => set(own(part), { replace: true }),
    link: (part: Change) => link(own(part)),
  }
}

export function Table<Row>(p: TableProps<Row>) {
  const { search, sort, page, replace, link } = useOwnAddress(p.prefix)
  const size = p.size ?? 50
  const view: View = { limit: size, offset: (page - 1) * size, search, sort }
  const { data, error, isPlaceholderData } = useQuery({
    queryKey: [p.name, view, p.depends],
    queryFn: ({ signal }) => p.load(view, signal),
    placeholderData: keepPreviousData,
    refetchInterval: p.every ?? false,
    staleTime: 0, // some pages take more than the rows from an answer, so each visit needs one
  })
  return (
    <>
      {(p.search || p.filters) && (
        <div className="filters" role="search" aria-label={p.label}>
          {p.search && <Search label={p.search} value={search} set={(q) => replace({ q, page: undefined })} />}
          {p.filters}
        </div>
      )}
      <Trouble error={error} />
      <Missing names={data?.missing} />
      {data?.rows.length === 0 ? (
        <p className="empty">{search ? t('table.nothing', { search }) : (p.empty ?? t('table.empty'))}</p>
      ) : (
        <div className="scroll" tabIndex={0}>
          <table aria-label={p.label} aria-busy={!data || isPlaceholderData}>
            <thead>
              <tr>
                {p.columns.map((c) => (
                  <Heading key={c.title} column={c} sort={sort} link={link} />
                ))}
              </tr>
            </thead>
            <tbody>
              {data?.rows.map((row) => (
                <tr key={p.id(row)} aria-current={p.marked?.(row) || undefined}>
                  {p.columns.map((c, i) => (
                    <Cell key={c.title} column={c} head={i === 0}>
                      {c.cell(row)}
                    </Cell>
                  ))}
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
      {data && <Pages label={p.label} page={page} size={size} total={data.total} link={link} />}
    </>
  )
}

function Pages({
  label,
  page,
  size,
  total,
  link,
}: {
  label: string
  page: number
  size: number
  total: number
  link: (part: Change) => string
}) {
  if (total <= size) return null
  return (
    <nav className="row pages" aria-label={`${label}: ${t('table.pages')}`}>
      {page > 1 && <Link href={link({ page: page === 2 ? undefined : page - 1 })}>{t('table.back')}</Link>}
      <span className="soft">
        {t('table.range', { from: count((page - 1) * size + 1), to: count(Math.min(total, page * size)), total: count(total) })}
      </span>
      {page * size < total && <Link href={link({ page: page + 1 })}>{t('table.next')}</Link>}
    </nav>
  )
}

export const classOf = (c: { n?: boolean; wide?: boolean; cut?: boolean }) =>
  [c.n && 'n', c.wide && 'wide', c.cut && 'cut'].filter(Boolean).join(' ') || undefined

export function Cell({
  column,
  head,
  children,
}: {
  column: { n?: boolean; wide?: boolean; cut?: boolean }
  head: boolean
  children: ReactNode
}) {
  return head ? (
    <th scope="row" className={classOf(column)}>
      {children}
    </th>
  ) : (
    <td className={classOf(column)}>{children}</td>
  )
}

function Heading<Row>({
  column: c,
  sort,
  link,
}: {
  column: Column<Row>
  sort: string
  link: (part: Record<string, string | undefined>) => string
}) {
  if (!c.sort)
    return (
      <th scope="col" className={classOf({ ...c, cut: false })}>
        {c.title}
      </th>
    )
  const up = sort === c.sort
  const down = sort === '-' + c.sort
  const next = c.first === 'large' ? (down ? c.sort : '-' + c.sort) : up ? '-' + c.sort : c.sort
  return (
    <th scope="col" className={classOf({ ...c, cut: false })} aria-sort={up ? 'ascending' : down ? 'descending' : undefined}>
      <Link href={link({ sort: next, page: undefined })}>
        {c.title}
        <span aria-hidden="true">{up ? ' ↑' : down ? ' ↓' : ''}</span>
      </Link>
    </th>
  )
}

/** Searches a moment after the last key, so that a word is one request. */
function Search({ label, value, set }: { label: string; value: string; set: (text: string) => void }) {
  const [text, setText] = useState(value)
  useEffect(() => setText(value), [value])
  useEffect(() => {
    if (text === value) return
    const timer = setTimeout(() => set(text), 250)
    return () => clearTimeout(timer)
  }, [text]) // only typing starts the search
  return (
    <label className="grow">
      {label}
      <input type="search" value={text} onChange={(e) => setText(e.target.value)} spellCheck={false} />
    </label>
  )
}
