// Handlers for maintenance, and the shutdown of a host or of the cluster.

import type { Manager } from '../../../manager/api.ts';
import {
  clusterShutdownTask,
  hostShutdownTask,
  maintenanceTask,
} from '../../../manager/request-tasks/cluster-tasks.ts';
import type { maintenanceRoutes } from '../../routes/cluster/maintenance.ts';
import { conditionOf } from '../conventions/setting-tags.ts';
import { namingTask, replyAfterTask } from '../conventions/task-replies.ts';
import type { Handlers } from '../handlers.ts';

export function maintenanceHandlers(manager: Manager): Handlers<typeof maintenanceRoutes> {
  return {
    'GET /v1/hosts/:host/maintenance': ({ params }) => manager.maintenance.status(params.host),
    'PUT /v1/hosts/:host/maintenance': async (request, reply) => {
      const status = await manager.maintenance.set(
        request.params.host,
        request.body,
        conditionOf(request),
      );
      if (status.on) namingTask(reply, (user) => maintenanceTask(manager, user, status));
      return status;
    },
    'GET /v1/cluster/ok-to-stop': ({ query }) =>
      manager.maintenance.okToStop(query.hosts.split(',')),
    'POST /v1/host/shutdown': ({ body }, reply) =>
      replyAfterTask(manager, reply, (user) => hostShutdownTask(manager, user, body)),
    'GET /v1/host/shutdown': () => manager.shutdown.hostStatus(),
    'DELETE /v1/host/shutdown': () => manager.shutdown.cancelHost(),
    'POST /v1/cluster/shutdown': ({ body }, reply) =>
      replyAfterTask(manager, reply, (user) => clusterShutdownTask(manager, user, body)),
    'GET /v1/cluster/shutdown': () => manager.shutdown.clusterStatus(),
    'DELETE /v1/cluster/shutdown': () => manager.shutdown.cancelCluster(),
  };
}
