// How full the pool is that holds the images' data. `ceph df` disregards quotas, so they are read separately.
// Ceph counts and limits whole pools, so all namespaces of a pool have the same usage.

import { HoldfastError } from '../../../model/errors.ts';
import { nearlyFullAtPercent } from '../../../model/storage/pool-survey.ts';
import type { PoolUsage } from '../../../ports/disk-provider.ts';
import type { Connection } from './connection.ts';

interface Df {
  readonly pools: readonly {
    readonly name: string;
    readonly stats: { readonly stored: number; readonly max_avail: number };
  }[];
}

/** A quota of 0 is none. It counts each object with its holes, so `current_num_bytes` can be far more than is stored. */
interface Quota {
  readonly quota_max_bytes: number;
  readonly current_num_bytes: number;
  readonly quota_max_objects: number;
  readonly current_num_objects: number;
}

interface PoolDetail {
  readonly pool_name: string;
  readonly flags_names: string;
}

const isNear = (used: number, quota: number): boolean =>
  quota > 0 && 100 * used >= nearlyFullAtPercent * quota;

export async function usageOf(connection: Connection): Promise<PoolUsage> {
  const action = "read the pool's usage";
  const { setup } = connection;
  const pool = setup.options['rbd_default_data_pool'] ?? setup.pool;
  const { pools } = await connection.query<Df>({ prefix: 'df' }, action);
  const stats = pools.find(({ name }) => name === pool)?.stats;
  if (stats === undefined) {
    throw new HoldfastError('inaccessible', `Ceph's manager has no statistics of pool ${pool}`);
  }
  // Only now: a monitor must not be asked for the quota of a pool of which it has no statistics.
  const [quota, details] = await Promise.all([
    connection.query<Quota>({ prefix: 'osd pool get-quota', pool }, action),
    connection.query<PoolDetail[]>({ prefix: 'osd pool ls', detail: 'detail' }, action),
  ]);
  const flags = details.find(({ pool_name }) => pool_name === pool)?.flags_names.split(',') ?? [];
  const isNearFull =
    flags.includes('nearfull') ||
    flags.includes('backfillfull') ||
    isNear(quota.current_num_bytes, quota.quota_max_bytes) ||
    isNear(quota.current_num_objects, quota.quota_max_objects);
  const leftBytes = (quota.quota_max_bytes || Number.POSITIVE_INFINITY) - quota.current_num_bytes;
  return {
    storedBytes: stats.stored,
    availableBytes: Math.max(0, Math.min(stats.max_avail, leftBytes)),
    ...(isNearFull && { isNearFull }),
  };
}
