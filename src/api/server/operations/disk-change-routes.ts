// Routes that add a disk to a VM or remove one. A disk with content is an import (`import-routes.ts`).

import type { Manager } from '../../../manager/api.ts';
import { DiskParamsSchema } from '../../../schema/storage/disk.ts';
import { TaskSchema } from '../../../schema/tasks.ts';
import { DiskRequestSchema, VmParamsSchema } from '../../../schema/vm/vm-request.ts';
import { tokenOf } from '../access/callers.ts';
import type { App } from '../app.ts';

export function addDiskChangeRoutes(app: App, manager: Manager): void {
  app.post(
    '/v1/vms/:vm/disks',
    {
      schema: {
        summary: 'Add a disk to a VM, and hot-plug it if the VM runs (status 202).',
        details:
          "The reply is the task that does it. Its result has the new disk's name, and whether a guest has the disk: `{disk, isAttached}`.",
        params: VmParamsSchema,
        body: DiskRequestSchema,
        supports: ['task'],
        returns: TaskSchema,
      },
    },
    async (request, reply) => {
      const user = tokenOf(request)?.user ?? null;
      const task = await manager.addDisk(request.params.vm, request.body, user);
      reply.code(202).header('holdfast-task', task.id);
      return task;
    },
  );
  app.delete(
    '/v1/vms/:vm/disks/:disk',
    {
      schema: {
        summary: 'Remove a disk from a VM, and delete its data (status 202).',
        details:
          'The reply is the task that does it. A running guest must release the disk. A file and an adopted image are not deleted.',
        params: DiskParamsSchema,
        supports: ['task'],
        returns: TaskSchema,
      },
    },
    async (request, reply) => {
      const { vm, disk } = request.params;
      const task = await manager.removeDisk(vm, disk, tokenOf(request)?.user ?? null);
      reply.code(202).header('holdfast-task', task.id);
      return task;
    },
  );
}
