// The route that backs up a VM.

import type { Manager } from '../../../manager/api.ts';
import { BackupRequestSchema, CreatedBackupSchema } from '../../../schema/backup/create.ts';
import { TaskSchema } from '../../../schema/tasks.ts';
import { VmParamsSchema } from '../../../schema/vm/vm-request.ts';
import { tokenOf } from '../access/callers.ts';
import type { App } from '../app.ts';

const resultKeys = Object.keys(CreatedBackupSchema.properties).join(', ');

export function addBackupCreateRoute(app: App, manager: Manager): void {
  app.post(
    '/v1/vms/:vm/backups',
    {
      schema: {
        summary: 'Back up a VM, also while it runs (status 202).',
        details: `A directory that is new or empty becomes a repository. The reply is the task that does the backup. Its result is \`{${resultKeys}}\`.`,
        params: VmParamsSchema,
        body: BackupRequestSchema,
        supports: ['task'],
        returns: TaskSchema,
      },
    },
    async (request, reply) => {
      const user = tokenOf(request)?.user ?? null;
      const task = await manager.createBackup(request.params.vm, request.body, user);
      reply.code(202).header('holdfast-task', task.id);
      return task;
    },
  );
}
