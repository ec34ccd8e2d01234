// Handlers for the networks of the hosts.

import type { Manager } from '../../../manager/api.ts';
import { networkChangeTask } from '../../../manager/request-tasks/cluster-tasks.ts';
import type { hostNetworkRoutes } from '../../routes/network/host-networks.ts';
import { namingTask } from '../conventions/task-replies.ts';
import type { Handlers } from '../handlers.ts';

export function hostNetworkHandlers(manager: Manager): Handlers<typeof hostNetworkRoutes> {
  return {
    'GET /v1/network': () => manager.hostNetworks.hosts(),
    'GET /v1/network/file': () => manager.hostNetworks.file(),
    'POST /v1/network/plan': ({ body }) => manager.hostNetworks.plan(body),
    'GET /v1/network/change': () => manager.hostNetworks.status(),
    'POST /v1/network/change': async ({ body }, reply) => {
      const status = await manager.hostNetworks.begin(body);
      namingTask(reply, (user) => networkChangeTask(manager, user));
      return status;
    },
    'POST /v1/network/change/cancel': () => manager.hostNetworks.cancel(),
  };
}
