// Tasks about consumer groups.
import { expect } from 'vitest'
import { timeOf, written } from './cluster.ts'
import { markup } from './program.ts'
import type { Tasks } from './session.ts'

const pathOf = (group: string) => 'management/groups/' + encodeURIComponent(group)

export const groupTasks: Tasks = {
  async 'a group shows its coordinator and members, and cannot be reset or deleted while it has some'(u, c, name) {
    await c.topic(name)
    const consumer = c.start(`message consume ${name} --group ${name} --follow`)
    await consumer.prints(/order 9/)
    const { group } = await c.api.get(pathOf(name))
    await u.go('Topics', name, 'Groups')
    await u.rows('Consumer groups', [new RegExp(`^${name} active .* ${group.coordinator_id}$`)])
    await u.inspect('topic-groups', name)
    await u.follow(name)
    await u.inspect('group', `${group.members[0].member_id} ${group.members[0].client_id} 127.0.0.1 ${name} 0`)
    expect(await u.find('button', 'Delete…').isDisabled()).toBe(true)
    await u.press('Reset offsets…')
    await u.sees('Stop the 1 member first')
    await consumer.stop('SIGKILL')
  },

  async 'the offsets of a group are reset in every way, and the group is deleted'(u, c, name) {
    const group = `${name}/${markup}`
    await c.topic(name, 2)
    await c.run(`message consume ${name} --group`, [group])
    const reset = async (to: string, offsets: number[], fill?: () => Promise<void>) => {
      await u.press('Reset offsets…')
      await u.choose('To', to)
      await fill?.()
      await u.confirm(group, /^Reset \d/)
      await c.api.has(pathOf(group), { group: { group_message_offsets: offsets.map((n) => ({ message_current_offset: n })) } })
    }
    await u.go('Consumer groups')
    await u.inspect('groups', `${group} no members 0`)
    await u.follow(group)
    await reset('Earliest', [0, 0], () => u.inspect('reset', '20 messages will be read a second time'))
    await reset('A time', [4, 4], () => u.type(/^Time/, written(timeOf(4))))
    await reset('An offset', [4, 2], () => u.choose('Partition', '1').then(() => u.type('Offset', '2')))
    await u.follow('Lag')
    await u.rows('Partitions', [/^1 .* 2 10 8$/, /^0 .* 4 10 6$/])
    await reset('Latest', [10, 10], () => u.choose('Topic', 'All'))
    await u.press('Delete…')
    await u.confirm(group)
    expect(await c.run('group list')).not.toContain(name)
  },
}
