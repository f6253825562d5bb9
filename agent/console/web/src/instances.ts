// The operations of a manager, which creates clusters and ends them.
import { list, type View } from './api.ts'
import { get, path, post, put, remove, type Query } from './call.ts'
import { instanceId } from './place.ts'
import type { Instance, Product, Tag } from './types.ts'

const all = '/v2/default/instances'

export const instances = (v: View, filter: Query, s?: AbortSignal) => list<Instance>(all, 'instances', v, filter, s)
export const products = (s?: AbortSignal) => get<{ versions: string[]; products: Product[] }>('/v2/kafka/products', {}, s)

export interface NewInstance {
  name: string
  description: string
  product_id: string
  engine_version: string
  broker_num: number
  storage_space?: number | undefined // GB for all brokers
  available_zones?: string[]
  ssl_enable: boolean
  disk_encrypted_enable: boolean
  enable_auto_topic: boolean
  retention_policy: 'time_base' | 'produce_reject'
  tags?: Tag[]
}

export const createInstance = (i: NewInstance) => post<{ instance_id: string; job_id: string }>(all, i)
export const describeInstance = (change: { name?: string; description?: string; retention_policy?: string }) =>
  put<void>(`${all}/${instanceId}`, change)
export const extendInstance = (change: { new_broker_num?: number; new_storage_space?: number; new_product_id?: string }) =>
  post<{ job_id: string }>(`/v2/default/kafka/instances/${instanceId}/extend`, change)
export const restartInstance = (change: { brokers?: number[]; accept_offline?: boolean }) =>
  post<{ job_id: string }>(`${all}/${instanceId}/restart`, change)
export const deleteInstance = (id: string) => remove<void>(all + path`/${id}`)

/** Begins the restart of several clusters. The API answers 200 also where it refused some: those have a reason. */
export const restartInstances = (ids: string[]) =>
  post<{ results: { instance: string; error_msg?: string }[] }>(all + '/action', { action: 'restart', instances: ids })
