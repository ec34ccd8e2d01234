// Routes for the snapshots of a VM. Each change replies with the task that does it.

import type { FastifyReply } from 'fastify';
import { Type } from 'typebox';
import type { Manager } from '../../../manager/api.ts';
import type { Task } from '../../../model/operations/task.ts';
import { TaskSchema } from '../../../schema/tasks.ts';
import {
  RevertRequestSchema,
  SnapshotParamsSchema,
  SnapshotRequestSchema,
  SnapshotSchema,
} from '../../../schema/vm/snapshots.ts';
import { VmParamsSchema } from '../../../schema/vm/vm-request.ts';
import { tokenOf } from '../access/callers.ts';
import type { App } from '../app.ts';

export function addSnapshotRoutes(app: App, manager: Manager): void {
  app.get(
    '/v1/vms/:vm/snapshots',
    {
      schema: {
        summary: "List a VM's snapshots, the oldest first.",
        params: VmParamsSchema,
        returns: Type.Array(SnapshotSchema),
      },
    },
    (request) => manager.snapshots.list(request.params.vm),
  );
  app.post(
    '/v1/vms/:vm/snapshots',
    {
      schema: {
        summary: 'Take a snapshot of all disks of a VM, also while it runs (status 202).',
        details: 'The reply is the task that does it. Its result has the name: `{snapshot}`.',
        params: VmParamsSchema,
        body: SnapshotRequestSchema,
        supports: ['task'],
        returns: TaskSchema,
      },
    },
    async (request, reply) => {
      const user = tokenOf(request)?.user ?? null;
      return accepted(reply, await manager.snapshots.create(request.params.vm, request.body, user));
    },
  );
  app.post(
    '/v1/vms/:vm/snapshots/:snapshot/revert',
    {
      schema: {
        summary: 'Revert a VM to a snapshot, and discard what it has written since (status 202).',
        details:
          'The reply is the task that does it. A running guest is killed, and the VM is started again.',
        params: SnapshotParamsSchema,
        body: RevertRequestSchema,
        supports: ['task'],
        returns: TaskSchema,
      },
    },
    async (request, reply) => {
      const { vm, snapshot } = request.params;
      const { removeLater = false } = request.body;
      const user = tokenOf(request)?.user ?? null;
      return accepted(reply, await manager.snapshots.revert(vm, snapshot, removeLater, user));
    },
  );
  app.delete(
    '/v1/vms/:vm/snapshots/:snapshot',
    {
      schema: {
        summary: 'Remove a snapshot. The VM keeps its present data (status 202).',
        details:
          "The reply is the task that follows the merge of the snapshot's layers. Once the snapshot is `removing`, the merge goes on even if the task fails.",
        params: SnapshotParamsSchema,
        supports: ['task'],
        returns: TaskSchema,
      },
    },
    async (request, reply) => {
      const { vm, snapshot } = request.params;
      const user = tokenOf(request)?.user ?? null;
      return accepted(reply, await manager.snapshots.remove(vm, snapshot, user));
    },
  );
}

function accepted(reply: FastifyReply, task: Task): Task {
  reply.code(202).header('holdfast-task', task.id);
  return task;
}
