// Fields that filter what a page shows. Their values are parameters of the page's address.
import { useEffect, useState } from 'react'
import { exact, readTime, zoneName } from './format.ts'
import { t } from './text/index.ts'
import { useAddress } from './url.ts'

interface EntryProps {
  label: string
  value: string
  take: (text: string) => void
  fault?: (text: string) => string // why a text cannot be taken; empty: it can
  grow?: boolean
  size?: number
  placeholder?: string
}

/** A field whose text counts after Enter, which leaves the focus in it, or when it is left. */
function Entry({ label, value, take, fault, grow, ...input }: EntryProps) {
  const [text, setText] = useState(value)
  const [wrong, setWrong] = useState('')
  useEffect(() => setText(value), [value])
  const done = () => {
    const why = fault?.(text.trim()) ?? ''
    setWrong(why)
    if (!why && text.trim() !== value) take(text.trim())
  }
  return (
    <>
      <label className={grow ? 'grow' : undefined}>
        {label}
        <input
          {...input}
          value={text}
          spellCheck={false}
          autoComplete="off"
          aria-invalid={!!wrong}
          onChange={(e) => setText(e.target.value)}
          onBlur={done}
          onKeyDown={(e) => e.key === 'Enter' && done()}
        />
      </label>
      {wrong && (
        <p className="bad" role="alert">
          {wrong}
        </p>
      )}
    </>
  )
}

interface FilterProps {
  name: string // of the parameter
  label: string
}

function useFilter(name: string) {
  const { params, set } = useAddress()
  return { value: params.get(name) ?? '', take: (value: string | number | undefined) => set({ [name]: value, page: undefined }) }
}

export const TextFilter = ({ name, ...rest }: FilterProps & Omit<EntryProps, 'value' | 'take'>) => <Entry {...rest} {...useFilter(name)} />

export const NumberFilter = (p: FilterProps) => (
  <TextFilter {...p} size={6} fault={(text) => (/^(\d+\.?\d*|\.\d+)?$/.test(text) ? '' : t('number.wrong'))} />
)

/** One end of a time range. The address has milliseconds since 1970. */
export function TimeFilter({ name, end, required }: { name: string; end: 'from' | 'to'; required?: boolean }) {
  const { value, take } = useFilter(name)
  return (
    <Entry
      label={t(`range.${end}`, { zone: zoneName() })}
      size={19}
      value={value && exact(Number(value))}
      take={(text) => take(readTime(text)?.getTime())}
      fault={(text) => ((text || required) && !readTime(text) ? t('time.wrong') : '')}
    />
  )
}

/** A choice of values, each with its text. Without a parameter in the address it shows `usual`, by default "All". */
export function ChoiceFilter({ name, label, usual, choices }: FilterProps & { usual?: string; choices: [string, string][] }) {
  const { value, take } = useFilter(name)
  return (
    <label>
      {label}
      <select value={value} onChange={(e) => take(e.target.value)}>
        <option value="">{usual ?? t('all')}</option>
        {choices.map(([choice, text]) => (
          <option key={choice} value={choice}>
            {text}
          </option>
        ))}
      </select>
    </label>
  )
}
