// Schemas of the rebalancing of disks, and of the replicas that are moving.

import { Type } from 'typebox';
import { type MoveReason, moveReasons } from '../../model/storage/move-reasons.ts';
import {
  boolean,
  closed,
  Flag,
  field,
  type Infer,
  integer,
  integerOrNull,
  objects,
  optional,
  text,
  textOrNull,
  texts,
} from '../common.ts';

const Reason = Type.Enum(Object.keys(moveReasons) as MoveReason[]);

export const DiskBalanceSchema = closed({
  moves: objects('The plan, or while it is carried out, the moves that are left.', {
    disk: text('The disk, as `VM/DISK`.'),
    sizeBytes: integer('Size of the disk.'),
    from: text('The host that the replica leaves.'),
    fromDevices: texts('Its devices there.'),
    to: text('The host that it moves to. It may be the same.'),
    toDevices: texts('Its devices there.'),
    reason: optional(Reason, 'Why the replica moves.'),
  }),
  isRunning: boolean('The first of the moves is under way, and others may be.'),
  blocker: textOrNull('Why no replica is moved now.'),
  error: textOrNull('Why the last run ended early.'),
  isAutomatic: boolean('Whether automatic balancing of disks is on.'),
});

export const ReplicaMovesSchema = closed({
  moves: objects('The replicas that are being copied to another place. Rebuilds are not listed.', {
    vm: text('Id of the VM or the library image.'),
    name: text('Its name.'),
    disk: text('The disk, or the layer of a snapshot.'),
    from: textOrNull('The host that the replica leaves; null if that is decided after the copy.'),
    fromDevices: texts('Its devices there.'),
    to: text('The host that it moves to. It may be the same.'),
    toDevices: texts('Its devices there.'),
    bytesDone: integerOrNull('What has been copied; null while nothing is being copied.'),
    bytesTotal: integerOrNull('An estimate of all that is to be copied; null if there is none.'),
    secondsLeft: integerOrNull('At the present rate; null if that is not known.'),
    reason: field(Reason, 'Why the replica moves.'),
  }),
});

export const AutoDiskBalancingSchema = closed({
  disks: field(Flag, 'Whether the cluster balances disks by itself.'),
});

export type DiskBalanceReply = Infer<typeof DiskBalanceSchema>;
export type ReplicaMoveReply = Infer<typeof ReplicaMovesSchema>['moves'][number];
