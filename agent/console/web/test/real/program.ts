// Runs the program in a temporary folder, asks its management API, and ends what it has started.
import { execFile, spawn, type ChildProcess } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { request } from 'playwright-core'
import { expect } from 'vitest'
import { eventually, timeout } from '../browser.ts'

const program = resolve(process.env.BELFRY_PROGRAM ?? '../../../bin/belfry')

export const password = 'Night-duty-42'

/** Would be an element if a page took it for HTML. */
export const markup = '<img src=x data-markup>"&amp;'

export class Program {
  readonly dir = mkdtempSync(join(tmpdir(), 'belfry-pages-'))
  // Why not the user's environment: its contexts and BELFRY_* name other clusters.
  readonly env: Record<string, string | undefined> = { PATH: process.env.PATH, HOME: this.dir }
  private readonly children: ChildProcess[] = []

  /** Writes a file that only this user can read, and returns its path. */
  file(name: string, text: string): string {
    writeFileSync(join(this.dir, name), text, { mode: 0o600 })
    return join(this.dir, name)
  }

  /** Runs a command and returns its output; it throws if the command fails. Spaces separate the words; `more` is taken as it is. */
  async run(words: string, more: string[] = [], input = ''): Promise<string> {
    const running = promisify(execFile)(program, [...words.split(' '), ...more], { cwd: this.dir, env: this.env, timeout })
    running.child.stdin!.on('error', () => {}).end(input) // the exit status tells why a command has stopped reading
    return (await running).stdout
  }

  /** Starts a command that goes on until it is stopped. */
  start(words: string, more: string[] = []) {
    const child = spawn(program, [...words.split(' '), ...more], { cwd: this.dir, env: this.env })
    this.children.push(child)
    let output = ''
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text))
    return {
      stop: (signal: NodeJS.Signals) => stop(child, signal),
      /** Waits for a text in the output, and returns it. */
      prints: (text: RegExp) => eventually(() => text.exec(output)?.[0] ?? expect.fail(`${words} has not printed ${text}:\n${output}`)),
    }
  }

  async close() {
    await Promise.all(this.children.map((child) => stop(child, 'SIGKILL')))
    rmSync(this.dir, { recursive: true, force: true, maxRetries: 3 })
  }
}

async function stop(child: ChildProcess, signal: NodeJS.Signals) {
  if (child.kill(signal)) await once(child, 'exit')
}

export const signInLink = /https:\S+#token=\S+(?=\n)/

let port = randomInt(20000, 31000)

/** Returns a free address on loopback. Why not from the system: an outgoing connection could get that port before a node listens there. */
export async function freeAddress(): Promise<string> {
  const tried = port++
  const server = createServer().listen(tried, '127.0.0.1')
  try {
    await once(server, 'listening')
  } catch (err) {
    if ((err as NodeJS.ErrnoException).code === 'EADDRINUSE') return freeAddress()
    throw err
  }
  await once(server.close(), 'close')
  return `127.0.0.1:${tried}`
}

export const base = '/v2/-/instances/default/'

/** A client of the management API. Paths without a slash in front are below the instance. */
export async function apiOf(origin: string, token: string) {
  const client = await request.newContext({
    baseURL: origin + base,
    ignoreHTTPSErrors: true,
    extraHTTPHeaders: { 'X-Auth-Token': token },
    timeout,
  })
  const send = async (method: string, path: string, data?: object) => {
    const answer = await client.fetch(path, { method, data })
    const text = await answer.text()
    expect(answer.ok(), `${method} ${path}: ${text}`).toBe(true)
    return text && JSON.parse(text)
  }
  const get = (path: string) => send('GET', path)
  /** Waits until an answer has these fields. */
  const has = (path: string, fields: object) => eventually(async () => expect(await get(path)).toMatchObject(fields))
  return { send, get, has }
}

export type Api = Awaited<ReturnType<typeof apiOf>>

/** Matches a list of which one item has these fields. */
export const including = (fields: Record<string, unknown>) => expect.arrayContaining([expect.objectContaining(fields)])
