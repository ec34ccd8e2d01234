// Client calls for the cluster's feature level.

import type { ApiClient } from '../client.ts';
import type { UpgradeReply } from '../schema/upgrade.ts';

export function upgradeStatus(client: ApiClient): Promise<UpgradeReply> {
  return client.ask('/v1/cluster/upgrade');
}

export function finishUpgrade(client: ApiClient): Promise<UpgradeReply> {
  return client.command('POST', '/v1/cluster/upgrade/finish', {});
}
