// Schemas of a plan: what it takes to make VMs match their definitions.

import { Type } from 'typebox';
import {
  closed,
  ErrorSchema,
  Flag,
  field,
  type Infer,
  marked,
  nullable,
  objects,
  optional,
  text,
  texts,
  VmIdText,
} from '../common.ts';
import type { VmChangeBody } from './vm-change.ts';
import { StoragePolicySchema, VmRequestSchema } from './vm-request.ts';

const maxPlannedVms = 1000;

export const PlanRequestSchema = closed({
  vms: field(
    Type.Array(marked('plannedVm', VmRequestSchema), {
      maxItems: maxPlannedVms,
      description: `a list of at most ${maxPlannedVms} VM requests`,
    }),
    'The definitions. A disk of an existing VM needs no `sizeBytes`.',
  ),
  imports: optional(
    Type.Array(Type.String(), { description: 'a list of VM names' }),
    'The VMs that will be created by an import. They are placed like the others.',
  ),
});

export const VmPlanSchema = closed({
  name: text('Name of the VM.'),
  id: field(nullable(VmIdText), 'Its id, if it exists.'),
  etag: optional(Type.String(), 'For `If-Match` in an update: the `ETag` of what was compared.'),
  action: field(Type.Enum(['create', 'update', 'none', 'refuse']), 'What has to be done.'),
  differences: objects('What an update changes.', {
    key: text('A key of the request, a card such as `nic0`, or a key such as `disk0.policy`.'),
    from: field(Type.Unknown(), 'The present value; null if there is none.'),
    to: field(Type.Unknown(), 'The new value; null if it is removed.'),
  }),
  change: field(
    Type.Unsafe<VmChangeBody>(Type.Object({})),
    'The body for `PATCH /v1/vms/:vm`; empty if none is needed.',
  ),
  disks: objects('The changes of disks.', {
    disk: text('Name of the disk.'),
    policy: optional(StoragePolicySchema, 'For `POST /v1/vms/:vm/disks/:disk/policy`.'),
    required: optional(Flag, 'For `POST /v1/vms/:vm/required`.'),
    sizeBytes: optional(Type.Integer(), 'For `POST /v1/vms/:vm/disks/:disk/resize`.'),
  }),
  notes: texts('Differences that are left as they are.'),
  refusals: field(Type.Array(ErrorSchema), 'Why the definition cannot be applied.'),
});
export type VmPlanReply = Infer<typeof VmPlanSchema>;
export type Difference = VmPlanReply['differences'][number];
export type DiskChange = VmPlanReply['disks'][number];
