// Client calls that rebalance disks.

import type {
  AutoDiskBalancingReply,
  DiskBalanceReply,
} from '../../../schema/storage/disk-balance.ts';
import type { ApiClient } from '../client.ts';

const path = '/v1/cluster/balance/disks';

export function diskBalance(client: ApiClient): Promise<DiskBalanceReply> {
  return client.ask<DiskBalanceReply>(path);
}

export function beginDiskBalance(client: ApiClient): Promise<DiskBalanceReply> {
  return client.command<DiskBalanceReply>('POST', path, {});
}

export function setAutoDiskBalancing(
  client: ApiClient,
  disks: boolean,
): Promise<AutoDiskBalancingReply> {
  return client.command<AutoDiskBalancingReply>('PUT', `${path}/auto`, { disks });
}
