// The handlers of this folder's routes that only pass a request on to the manager.

import type { Manager } from '../../../manager/api.ts';
import { recoverVmTask } from '../../../manager/request-tasks/vm-tasks.ts';
import { replyAfterTask } from '../conventions/task-replies.ts';
import type { SomeHandlers } from '../handlers.ts';

export function plainVmHandlers(manager: Manager) {
  return {
    'GET /v1/guest-converter': () => manager.guestConversions.check(),
    'POST /v1/vms/:vm/convert': ({ params, user, body }) =>
      manager.guestConversions.start(params.vm, user, body),

    'GET /v1/vms/:vm/survivors': ({ params }) => manager.survivors(params.vm),
    'POST /v1/vms/:vm/recover': ({ params: { vm }, body }, reply) =>
      replyAfterTask(manager, reply, (user) => recoverVmTask(manager, user, vm, body)),
    'POST /v1/cluster/recover': ({ body, user }) => manager.recoverAll(body, user),
  } satisfies SomeHandlers;
}
