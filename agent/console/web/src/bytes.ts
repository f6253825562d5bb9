// Bytes of messages as text.

export function fromBase64(text: string): Uint8Array {
  return Uint8Array.from(atob(text), (c) => c.charCodeAt(0))
}

/** Lines of offset, eight bytes, and the same as characters; at most so many lines. */
export function hex(data: Uint8Array, lines = 64): string {
  const out: string[] = []
  for (let at = 0; at < data.length && out.length < lines; at += 8) {
    const row = [...data.subarray(at, at + 8)]
    const digits = row.map((b) => b.toString(16).padStart(2, '0')).join(' ')
    const text = row.map((b) => (b > 31 && b < 127 ? String.fromCharCode(b) : '.')).join('')
    out.push(`${at.toString(16).padStart(4, '0')}  ${digits.padEnd(23)}  ${text}`)
  }
  return out.join('\n')
}

export const toBase64 = (data: Uint8Array): string => btoa(Array.from(data, (b) => String.fromCharCode(b)).join(''))
