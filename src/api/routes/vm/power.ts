// Routes for starting, stopping and suspending VMs.

import { PowerResultSchema, VmInfoSchema } from '../../../schema/vm/vm.ts';
import { StartRequestSchema, StopRequestSchema } from '../../../schema/vm/vm-request.ts';
import type { RouteTable } from '../route.ts';

export const powerRoutes = {
  'POST /v1/vms/:vm/suspend': {
    role: 'operator',
    members: 'checked',
    isPowerAction: true,
    summary: "Save a running VM's memory, and power it off.",
    details:
      'The reply is the task that does it. The VM then has `suspended`, and its next start continues from that memory. A stop with `force` discards it.',
    taskResult: PowerResultSchema,
    auditAs: 'suspend a VM',
  },
  'POST /v1/vms/:vm/resume': {
    role: 'operator',
    members: 'checked',
    isPowerAction: true,
    summary: 'Let a suspended VM continue from its saved memory.',
    details:
      'The reply is the task that does it, with the result `{power, host}`. Unlike a start, it fails if the VM is not suspended.',
    body: StartRequestSchema,
    taskResult: PowerResultSchema,
    auditAs: 'resume a VM',
  },
  'POST /v1/vms/:vm/start': {
    role: 'operator',
    members: 'checked',
    isPowerAction: true,
    checks: { standby: 'skip' },
    summary: 'Start a VM, or resume a suspended one.',
    body: StartRequestSchema,
    reply: VmInfoSchema,
    supports: ['task', 'respond-async'],
  },
  'POST /v1/vms/:vm/stop': {
    role: 'operator',
    members: 'checked',
    isPowerAction: true,
    checks: { standby: 'skip', temporary: 'skip', halfImported: 'skip' },
    summary: 'Shut a VM down.',
    details: 'With `force`, the saved memory of a suspended VM is discarded.',
    body: StopRequestSchema,
    reply: VmInfoSchema,
    supports: ['task', 'respond-async'],
    auditAs: 'stop a VM',
  },
  'POST /v1/vms/:vm/reboot': {
    role: 'operator',
    members: 'checked',
    isPowerAction: true,
    summary: 'Shut a VM down and start it again, with its pending changes.',
    reply: VmInfoSchema,
    supports: ['task', 'respond-async'],
    auditAs: 'reboot a VM',
  },
  'POST /v1/vms/:vm/reset': {
    role: 'operator',
    members: 'checked',
    isPowerAction: true,
    checks: { temporary: 'skip' },
    summary: 'Hard-reset the guest.',
    reply: VmInfoSchema,
    auditAs: 'reset a VM',
  },
} satisfies RouteTable;
