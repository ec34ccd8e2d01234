// Schemas of a plan: what it takes to make VMs match their definitions.

import { Type } from 'typebox';
import { limits } from '../../model/limits.ts';
import { firewallLimits } from '../../model/network/firewall-group.ts';
import {
  closed,
  ErrorSchema,
  Flag,
  field,
  type Infer,
  integer,
  marked,
  nullable,
  objects,
  optional,
  text,
  textOrNull,
  texts,
  VmIdText,
} from '../common.ts';
import { FirewallGroupRequestSchema } from '../network/firewall.ts';
import { HostSource } from '../storage/images.ts';
import { Policy, StoragePolicySchema } from '../storage/policy.ts';
import { type VmChangeBody, VmChangeSchema } from './vm-change.ts';
import { DiskRequestSchema, diskKeys, VmRequestSchema } from './vm-request.ts';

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
  firewallGroups: optional(
    Type.Array(marked('plannedGroup', FirewallGroupRequestSchema), {
      maxItems: firewallLimits.groups,
      description: `a list of at most ${firewallLimits.groups} firewall groups`,
    }),
    'The firewall groups that will be created or changed first, so that the definitions may name them. The request fails if one of them is not possible.',
  ),
});

const gain = optional(
  closed({
    project: textOrNull('The project of the VM.'),
    cpus: integer('vCPUs.'),
    memoryBytes: integer('Memory.'),
    diskBytes: integer('Disk space.'),
  }),
  "What it adds to the usage that counts against a project's quota.",
);

export const VmPlanSchema = closed({
  name: text('Name of the VM.'),
  id: field(nullable(VmIdText), 'Its id, if it exists.'),
  etag: optional(Type.String(), 'For `If-Match` in an update: the `ETag` of what was compared.'),
  action: field(Type.Enum(['create', 'update', 'none', 'refuse']), 'What has to be done.'),
  differences: objects('What an update changes.', {
    key: text('A key of the request, a card such as `nic0`, or a key such as `disk0.policy`.'),
    from: field(Type.Unknown(), 'The present value; null if there is none.'),
    to: field(Type.Unknown(), 'The new value; null if it is removed.'),
    destructive: optional(
      Flag,
      'The change takes a protection away, such as a firewall or the removal lock.',
    ),
    loss: optional(Type.String(), 'With `destructive`: what the VM loses.'),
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
  gain,
});
export type VmPlanReply = Infer<typeof VmPlanSchema>;
export type Difference = VmPlanReply['differences'][number];
export type DiskChange = VmPlanReply['disks'][number];

const perDisk = { maxItems: 2 * limits.maxDisks, description: 'a list with one entry for a disk' };
const DiskName = Type.String({ maxLength: 64, description: 'the name of a disk' });

export const VmCheckRequestSchema = closed({
  addDisks: optional(Type.Array(DiskRequestSchema, perDisk), 'Disks to add.'),
  cdrom: optional(HostSource, 'An ISO image to insert.'),
  cdrom2: optional(HostSource, 'An ISO image for the second drive.'),
  change: optional(VmChangeSchema, 'As the body of `PATCH /v1/vms/:vm`.'),
  disks: optional(
    Type.Array(
      closed({
        disk: field(DiskName, 'Name of the disk.'),
        storage: optional(diskKeys.storage, 'Where it moves to.', 'unchanged'),
        sizeBytes: optional(diskKeys.sizeBytes, 'Its new size.'),
        policy: optional(Policy, 'Its new storage policy.'),
        required: optional(Flag, 'Whether the VM needs it to start.'),
      }),
      perDisk,
    ),
    'Changes of disks.',
  ),
  removeDisks: optional(Type.Array(DiskName, perDisk), 'Disks to remove.'),
  replacement: optional(
    VmRequestSchema,
    'Instead of all these: remove the VM, and create this one. Free space is not checked.',
  ),
});
export type VmCheckBody = Infer<typeof VmCheckRequestSchema>;

export const VmCheckSchema = closed({
  refusals: field(Type.Array(ErrorSchema), 'Why it would fail; empty if nothing is known.'),
  gain,
});
export type VmCheckReply = Infer<typeof VmCheckSchema>;
