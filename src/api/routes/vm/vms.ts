// Routes for listing, creating, changing and removing VMs.

import { VmListQuerySchema } from '../../../schema/vm/machine.ts';
import { RemovalSchema } from '../../../schema/vm/recycle-bin.ts';
import { VmDetailSchema, VmInfoSchema } from '../../../schema/vm/vm.ts';
import {
  CdromRequestSchema,
  VmChangeSchema,
  VmRemovalSchema,
} from '../../../schema/vm/vm-change.ts';
import {
  BootRequestSchema,
  RequiredRequestSchema,
  VmRequestSchema,
} from '../../../schema/vm/vm-request.ts';
import type { RouteTable } from '../route.ts';

export const vmRoutes = {
  'GET /v1/vms': {
    role: 'viewer',
    members: 'filtered',
    summary: 'List the VMs.',
    query: VmListQuerySchema,
    reply: [VmInfoSchema],
  },
  'GET /v1/vms/:vm': {
    role: 'viewer',
    members: 'checked',
    summary: 'Get a VM with its objects.',
    reply: VmDetailSchema,
    supports: ['etag'],
  },
  'POST /v1/vms': {
    role: 'operator',
    members: 'checked',
    summary: 'Create a VM, powered off.',
    body: VmRequestSchema,
    status: 201,
    reply: VmInfoSchema,
    supports: ['etag', 'idempotency-key', 'task', 'respond-async'],
    audit: 'creation',
  },
  'DELETE /v1/vms/:vm': {
    role: 'operator',
    adminFor: 'hostsOff',
    members: 'checked',
    checks: { temporary: 'skip', halfImported: 'skip' },
    summary: 'Remove a VM that is powered off.',
    details:
      'It stays in the recycle bin, if that is on. Its name, addresses and quota are free at once.',
    query: VmRemovalSchema,
    reply: RemovalSchema,
    supports: ['if-match', 'task', 'respond-async'],
  },
  'PATCH /v1/vms/:vm': {
    role: 'operator',
    members: 'checked',
    summary: "Change a VM's settings.",
    details:
      'Absent fields stay as they are. Memory, CPUs, network cards, hardware and boot settings take effect at the next start; until then the reply lists them in `pending`.',
    body: VmChangeSchema,
    reply: VmInfoSchema,
    supports: ['etag', 'if-match'],
  },
  'POST /v1/vms/:vm/boot': {
    role: 'operator',
    members: 'checked',
    summary: 'Set what a VM boots.',
    operationId: 'setVmBoot',
    body: BootRequestSchema,
    reply: VmInfoSchema,
    supports: ['etag', 'if-match'],
  },
  'POST /v1/vms/:vm/required': {
    role: 'operator',
    members: 'checked',
    summary: 'Make a disk required or optional.',
    operationId: 'setVmDiskRequired',
    body: RequiredRequestSchema,
    reply: VmInfoSchema,
    supports: ['etag', 'if-match'],
    auditAs: {
      flag: 'required',
      ifTrue: 'make a disk of a VM required',
      ifFalse: 'make a disk of a VM optional',
    },
  },
  'POST /v1/vms/:vm/cdrom': {
    role: 'operator',
    members: 'checked',
    summary: 'Eject or insert the CD-ROM.',
    operationId: 'setVmCdrom',
    body: CdromRequestSchema,
    reply: VmInfoSchema,
    supports: ['etag', 'if-match'],
    auditAs: {
      flag: 'ejected',
      ifTrue: 'eject the CD-ROM of a VM',
      ifFalse: 'insert a CD-ROM into a VM',
    },
  },
} satisfies RouteTable;
