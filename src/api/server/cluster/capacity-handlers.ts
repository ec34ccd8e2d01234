// Handlers for what-if, admission control, and the balancing of VMs and disks.

import type { Manager } from '../../../manager/api.ts';
import { diskBalanceTask } from '../../../manager/request-tasks/cluster-tasks.ts';
import { hostId } from '../../../model/ids.ts';
import type { capacityRoutes } from '../../routes/cluster/capacity.ts';
import { conditionOf } from '../conventions/setting-tags.ts';
import { namingTask } from '../conventions/task-replies.ts';
import type { Handlers } from '../handlers.ts';

export function capacityHandlers(manager: Manager): Handlers<typeof capacityRoutes> {
  return {
    'POST /v1/cluster/what-if': ({ body }) => manager.capacity.whatIf(body),
    'GET /v1/cluster/model': () => manager.capacity.model(),
    'GET /v1/cluster/admission': () => manager.capacity.admission.status(),
    'PATCH /v1/cluster/admission': (request) =>
      manager.capacity.admission.set(request.body, conditionOf(request)),
    'GET /v1/cluster/balance': () => manager.capacity.balancing.plan(),
    'POST /v1/cluster/balance/moves': ({ body }) =>
      manager.capacity.balancing.move(body.vm, hostId(body.to)),
    'PUT /v1/cluster/balance/auto': async ({ body }) => {
      await manager.capacity.balancing.setAutomatic(body.vms);
      return body;
    },
    'GET /v1/cluster/replica-moves': async () => ({ moves: await manager.diskBalancing.moves() }),
    'GET /v1/cluster/balance/disks': () => manager.diskBalancing.status(),
    'POST /v1/cluster/balance/disks': async (_request, reply) => {
      const plan = await manager.diskBalancing.apply();
      namingTask(reply, (user) => diskBalanceTask(manager, user, plan));
      return plan;
    },
    'PUT /v1/cluster/balance/disks/auto': async ({ body }) => {
      await manager.diskBalancing.setAutomatic(body.disks);
      return body;
    },
  };
}
