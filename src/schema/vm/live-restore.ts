// Schemas of a live restore that is under way.

import { Type } from 'typebox';
import {
  closed,
  field,
  flag,
  type Infer,
  integer,
  optional,
  text,
  textOrNull,
  texts,
} from '../common.ts';

export const LiveRestoreSchema = closed({
  backup: text('Id of the backup.'),
  repository: text('Name or path of its repository.'),
  state: field(
    Type.Enum(['copying', 'stalled', 'damaged', 'merging']),
    "`stalled`: nothing can be copied at present. `damaged`: all that is missing is damaged in the backup. `merging`: all is copied, and the guest's writes are being merged into its disks on Ceph.",
  ),
  totalBytes: integer('The size of the disks that are being restored.'),
  missingBytes: integer('How much of them is still read from the backup, empty space included.'),
  problem: textOrNull('Why it is stalled.'),
  remedy: textOrNull(
    'What ends the stall, if the backup is not its cause. No loss is accepted then.',
  ),
  cutOffHosts: texts('The hosts that cannot read the repository, and so cannot take the VM.'),
  keepsFormerDisks: optional(
    Type.Literal(true),
    'It replaces the disks of an existing VM. A cancellation gives the VM its former disks back, and the end deletes them.',
  ),
  isCopied: optional(
    Type.Literal(true),
    'Only the merge into Ceph is left. The backup is no longer needed, and the restore cannot be cancelled.',
  ),
  damage: textOrNull('The first damage that was found: its disk, offset, chunk and file.'),
});
export type LiveRestoreReply = Infer<typeof LiveRestoreSchema>;

export const CancelLiveRestoreSchema = closed({
  discardWrites: flag('Accept the loss of all that the guest has written.'),
});

export const AcceptLiveRestoreSchema = closed({
  lostBytes: optional(
    Type.Integer({ minimum: 0, description: 'a number of bytes' }),
    'The most that may be lost. It must cover the `missingBytes` of the restore.',
    '0',
  ),
});
