// Handlers for starting, stopping and suspending VMs.

import type { Manager } from '../../../manager/api.ts';
import { vmActionTask } from '../../../manager/request-tasks/vm-tasks.ts';
import { hostId } from '../../../model/ids.ts';
import type { powerRoutes } from '../../routes/vm/power.ts';
import { replyAfterAction, replyWithTask } from '../conventions/task-replies.ts';
import type { Handlers } from '../handlers.ts';

export function powerHandlers(manager: Manager): Handlers<typeof powerRoutes> {
  return {
    'POST /v1/vms/:vm/suspend': ({ params, user }) => manager.suspendVm(params.vm, user),
    'POST /v1/vms/:vm/resume': async ({ params: { vm }, body }, reply) => {
      await manager.showVm(vm); // an unknown VM gets no task
      const how = { onlyIfSuspended: true, ...startOptions(body) };
      return replyWithTask(manager, reply, (user) =>
        vmActionTask(manager, user, { verb: 'resume', vm }, () => manager.startVm(vm, how)),
      );
    },
    'POST /v1/vms/:vm/start': ({ params: { vm }, body }, reply) =>
      replyAfterAction(manager, reply, { verb: 'start', vm }, () =>
        manager.startVm(vm, startOptions(body)),
      ),
    'POST /v1/vms/:vm/stop': ({ params: { vm }, body: { force = false } }, reply) =>
      replyAfterAction(manager, reply, { verb: 'stop', vm }, () => manager.stopVm(vm, { force })),
    'POST /v1/vms/:vm/reboot': ({ params: { vm } }, reply) =>
      replyAfterAction(manager, reply, { verb: 'reboot', vm }, () => manager.rebootVm(vm)),
    'POST /v1/vms/:vm/reset': ({ params }) => manager.resetVm(params.vm),
  };
}

function startOptions({ on, force }: { readonly on?: string; readonly force?: boolean }) {
  return { ...(on !== undefined && { on: hostId(on) }), ...(force === true && { force }) };
}
