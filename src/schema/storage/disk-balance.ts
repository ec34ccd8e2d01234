// Schemas of the rebalancing of disks.

import {
  boolean,
  closed,
  Flag,
  field,
  type Infer,
  integer,
  objects,
  text,
  textOrNull,
  texts,
} from '../common.ts';

export const DiskBalanceSchema = closed({
  moves: objects('The plan, or while it is carried out, the moves that are left.', {
    disk: text('The disk, as `VM/DISK`.'),
    sizeBytes: integer('Size of the disk.'),
    from: text('The host that the replica leaves.'),
    fromDevices: texts('Its devices there.'),
    to: text('The host that it moves to. It may be the same.'),
    toDevices: texts('Its devices there.'),
  }),
  isRunning: boolean('The first of the moves is under way.'),
  blocker: textOrNull('Why no replica is moved now.'),
  error: textOrNull('Why the last run ended early.'),
  isAutomatic: boolean('Whether automatic balancing of disks is on.'),
});

export const AutoDiskBalancingSchema = closed({
  disks: field(Flag, 'Whether the cluster balances disks by itself.'),
});

export type DiskBalanceReply = Infer<typeof DiskBalanceSchema>;
