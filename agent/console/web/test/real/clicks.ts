// How many clicks the usual tasks take from the overview.
import { expect } from 'vitest'
import type { Cluster } from './cluster.ts'
import type { Mouse } from './driver.ts'
import { password } from './program.ts'

type Step = (u: Mouse) => Promise<unknown>
type Action = 'go' | 'follow' | 'press' | 'type' | 'submit' | 'confirm' | 'sees'
const step =
  <A extends Action>(action: A) =>
  (...args: Parameters<Mouse[A]>): Step =>
  (u) =>
    Reflect.apply(u[action], u, args)
const [go, follow, press, type] = [step('go'), step('follow'), step('press'), step('type')]
const [submit, confirm, sees] = [step('submit'), step('confirm'), step('sees')]
const save: Step = (u) => u.save()
const enter: Step = (u) => u.page.keyboard.press('Enter')
const topic = go('Topics', 'usual')
const group = go('Consumer groups', 'usual')

const tasks: [string, number, ...Step[]][] = [
  ['see the brokers', 0, sees('up, controller')],
  ['find a topic', 2, go('Topics'), type('Name contains', 'usual'), (u) => u.rows('Topics', [/usual/])],
  ['create a topic', 3, go('Topics', 'New topic'), type('Name', 'fresh'), press('Create topic'), sees('There is no message')],
  ['see the newest messages', 2, topic, sees('order 9')],
  ['open a message', 3, topic, follow(/\d:\d/), sees('Value as text')],
  ['search messages', 3, topic, type('Contains', 'order 3'), enter, sees('1 found')],
  ['send a message', 4, topic, press('Send message…'), type('Value', 'paid'), press('Send'), sees('is stored')],
  ['see the partitions', 2, go('Topics'), follow('1', 'usual'), sees('In sync')],
  ['see the groups of a topic', 3, topic, follow('Groups'), sees('usual no members')],
  ['see the lag of groups', 1, go('Consumer groups'), sees('usual no members 1')],
  ['see the lag by partition', 2, group, (u) => u.rows('Partitions', [/10 11 1$/])],
  ['reset a group to the start', 4, group, press('Reset offsets…'), confirm('usual', /^Reset \d/)],
  ['delete a group', 4, group, press('Delete…'), confirm('usual')],
  ['empty a topic', 4, go('Topics'), follow('1', 'usual'), press('Empty…'), confirm('usual', /^Delete \d/)],
  ['change the retention', 5, topic, follow('Settings'), type('Retention, hours', '48'), save],
  ['add partitions', 5, topic, follow('Settings'), type('Partitions', '2'), save],
  ['delete a topic', 4, topic, press('Delete…'), confirm('usual')],
  ['change a parameter', 3, go('Parameters'), type('log.retention.hours', '48'), save],
  ['create a user', 4, go('Users'), press('New user'), type('Name', 'usual'), type('Password', password), submit('Create user')],
  ['limit a user', 4, go('Flow control'), press('New limit'), type('User', 'usual'), type('Read, MB/s', '1'), submit('Save')],
]

export async function usualTasks(u: Mouse, c: Cluster) {
  await c.topic('usual')
  await c.run('message consume usual --group usual')
  for (const [task, clicks, ...steps] of tasks) {
    u.clicks = 0
    for (const act of steps) await act(u)
    expect(u.clicks, task).toBe(clicks)
    await u.page.keyboard.press('Escape')
    await u.go('Overview')
  }
}
