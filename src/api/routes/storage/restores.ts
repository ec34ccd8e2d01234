// Routes that restore backups.

import { RestoreRequestSchema } from '../../../schema/backup/backups.ts';
import {
  BackupCardsQuerySchema,
  BackupCardsSchema,
  ReplaceRequestSchema,
  RestoreAllRequestSchema,
  RestoreAllResultSchema,
} from '../../../schema/backup/restore.ts';
import { RestoreResultSchema } from '../../../schema/backup/results.ts';
import {
  AcceptLiveRestoreSchema,
  CancelLiveRestoreSchema,
} from '../../../schema/vm/live-restore.ts';
import { VmInfoSchema } from '../../../schema/vm/vm.ts';
import type { RouteTable } from '../route.ts';

export const restoreRoutes = {
  'GET /v1/backups/:backup/cards': {
    role: 'admin',
    members: 'checked',
    summary: 'Get the network cards in a backup, to choose the `addresses` of a restore.',
    query: BackupCardsQuerySchema,
    reply: BackupCardsSchema,
  },
  'POST /v1/backups/:backup/restore': {
    role: 'admin',
    members: 'checked',
    summary: 'Create a VM from a backup, powered off unless the restore is live.',
    details:
      'The reply is the task that does it. Its result is `{vm, name, backup, notes}`; the notes say how the VM differs from the one that was backed up. After a salvage, `lost` has `{bytes, ranges}`. If it fails, there is no VM.',
    body: RestoreRequestSchema,
    taskResult: RestoreResultSchema,
    auditAs: 'restore a backup',
  },
  'POST /v1/vms/:vm/restore': {
    role: 'admin',
    members: 'checked',
    summary: 'Replace the disks of a powered-off VM with those of a backup.',
    details:
      'The reply is the task that does it. Its result is that of a restore into a new VM. If it fails or is cancelled, the VM keeps all its former disks. With `live`, the VM is started, and its former disks are kept until the restore has ended.',
    body: ReplaceRequestSchema,
    taskResult: RestoreResultSchema,
    auditAs: 'replace the disks of a VM from a backup',
  },
  'POST /v1/vms/:vm/live-restore/cancel': {
    role: 'operator',
    members: 'checked',
    summary:
      'Cancel the live restore of a VM, which stops the VM, and removes it or gives it its former disks back.',
    details: 'Without `discardWrites` it is refused, and the error says what would be lost.',
    body: CancelLiveRestoreSchema,
  },
  'POST /v1/vms/:vm/live-restore/accept': {
    role: 'operator',
    members: 'checked',
    summary: 'End the damaged or stalled live restore of a VM, with zeros for what is missing.',
    details: 'The restore ends within seconds of the reply.',
    body: AcceptLiveRestoreSchema,
    reply: VmInfoSchema,
  },
  'POST /v1/backups/restore-all': {
    role: 'admin',
    summary:
      'Restore the VMs of a cluster that this cluster lacks, each from its newest intact backup.',
    details:
      'The reply is the task that does it. It also succeeds if some VMs fail. Its result is `{vms, jobs}`, with `{name, backup, createdAt, outcome, vm, error, notes}` for each VM. The backup jobs of another cluster come back paused, unless `identity` is `new`.',
    body: RestoreAllRequestSchema,
    taskResult: RestoreAllResultSchema,
    auditAs: 'restore all missing VMs',
  },
} satisfies RouteTable;
