// Schemas of the requests that add, show and change standby VMs.

import { Type } from 'typebox';
import {
  boolean,
  closed,
  field,
  type Infer,
  Name,
  nullable,
  optional,
  text,
  textOrNull,
  texts,
  VmName,
  VmNameOrId,
} from '../common.ts';
import { vmLabels } from '../vm/machine.ts';
import { recoveryPoint, standbySettings } from './mark.ts';

export const StandbySchema = closed({
  vm: text('Id of the standby VM.'),
  name: text('Its name.'),
  tags: texts("The original's tags."),
  ...standbySettings,
  ageMs: field(
    nullable(Type.Number()),
    'The age of its newest recovery point; null if it has none.',
  ),
  isLate: boolean('It has no recovery point within `rpoMs`.'),
  points: field(
    Type.Array(
      closed({
        ...recoveryPoint,
        snapshot: textOrNull('The snapshot that has it, once that is taken.'),
      }),
    ),
    'Its recovery points, the oldest first.',
  ),
  problem: textOrNull('Why the newest backup is not applied.'),
});
export type StandbyReply = Infer<typeof StandbySchema>;

const Tag = vmLabels.tags.items;

export const StandbyTagParamsSchema = closed({ tag: field(Tag, 'The tag.') });

export const StandbyTagSchema = closed({
  tag: text('Each VM whose newest backup has this tag gets a standby VM.'),
  ...standbySettings,
  cluster: optional(Type.String(), 'Only the VMs of this cluster.'),
  except: texts('The origins of the standby VMs that were removed, and are not added again.'),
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
  cluster: optional(Name, 'The other cluster, if several use the repository.'),
  name: optional(VmName, 'With `vm`: the name of the standby VM.', "the original's"),
  ...changeable,
});
export type StandbyRequest = Infer<typeof StandbyRequestSchema>;

export const StandbysAddedSchema = closed({
  added: field(
    Type.Array(
      closed({
        vm: text('Id of the standby VM.'),
        name: text('Its name.'),
        backup: text('Its first recovery point.'),
        notes: texts('What it has not got from the original.'),
      }),
    ),
    'The new standby VMs.',
  ),
});
export type StandbysAdded = Infer<typeof StandbysAddedSchema>;
