// The route for one action on many VMs.

import { BatchRequestSchema, BatchResultSchema } from '../../../schema/vm/batches.ts';
import type { RouteTable } from '../route.ts';

export const batchRoutes = {
  'POST /v1/batches': {
    role: 'operator',
    members: 'checked',
    summary: 'Make the same request for many VMs.',
    details:
      "The reply is the task that does it. It makes each VM's request with the caller's token, has the outcomes in `steps`, and fails if one of them has. `GET /v1/vms?select=` shows beforehand what a selection matches.",
    operationId: 'createBatch',
    body: BatchRequestSchema,
    taskResult: BatchResultSchema,
    auditAs: 'act on many VMs',
  },
} satisfies RouteTable;
