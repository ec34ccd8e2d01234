// Routes that list, verify, prune and restore the backups in a repository. They name paths on the host, so they need `admin`.

import type { FastifyReply } from 'fastify';
import type { Manager } from '../../../manager/api.ts';
import type { RequestCheck } from '../../../manager/backup/repository/requests.ts';
import type { Task } from '../../../model/operations/task.ts';
import {
  type BackupListReply,
  BackupListSchema,
  BackupParamsSchema,
  BackupQuerySchema,
  PruneRequestSchema,
  RestoreRequestSchema,
  VerifyRequestSchema,
} from '../../../schema/backup/backups.ts';
import { type Check, compileCheck, problemsText } from '../../../schema/problems.ts';
import { TaskSchema } from '../../../schema/tasks.ts';
import { VmRequestSchema } from '../../../schema/vm/vm-request.ts';
import { tokenOf } from '../access/callers.ts';
import type { App } from '../app.ts';

export function addRepositoryRoutes(app: App, manager: Manager): void {
  app.get(
    '/v1/backups',
    {
      schema: {
        summary: 'List the backups in a repository.',
        querystring: BackupQuerySchema,
        returns: BackupListSchema,
      },
    },
    ({ query }): Promise<BackupListReply> => manager.repository.list(query),
  );
  app.post(
    '/v1/backups/verify',
    {
      schema: {
        summary: 'Read and check the data of backups (status 202).',
        details:
          'The reply is the task that does it. It also succeeds if it finds damage. Its result is `{backups, readBytes, damagedCount, damaged, problems}`: how many backups and bytes it checked, the number of damaged backups and the ids of up to 1000, and up to 100 `{file, chunk, text}`.',
        body: VerifyRequestSchema,
        supports: ['task'],
        returns: TaskSchema,
      },
    },
    ({ body }, reply) => accepted(reply, (user) => manager.repository.verify(body, user)),
  );
  app.post(
    '/v1/backups/prune',
    {
      schema: {
        summary: 'Remove backups, and free the data that no other backup uses (status 202).',
        details:
          'Without `keep` and `backups`, it removes only what interrupted backups have left. The reply is the task that does it. Its result is `{dryRun, removed, kept, freedBytes, backups}`, with the ids of up to 1000 removed backups.',
        body: PruneRequestSchema,
        supports: ['task'],
        returns: TaskSchema,
      },
    },
    ({ body }, reply) => accepted(reply, (user) => manager.repository.prune(body, user)),
  );
  app.post(
    '/v1/backups/:backup/restore',
    {
      schema: {
        summary: 'Create a VM from a backup, powered off (status 202).',
        details:
          'The reply is the task that does it. Its result is `{vm, name, backup, notes}`; the notes say how the VM differs from the one that was backed up. If it fails, there is no VM.',
        params: BackupParamsSchema,
        body: RestoreRequestSchema,
        supports: ['task'],
        returns: TaskSchema,
      },
    },
    ({ params, body }, reply) =>
      accepted(reply, (user) => manager.repository.restore(params.backup, body, checkVm, user)),
  );
}

let vmProblems: Check | undefined;

const checkVm: RequestCheck = (request) => {
  vmProblems ??= compileCheck(VmRequestSchema);
  const problems = vmProblems(request);
  return problems.length === 0 ? null : problemsText(problems);
};

async function accepted(
  reply: FastifyReply,
  begin: (user: string | null) => Promise<Task>,
): Promise<Task> {
  const task = await begin(tokenOf(reply.request)?.user ?? null);
  reply.code(202).header('holdfast-task', task.id);
  return task;
}
