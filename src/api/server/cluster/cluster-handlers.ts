// Handlers for the cluster as a whole, and its upgrade.

import type { Manager } from '../../../manager/api.ts';
import type { UpgradeReply } from '../../../schema/cluster/upgrade.ts';
import type { clusterRoutes } from '../../routes/cluster/cluster.ts';
import type { Handlers } from '../handlers.ts';

export function clusterHandlers(manager: Manager): Handlers<typeof clusterRoutes> {
  const withConversion = (status: UpgradeReply): UpgradeReply => ({
    ...status,
    conversion: manager.conversion(),
  });
  return {
    'GET /v1/cluster': () => manager.health.status(),
    'GET /v1/recoveries': () => manager.recoveries(),
    'GET /v1/cluster/upgrade': () => manager.upgrade.status().then(withConversion),
    'POST /v1/cluster/upgrade/finish': () => manager.upgrade.finish().then(withConversion),
  };
}
