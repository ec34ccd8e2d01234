// Handlers for making a new VM from what is left of an inaccessible one.

import type { Manager } from '../../../manager/api.ts';
import { recoverVmTask } from '../../../manager/request-tasks/vm-tasks.ts';
import type { recoverRoutes } from '../../routes/vm/recover.ts';
import { replyAfterTask } from '../conventions/task-replies.ts';
import type { Handlers } from '../handlers.ts';

export function recoverHandlers(manager: Manager): Handlers<typeof recoverRoutes> {
  return {
    'GET /v1/vms/:vm/survivors': ({ params }) => manager.survivors(params.vm),
    'POST /v1/vms/:vm/recover': ({ params: { vm }, body }, reply) =>
      replyAfterTask(manager, reply, (user) => recoverVmTask(manager, user, vm, body)),
    'POST /v1/cluster/recover': ({ body, user }) => manager.recoverAll(body, user),
  };
}
