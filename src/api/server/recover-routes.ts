// Routes that show what is left of an inaccessible VM, and make a new VM from it.

import type { Manager } from '../../manager/api.ts';
import { recoverVmTask } from '../../manager/tasks/vm-tasks.ts';
import {
  type RecoveredVmReply,
  RecoveredVmSchema,
  RecoveryRequestSchema,
  type SurvivorsReply,
  VmSurvivorsSchema,
} from '../../schema/vm/recover.ts';
import { VmParamsSchema as params } from '../../schema/vm/vm-request.ts';
import type { App } from './app.ts';
import { replyAfterTask } from './tasks/task-replies.ts';

export function addRecoverRoutes(app: App, manager: Manager): void {
  app.get(
    '/v1/vms/:vm/survivors',
    {
      schema: {
        summary: "List what survives of a VM's disks.",
        params,
        returns: VmSurvivorsSchema,
      },
    },
    (request): Promise<SurvivorsReply> => manager.survivors(request.params.vm),
  );
  app.post(
    '/v1/vms/:vm/recover',
    {
      schema: {
        summary: 'Create a new VM from what survives of an inaccessible one (status 201).',
        details:
          'The original and its components are not changed. The reply comes when all data is copied.',
        params,
        body: RecoveryRequestSchema,
        supports: ['task', 'respond-async'],
        returns: RecoveredVmSchema,
      },
    },
    ({ params: { vm }, body }, reply) =>
      replyAfterTask(
        manager,
        reply,
        (user) => recoverVmTask(manager, user, vm, body),
        (done): Promise<RecoveredVmReply> => {
          reply.code(201);
          return done;
        },
      ),
  );
}
