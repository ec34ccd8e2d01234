// How full the pool is that holds the images' data. `ceph df` disregards quotas, so they are read from the osdmap.

import { HoldfastError } from '../../../model/errors.ts';
import { nearlyFullAtPercent } from '../../../model/storage/pool-survey.ts';
import type { PoolUsage } from '../../../ports/disk-provider.ts';
import type { Connection } from './connection.ts';

interface Df {
  readonly pools: readonly {
    readonly name: string;
    readonly stats: {
      readonly stored: number;
      readonly max_avail: number;
      readonly objects: number;
    };
  }[];
}

/** A quota of 0 is none. */
interface PoolDetail {
  readonly pool_name: string;
  readonly flags_names: string;
  readonly quota_max_bytes: number;
  readonly quota_max_objects: number;
}

export async function usageOf(connection: Connection): Promise<PoolUsage> {
  const action = "read the pool's usage";
  const [{ pools }, details] = await Promise.all([
    connection.query<Df>({ prefix: 'df' }, action),
    connection.query<PoolDetail[]>({ prefix: 'osd pool ls', detail: 'detail' }, action),
  ]);
  const { options, pool } = connection.setup;
  const dataPool = options['rbd_default_data_pool'] ?? pool;
  const stats = pools.find(({ name }) => name === dataPool)?.stats;
  if (stats === undefined) {
    throw new HoldfastError('inaccessible', `Ceph's manager has no statistics of pool ${dataPool}`);
  }
  const detail = details.find(({ pool_name }) => pool_name === dataPool);
  const maxBytes = detail?.quota_max_bytes || Number.POSITIVE_INFINITY;
  const maxObjects = detail?.quota_max_objects || Number.POSITIVE_INFINITY;
  const flags = detail?.flags_names.split(',') ?? [];
  const isNearFull =
    flags.includes('nearfull') ||
    flags.includes('backfillfull') ||
    100 * stats.objects >= nearlyFullAtPercent * maxObjects;
  return {
    storedBytes: stats.stored,
    availableBytes: Math.max(0, Math.min(stats.max_avail, maxBytes - stats.stored)),
    ...(isNearFull && { isNearFull }),
  };
}
