// Schemas for the priority of repair, and for the time until every disk is redundant again.

import { Type } from 'typebox';
import { repairWaitReasons } from '../../model/redundancy.ts';
import { repairPriorities } from '../../model/settings/repair-priority.ts';
import {
  boolean,
  closed,
  field,
  type Infer,
  integer,
  integerOrNull,
  objects,
  optional,
  text,
  texts,
  written,
} from '../common.ts';

const copied = {
  bytesDone: integer('What has been copied.'),
  bytesTotal: integerOrNull('The size of the whole copy; null while it is being estimated.'),
};

export const RepairOutlookSchema = closed({
  disks: integer('Disks of the built-in store that have fewer replicas than their policies say.'),
  lastCopies: integer('Those of them that have one replica left.'),
  bytesLeft: integer('What their running repairs have left to copy.'),
  bytesPerSecond: integer('The recent rate of those repairs.'),
  secondsLeft: integerOrNull(
    'Estimated time until every disk is redundant. Null while a repair waits, has just begun, or makes no progress.',
  ),
  copying: optional(
    closed({
      disks: integer('The number of their disks.'),
      ...copied,
      secondsLeft: integerOrNull(
        'Estimated time until they end; null at first, and without progress.',
      ),
      each: objects('The first 20 of these disks, those with the fewest replicas first.', {
        name: text('The disk, as `VM/DISK`.'),
        replicas: integer('The replicas that it has left.'),
        ...copied,
      }),
    }),
    'The running repairs; absent if there are none.',
  ),
  waits: objects('The repairs that wait, by reason.', {
    reason: field(Type.Enum([...repairWaitReasons]), 'What they wait for.'),
    disks: integer('Their number.'),
    names: texts('The first 20 disks, as `VM/DISK`.'),
    secondsToRebuild: integerOrNull('For `delay`: until the last of these rebuilds is due.'),
    text: text('The same as a sentence.'),
  }),
});
export type RepairOutlook = Infer<typeof RepairOutlookSchema>;

const priority = field(
  Type.Enum([...repairPriorities]),
  'How much of busy devices and links a repair gets.',
);

const partialReplicas = boolean(
  'Whether new writes get a second copy while a replica is away or about to stop.',
);

const status = {
  priority,
  partialReplicas,
  lastCopyPercent: integer('The share of a repair whose disk has one replica left.'),
  degradedPercent: integer('The share of other repairs.'),
  ...RepairOutlookSchema.properties,
};

export const RepairRequestSchema = closed({ priority });
export const PartialReplicasRequestSchema = closed({ enabled: partialReplicas });
export const RepairStatusSchema = closed(status);
export const RepairChangeSchema = closed({ ...status, ...written });
export type RepairReply = Infer<typeof RepairStatusSchema>;
