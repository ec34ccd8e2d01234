// Routes for converting the guest of another hypervisor to virtio.

import {
  GuestConversionRequestSchema,
  GuestConversionResultSchema,
  GuestConverterSchema,
} from '../../../schema/vm/guest-conversion.ts';
import type { RouteTable } from '../route.ts';

export const guestConversionRoutes = {
  'GET /v1/guest-converter': {
    role: 'viewer',
    members: 'open',
    summary: 'Check that this host can convert guests.',
    details: 'If it cannot, the error says what it lacks. Ask this before a long import.',
    reply: GuestConverterSchema,
  },
  'POST /v1/vms/:vm/convert': {
    role: 'operator',
    members: 'checked',
    summary: 'Give the guest of a powered-off VM virtio drivers, and switch its devices to virtio.',
    details:
      'The reply is the task that does it. It takes a snapshot, and runs virt-v2v on this host. If it fails or is cancelled, the VM is reverted.',
    body: GuestConversionRequestSchema,
    taskResult: GuestConversionResultSchema,
    auditAs: 'convert the guest of a VM',
  },
} satisfies RouteTable;
