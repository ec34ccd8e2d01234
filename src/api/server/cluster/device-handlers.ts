// Handlers for draining and removing a host's devices, for requiring that they are encrypted, and for repair's share of them.

import type { Manager } from '../../../manager/api.ts';
import { deviceDrainTask } from '../../../manager/request-tasks/cluster-tasks.ts';
import type { deviceRoutes } from '../../routes/cluster/devices.ts';
import { conditionOf } from '../conventions/setting-tags.ts';
import { namingTask } from '../conventions/task-replies.ts';
import type { Handlers } from '../handlers.ts';

export function deviceHandlers(manager: Manager): Handlers<typeof deviceRoutes> {
  return {
    'GET /v1/hosts/:host/devices/:device/drain': ({ params }) =>
      manager.deviceDrains.status(params.host, params.device),
    'PUT /v1/hosts/:host/devices/:device/drain': async ({ params, body }, reply) => {
      const status = await manager.deviceDrains.start(params.host, params.device, body);
      namingTask(reply, (user) => deviceDrainTask(manager, user, status));
      return status;
    },
    'DELETE /v1/hosts/:host/devices/:device/drain': ({ params }) =>
      manager.deviceDrains.cancel(params.host, params.device),
    'DELETE /v1/hosts/:host/devices/:device': ({ params, query }) =>
      manager.deviceDrains.remove(params.host, params.device, { force: query.force === 'true' }),
    'GET /v1/found-replicas': () => manager.foundReplicas(),
    'POST /v1/hosts/:host/found-replicas/discard': ({ params, body }) =>
      manager.discardFound(params.host, body),
    'GET /v1/cluster/encryption': () => manager.encryption.status(),
    'PUT /v1/cluster/encryption': ({ body }) => manager.encryption.set(body),
    'GET /v1/cluster/repair': () => manager.repairs.status(),
    'PUT /v1/cluster/repair/partial-replicas': ({ body }) =>
      manager.repairs.setPartialReplicas(body.enabled),
    'PATCH /v1/cluster/repair': (request) =>
      manager.repairs.setPriority(request.body.priority, conditionOf(request)),
  };
}
