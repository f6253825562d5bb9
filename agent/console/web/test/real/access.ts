// Tasks about users, permissions and flow control.
import { readFileSync } from 'node:fs'
import { expect } from 'vitest'
import { eventually } from '../browser.ts'
import type { Cluster } from './cluster.ts'
import { apiOf, including, markup, password } from './program.ts'
import type { Tasks } from './session.ts'

const megabyte = 2 ** 20

/** Runs a command as a user of Kafka. */
function runAs(c: Cluster, user: string, secret: string, command: string) {
  const text = readFileSync(c.env.BELFRY_COMMAND_CONFIG!, 'utf8').replace(/username=.*;/, `username="${user}" password="${secret}";`)
  return c.run(command, ['--command-config', c.file(`security-1/client/${user}.properties`, text)])
}

export const accessTasks: Tasks = {
  async 'a user is created, gets a permission and a new password, and is deleted'(u, c, name) {
    await c.topic(name)
    await u.go('Users')
    await u.press('New user')
    await u.type('Name', name)
    await u.type('Password', password)
    await u.inspect('newuser', '8 to 32 characters')
    await u.submit('Create user')

    await u.go('Topics', name, 'Permissions')
    await u.type('User', name)
    await u.choose('May', 'subscribe')
    await u.press('Add')
    await u.inspect('permissions', 'What changes')
    await u.save()
    await eventually(() => expect(runAs(c, name, password, `message produce ${name} --value x`)).rejects.toThrow(/AUTHORIZATION/))

    await u.go('Users')
    await u.inspect('users', `${name} SCRAM`)
    await u.press('Password…', name)
    await u.type('New password', password + 'b')
    await u.submit('Save')
    expect(await eventually(() => runAs(c, name, password + 'b', `message consume ${name}`))).toContain('order 9')
    await u.press('Delete…', name)
    await u.confirm(name)
    await c.api.has(`users?search=${name}`, { total: 0 })
  },

  async 'a user of the console is created with a new policy'(u, c, name) {
    await u.go('Users', 'Console')
    await u.press('New policy…')
    await u.type('Name', name)
    await u.inspect('policy', 'Statements as JSON')
    await u.submit('Save')
    await u.press('New user')
    await u.type('Name', name)
    await u.type('Password', password)
    await u.toggle(name)
    await u.submit('Create user')
    await u.inspect('consoleusers', `${name} ${name}`)
    await c.own.has(`api-users?search=${name}`, { api_users: [{ policies: [name] }] })
  },

  async 'a token is made'(u, c, name) {
    await u.go('admin')
    await u.type('Name', name)
    await u.press('New token')
    await u.inspect('account', 'Copy it now')
    const api = await apiOf(new URL(c.link).origin, await u.page.locator('[role=status] code').innerText())
    await api.has('me/permissions', { user_name: 'admin' })
  },

  async 'a limit of a client ID for every user is set, changed and removed'(u, c, name) {
    const client = name + markup
    const limits = `kafka-user-client-quota?search=${name}`
    await u.go('Flow control')
    await u.press('New limit')
    await u.type('User', '*')
    await u.type('Client ID', client)
    await u.press('Save')
    await u.inspect('newquota', 'Set at least one of the two limits')
    await u.type('Write, MB/s', '2')
    await u.submit('Save')
    await c.api.has(limits, { quotas: [{ client, 'user-default': true, 'producer-byte-rate': 2 * megabyte }] })
    await u.press('Change…', name)
    await u.type('Read, MB/s', '0.5')
    await u.submit('Save')
    await c.api.has(limits, { quotas: [{ 'producer-byte-rate': 2 * megabyte, 'consumer-byte-rate': megabyte / 2 }] })
    await u.inspect('quotas', `${client} 2 MB/s 0.5 MB/s`)
    await u.press('Remove', name)
    await c.api.has(limits, { quotas: [] })
    await c.own.has('tasks', { tasks: including({ params: expect.stringContaining(name), status: 'SUCCESS' }) })
  },

  async 'the usage view finds the busiest client and topic, and the topic gets a limit'(u, c) {
    await c.run('message produce orders --partition 0', [], 'x'.repeat(megabyte / 2))
    const { partitions } = await c.api.get('topics/orders/partitions')
    const busiest = async (row: RegExp) => {
      await u.choose('Brokers', String(partitions[0].leader))
      await u.choose('Direction', 'Write')
      await u.filter('Above % of all', '51')
      await u.rows('Who uses most', [row])
    }
    await u.go('Flow control')
    await busiest(/^admin belfry/)
    await u.filter('Above MB/s', '1000')
    await u.sees('Nothing has as much traffic')
    await u.follow('Topics')
    await busiest(/^orders [1-9]/)
    await u.press('New limit')
    await u.type('Topic', 'orders')
    await u.type('Read, MB/s', '3')
    await u.submit('Save')
    await c.api.has('kafka-topic-quota', { quotas: [{ topic: 'orders', 'consumer-byte-rate': 3 * megabyte }] })
    await u.inspect('usage', 'orders no limit 3 MB/s')
    await u.press('Remove')
    await c.api.has('kafka-topic-quota', { quotas: [] })
  },
}
