// Handlers for the rolling update of a cluster.

import type { Manager } from '../../../manager/api.ts';
import { updateTask } from '../../../manager/request-tasks/cluster-tasks.ts';
import type { updateRoutes } from '../../routes/cluster/update.ts';
import { namingTask } from '../conventions/task-replies.ts';
import type { Handlers } from '../handlers.ts';

export function updateHandlers(manager: Manager): Handlers<typeof updateRoutes> {
  return {
    'GET /v1/cluster/update': () => manager.update.status(),
    'POST /v1/cluster/update/plan': ({ body }) => manager.update.plan(body),
    'POST /v1/cluster/update': async ({ body }, reply) => {
      const status = await manager.update.begin(body);
      namingTask(reply, (user) => updateTask(manager, user));
      return status;
    },
    'POST /v1/cluster/update/pause': () => manager.update.pause(),
    'POST /v1/cluster/update/resume': async ({ body }, reply) => {
      const status = await manager.update.resume(body);
      namingTask(reply, (user) => updateTask(manager, user));
      return status;
    },
    'POST /v1/cluster/update/cancel': () => manager.update.cancel(),
    'GET /v1/cluster/software': () => manager.update.software(),
    'GET /v1/hosts/:host/update-log': ({ params }) => manager.update.output(params.host),
  };
}
