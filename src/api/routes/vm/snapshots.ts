// Routes for the snapshots and clones of a VM.

import { Type } from 'typebox';
import { CloneRequestSchema, CloneResultSchema } from '../../../schema/vm/clone.ts';
import {
  ListedSnapshotSchema,
  RemoveSnapshotQuerySchema,
  RevertRequestSchema,
  SnapshotChangedSchema,
  SnapshotChangeSchema,
  SnapshotParamsSchema,
  SnapshotRequestSchema,
  SnapshotResultSchema,
  SnapshotWarningChangeSchema,
  SnapshotWarningSchema,
} from '../../../schema/vm/snapshots.ts';
import type { RouteTable } from '../route.ts';

export const snapshotRoutes = {
  'POST /v1/vms/:vm/clone': {
    role: 'operator',
    members: 'checked',
    checks: { standby: 'unlessSnapshot', temporary: 'skip' },
    summary: 'Create a full copy of a VM, template or snapshot.',
    details:
      'The reply is the task that does it. Its result is `{vm, name, host, notes}`: the id and name of the clone, the host that it was started on, and what it has not got from its source.',
    body: CloneRequestSchema,
    taskResult: CloneResultSchema,
    auditAs: 'clone a VM',
  },
  'GET /v1/snapshots': {
    role: 'viewer',
    members: 'filtered',
    summary: 'List the snapshots of all VMs, the oldest first.',
    operationId: 'listAllSnapshots',
    reply: [ListedSnapshotSchema],
  },
  'GET /v1/vms/:vm/snapshots': {
    role: 'viewer',
    members: 'checked',
    summary: "List a VM's snapshots, the oldest first.",
    reply: Type.Array(ListedSnapshotSchema),
  },
  'POST /v1/vms/:vm/snapshots': {
    role: 'operator',
    members: 'checked',
    summary: 'Take a snapshot of all disks of a VM, also while it runs.',
    details: 'The reply is the task that does it. Its result has the name: `{snapshot}`.',
    body: SnapshotRequestSchema,
    taskResult: SnapshotResultSchema,
    auditAs: 'take a snapshot of a VM',
  },
  'PATCH /v1/vms/:vm/snapshots/:snapshot': {
    role: 'operator',
    members: 'checked',
    summary: 'Set or clear the expiry of a snapshot.',
    params: SnapshotParamsSchema,
    body: SnapshotChangeSchema,
    reply: SnapshotChangedSchema,
    needs: 'snapshotExpiry',
    auditAs: 'change the expiry of a snapshot',
  },
  'POST /v1/vms/:vm/snapshots/:snapshot/revert': {
    role: 'operator',
    members: 'checked',
    summary: 'Revert a VM to a snapshot, and keep its present state in the recycle bin.',
    details:
      'The reply is the task that does it. A running guest is killed, and the VM is started again.',
    params: SnapshotParamsSchema,
    body: RevertRequestSchema,
    taskResult: SnapshotResultSchema,
  },
  'DELETE /v1/vms/:vm/snapshots/:snapshot': {
    role: 'operator',
    members: 'checked',
    summary: 'Remove a snapshot. The VM keeps its present data.',
    details:
      "The reply is the task that follows the merge of the snapshot's layers. Once the snapshot is `removing`, the merge goes on even if the task fails.",
    params: SnapshotParamsSchema,
    query: RemoveSnapshotQuerySchema,
    taskResult: SnapshotResultSchema,
  },
  'GET /v1/cluster/snapshot-warning': {
    role: 'viewer',
    members: 'open',
    summary: 'Get the age from which the status warns of a snapshot.',
    operationId: 'getSnapshotWarning',
    reply: SnapshotWarningSchema,
    settingKeys: ['afterMs'],
  },
  'PUT /v1/cluster/snapshot-warning': {
    role: 'admin',
    summary: 'Set the age from which the status warns of a snapshot.',
    operationId: 'setSnapshotWarning',
    body: SnapshotWarningSchema,
    reply: SnapshotWarningChangeSchema,
    settingKeys: ['afterMs'],
  },
} satisfies RouteTable;
