// The route that clones a VM.

import type { Manager } from '../../../manager/api.ts';
import { TaskSchema } from '../../../schema/tasks.ts';
import { CloneRequestSchema } from '../../../schema/vm/clone.ts';
import { VmParamsSchema } from '../../../schema/vm/vm-request.ts';
import { tokenOf } from '../access/callers.ts';
import type { App } from '../app.ts';

export function addCloneRoute(app: App, manager: Manager): void {
  app.post(
    '/v1/vms/:vm/clone',
    {
      schema: {
        summary: 'Create a full copy of a VM, template or snapshot (status 202).',
        details:
          'The reply is the task that does it. Its result is `{vm, name, host, notes}`: the id and name of the clone, the host that it was started on, and what it has not got from its source.',
        params: VmParamsSchema,
        body: CloneRequestSchema,
        supports: ['task'],
        returns: TaskSchema,
      },
    },
    async (request, reply) => {
      const user = tokenOf(request)?.user ?? null;
      const task = await manager.cloneVm(request.params.vm, request.body, user);
      reply.code(202).header('holdfast-task', task.id);
      return task;
    },
  );
}
