// Schemas of the recovery of a VM that has lost more hosts than its policy tolerates.

import { Type } from 'typebox';
import {
  boolean,
  closed,
  Flag,
  field,
  flag,
  type Infer,
  integer,
  number,
  numberOrNull,
  objects,
  optional,
  text,
  textOrNull,
  texts,
  VmIdText,
  VmName,
} from '../common.ts';
import { Policy } from '../storage/policy.ts';
import { VmInfoSchema } from './vm.ts';

const Survivor = closed({
  component: text('Id of the component.'),
  host: text('Its host.'),
  stripe: integer('The stripe that it holds.'),
  state: field(
    Type.Enum(['current', 'stale', 'incomplete', 'unavailable']),
    '`current`: in sync, as far as the reachable hosts know. `stale`: it has missed writes. `incomplete`: it was still being built.',
  ),
  problem: textOrNull('Why it is unavailable.'),
  lastWriteAt: numberOrNull('Its last write, in milliseconds since 1970 by the clock of its host.'),
  isSource: boolean('Whether its stripe is copied from it.'),
});

const PartialSurvivor = closed({
  ...Survivor.properties,
  baseHost: text('Host of the replica whose missed writes it holds.'),
  state: field(
    Type.Enum(['complete', 'unproven', 'damaged', 'incomplete', 'unavailable']),
    '`complete`: with that replica it has every flushed write. `unproven`: the same, but that replica may also have writes that were never acknowledged. `damaged`: one of the two is damaged. `incomplete`: it was still being filled.',
  ),
  isSource: boolean('Whether it is copied, on top of that replica.'),
});

const diskKeys = {
  name: text('Name of the disk in the original VM.'),
  sizeBytes: number('Size of the disk.'),
  state: field(
    Type.Enum(['current', 'stale', 'incomplete', 'partial', 'lost']),
    'That of its worst source. `partial`: some stripes are lost. What is lost is zeros in the new VM.',
  ),
  components: field(Type.Array(Survivor), 'Its components.'),
  partials: optional(Type.Array(PartialSurvivor), 'Its partial replicas.'),
};

export const VmSurvivorsSchema = closed({
  vm: field(VmIdText, 'Id of the VM.'),
  name: text('Name of the VM.'),
  refusal: textOrNull('Why the VM cannot be recovered, or needs no recovery.'),
  disks: field(Type.Array(closed(diskKeys)), 'Its disk objects.'),
  omittedPaths: texts('Its disks on shared storage, which a recovered VM does not get.'),
});

export const RecoveryRequestSchema = closed({
  name: field(VmName, 'Name of the new VM.'),
  acceptDataLoss: field(
    Flag,
    'Must be true: the new VM may lack writes that the original had flushed.',
  ),
  merge: flag(
    'Take each sector from the newest surviving replica that has it. The disks may then be of no single moment.',
    'false',
  ),
  policy: optional(Policy, 'Storage policy of the new disks.', 'those of the original disks'),
});

export const RecoveredVmSchema = closed({
  vm: field(VmInfoSchema, 'The new VM.'),
  disks: objects('What was copied.', {
    ...diskKeys,
    unreadableBytes: number('Bytes that were corrupt or unreadable, and are zeros.'),
    unverifiedBytes: number(
      'Bytes that were copied although their checksums could not confirm them.',
    ),
  }),
  notes: optional(
    Type.Array(Type.String()),
    'What has become of its PCI and USB devices, and of a live restore.',
  ),
});

export const RecoverAllRequestSchema = closed({
  dryRun: flag('Only examine the VMs.'),
  acceptDataLoss: optional(
    Flag,
    'Must be true without `dryRun`: the new VMs may lack writes that the originals had flushed.',
  ),
  merge: RecoveryRequestSchema.properties.merge,
  policy: RecoveryRequestSchema.properties.policy,
});

const RecoveryOutcomeSchema = closed({
  vm: field(VmIdText, 'Id of the original.'),
  name: text('Name of the original.'),
  newName: text('Name of its copy.'),
  outcome: field(
    Type.Enum(['recovered', 'recoverable', 'present', 'failed']),
    '`recoverable`: in a dry run. `present`: it was skipped, because a VM has the name of its copy.',
  ),
  newVm: textOrNull('Id of the VM that has the name of the copy.'),
  error: textOrNull('Why it has failed.'),
  notes: texts('Sentences on what the copy lacks. In a dry run, on what survives.'),
});

export const RecoverAllResultSchema = closed({
  vms: field(Type.Array(RecoveryOutcomeSchema), 'By name.'),
});

export type RecoverAllRequestBody = Infer<typeof RecoverAllRequestSchema>;
export type RecoveryOutcome = Infer<typeof RecoveryOutcomeSchema>;
export type RecoverAllResult = Infer<typeof RecoverAllResultSchema>;
export type SurvivorsReply = Infer<typeof VmSurvivorsSchema>;
export type RecoveryRequestBody = Infer<typeof RecoveryRequestSchema>;
export type RecoveredVmReply = Infer<typeof RecoveredVmSchema>;
