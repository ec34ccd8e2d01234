// Handlers for a host's fence agent.

import type { Manager } from '../../../manager/api.ts';
import type { fenceAgentRoutes } from '../../routes/cluster/fence-agents.ts';
import { conditionOf } from '../conventions/setting-tags.ts';
import type { Handlers } from '../handlers.ts';

export function fenceAgentHandlers(manager: Manager): Handlers<typeof fenceAgentRoutes> {
  return {
    'GET /v1/hosts/:host/fence-agent': ({ params }) => manager.fenceAgents.show(params.host),
    'PUT /v1/hosts/:host/fence-agent': (request) =>
      manager.fenceAgents.set(request.params.host, request.body, conditionOf(request)),
    'DELETE /v1/hosts/:host/fence-agent': (request) =>
      manager.fenceAgents.remove(request.params.host, conditionOf(request)),
    'POST /v1/hosts/:host/fence-agent/test': ({ params }) => manager.fenceAgents.test(params.host),
  };
}
