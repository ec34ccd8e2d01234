// Routes for making a new VM from what is left of an inaccessible one.

import {
  RecoverAllRequestSchema,
  RecoverAllResultSchema,
  RecoveredVmSchema,
  RecoveryRequestSchema,
  VmSurvivorsSchema,
} from '../../../schema/vm/recover.ts';
import type { RouteTable } from '../route.ts';

export const recoverRoutes = {
  'GET /v1/vms/:vm/survivors': {
    role: 'viewer',
    summary: "List what survives of a VM's disks.",
    reply: VmSurvivorsSchema,
  },
  'POST /v1/vms/:vm/recover': {
    role: 'admin',
    summary: 'Create a new VM from what survives of an inaccessible one.',
    details:
      'The original and its components are not changed. The reply comes when all data is copied.',
    body: RecoveryRequestSchema,
    status: 201,
    reply: RecoveredVmSchema,
    supports: ['task', 'respond-async'],
    auditAs: 'recover a VM',
  },
  'POST /v1/cluster/recover': {
    role: 'admin',
    summary: 'Create a new VM from each one whose votes are lost for good.',
    details:
      'Votes are lost if their host was removed, or is back with another store. The copy of `web` is named `web-recovered-` and the beginning of its id, and is powered off. The originals are not changed. The reply is the task that does it, which also succeeds if some VMs fail.',
    body: RecoverAllRequestSchema,
    taskResult: RecoverAllResultSchema,
    auditAs: 'recover the VMs whose votes are lost',
  },
} satisfies RouteTable;
