// Client calls for the cluster's feature level.

import type { UpgradeReply } from '../../schema/cluster/upgrade.ts';
import { type ApiClient, ApiError } from './client.ts';

export function upgradeStatus(client: ApiClient): Promise<UpgradeReply> {
  return client.ask<UpgradeReply>('/v1/cluster/upgrade').catch(explainOldDaemon);
}

export function finishUpgrade(client: ApiClient): Promise<UpgradeReply> {
  const path = '/v1/cluster/upgrade/finish';
  return client.command<UpgradeReply>('POST', path, {}).catch(explainOldDaemon);
}

/** These calls take no input, so `bad-request` means that the daemon does not have the route. */
function explainOldDaemon(error: unknown): never {
  if (!(error instanceof ApiError) || error.code !== 'bad-request') throw error;
  const reply = {
    code: 'upgrade-required',
    message: 'The daemon that answered has not been upgraded: it does not know feature levels.',
    todo: 'Restart it with the new build, or ask an upgraded host with --socket.',
  };
  throw new ApiError(reply, { cause: error });
}
