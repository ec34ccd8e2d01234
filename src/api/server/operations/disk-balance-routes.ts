// Routes that rebalance disks.

import type { Manager } from '../../../manager/api.ts';
import { diskBalanceTask } from '../../../manager/tasks/cluster-tasks.ts';
import { NothingSchema } from '../../../schema/common.ts';
import {
  type AutoDiskBalancingReply,
  AutoDiskBalancingSchema,
  type DiskBalanceReply,
  DiskBalanceSchema,
} from '../../../schema/storage/disk-balance.ts';
import type { App } from '../app.ts';
import { namingTask } from '../tasks/task-replies.ts';

export function addDiskBalanceRoutes(app: App, manager: Manager): void {
  app.get(
    '/v1/cluster/balance/disks',
    {
      schema: {
        summary: 'Get the moves of replicas that would even out the devices, or are under way.',
        returns: DiskBalanceSchema,
      },
    },
    (): Promise<DiskBalanceReply> => manager.diskBalancing.status(),
  );
  app.post(
    '/v1/cluster/balance/disks',
    {
      schema: {
        summary: 'Begin to carry out these moves, one at a time.',
        body: NothingSchema,
        supports: ['task'],
        returns: DiskBalanceSchema,
      },
    },
    async (_request, reply): Promise<DiskBalanceReply> => {
      const plan = await manager.diskBalancing.apply();
      namingTask(reply, (user) => diskBalanceTask(manager, user, plan));
      return plan;
    },
  );
  app.put(
    '/v1/cluster/balance/disks/auto',
    {
      schema: {
        summary: 'Turn automatic balancing of disks on or off.',
        body: AutoDiskBalancingSchema,
        returns: AutoDiskBalancingSchema,
      },
    },
    async ({ body }): Promise<AutoDiskBalancingReply> => {
      await manager.diskBalancing.setAutomatic(body.disks);
      return body;
    },
  );
}
