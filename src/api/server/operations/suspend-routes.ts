// Routes that suspend and resume a VM.

import type { Manager } from '../../../manager/api.ts';
import { vmActionTask } from '../../../manager/tasks/vm-tasks.ts';
import { hostId } from '../../../model/ids.ts';
import { NothingSchema } from '../../../schema/common.ts';
import { TaskSchema } from '../../../schema/tasks.ts';
import { StartRequestSchema, VmParamsSchema } from '../../../schema/vm/vm-request.ts';
import { tokenOf } from '../access/callers.ts';
import type { App } from '../app.ts';
import { replyWithTask } from '../tasks/task-replies.ts';

export function addSuspendRoutes(app: App, manager: Manager): void {
  app.post(
    '/v1/vms/:vm/suspend',
    {
      schema: {
        summary: "Save a running VM's memory, and power it off (status 202).",
        details:
          'The reply is the task that does it. The VM then has `suspended`, and its next start continues from that memory. A stop with `force` discards it.',
        params: VmParamsSchema,
        body: NothingSchema,
        supports: ['task'],
        returns: TaskSchema,
      },
    },
    async (request, reply) => {
      const task = await manager.suspendVm(request.params.vm, tokenOf(request)?.user ?? null);
      reply.code(202).header('holdfast-task', task.id);
      return task;
    },
  );
  app.post(
    '/v1/vms/:vm/resume',
    {
      schema: {
        summary: 'Let a suspended VM continue from its saved memory (status 202).',
        details:
          'The reply is the task that does it, with the result `{power, host}`. Unlike a start, it fails if the VM is not suspended.',
        params: VmParamsSchema,
        body: StartRequestSchema,
        supports: ['task'],
        returns: TaskSchema,
      },
    },
    async ({ params: { vm }, body: { on } }, reply) => {
      await manager.showVm(vm); // an unknown VM gets no task
      const how = { onlyIfSuspended: true, ...(on === undefined ? {} : { on: hostId(on) }) };
      return replyWithTask(manager, reply, (user) =>
        vmActionTask(manager, user, { verb: 'resume', vm }, () => manager.startVm(vm, how)),
      );
    },
  );
}
