// Schemas of the requests that add, show and change standby VMs.

import { Type } from 'typebox';
import {
  boolean,
  closed,
  field,
  type Infer,
  integer,
  Name,
  numberOrNull,
  objects,
  optional,
  text,
  textOrNull,
  texts,
  VmName,
  VmNameOrId,
} from '../common.ts';
import { Tag } from '../vm/settings.ts';
import { recoveryPoint, standbySettings } from '../vm/standby-mark.ts';

export const StandbySchema = closed({
  vm: text('Id of the standby VM.'),
  name: text('Its name.'),
  tags: texts("The original's tags."),
  ...standbySettings,
  ageMs: numberOrNull('The age of its newest recovery point; null if it has none.'),
  isLate: boolean('It has no recovery point within `rpoMs`.'),
  points: objects('Its recovery points, the oldest first.', {
    ...recoveryPoint,
    snapshot: textOrNull('The snapshot that has it, once that is taken.'),
  }),
  problem: textOrNull('Why the newest backup is not applied.'),
  notes: texts('How it differs from the original.'),
});
export type StandbyReply = Infer<typeof StandbySchema>;

export const StandbyTagParamsSchema = closed({ tag: field(Tag, 'The tag.') });

export const MissingStandbySchema = closed({
  origin: text('Id of the first VM of its lineage.'),
  name: text('Its name in the other cluster.'),
  reason: text('Why it has no standby VM.'),
});

export const StandbyTagSchema = closed({
  tag: text('Each VM whose newest backup has this tag gets a standby VM.'),
  ...standbySettings,
  cluster: optional(Type.String(), 'Only the VMs of this cluster.'),
  except: texts('The origins of the standby VMs that were removed, and are not added again.'),
  missing: field(
    Type.Array(MissingStandbySchema),
    'The first 50 VMs that have the tag, but no standby VM.',
  ),
  more: integer('How many further ones there are.'),
  problem: textOrNull('Why the repository cannot be read, so that `missing` is out of date.'),
});
export type StandbyTagReply = Infer<typeof StandbyTagSchema>;

const changeable = {
  ...standbySettings,
  rpoMs: Type.Optional(standbySettings.rpoMs),
  keep: Type.Optional(standbySettings.keep),
};

export const StandbyChangeSchema = closed({
  ...changeable,
  repository: Type.Optional(standbySettings.repository),
});
export type StandbyChange = Infer<typeof StandbyChangeSchema>;

export const StandbyRequestSchema = closed({
  vm: optional(VmNameOrId, 'Name or id of the VM in the other cluster.'),
  tag: optional(Tag, 'In place of `vm`: all VMs that have this tag, now or later.'),
  cluster: optional(Name, 'Name or id of the other cluster, if several use the repository.'),
  name: optional(VmName, 'With `vm`: the name of the standby VM.', "the original's"),
  ...changeable,
});
export type StandbyRequest = Infer<typeof StandbyRequestSchema>;

export const StandbysAddedSchema = closed({
  added: objects('The new standby VMs.', {
    vm: text('Id of the standby VM.'),
    name: text('Its name.'),
    backup: text('Its first recovery point.'),
    notes: texts('What it has not got from the original.'),
  }),
});
export type StandbysAdded = Infer<typeof StandbysAddedSchema>;
