// Schemas for one disk of a VM: its policy, serving it, and the tasks that add, move, grow and remove it.

import { Type } from 'typebox';
import { limits } from '../../model/limits.ts';
import { removalKeys } from '../bin-item.ts';
import {
  boolean,
  closed,
  type ErrorReply,
  field,
  flag,
  HostName,
  type Infer,
  integer,
  marked,
  optional,
  queryFlag,
  text,
  textUpTo,
  VmNameOrId,
} from '../common.ts';
import { fingerprint } from '../fingerprint.ts';
import { Policy } from './policy.ts';

export const DiskParamsSchema = closed({
  vm: VmNameOrId,
  disk: textUpTo(64, 'the name of a disk'),
});

export const ServeRequestSchema = closed({
  socket: field(
    textUpTo(107, 'an absolute path of at most 107 bytes'),
    'Unix socket to create on the answering host.',
  ),
  readOnly: flag('Refuse writes.'),
  snapshot: optional(
    textUpTo(64, 'the name of a snapshot'),
    'Serve the disk as this snapshot has it, read-only. The VM may run on the answering host.',
    'the present content',
  ),
});
export type ServeRequestBody = Infer<typeof ServeRequestSchema>;

export const ServeEndQuerySchema = closed({
  socket: optional(
    textUpTo(107, 'the path of a socket'),
    'Which export to end, if snapshots of the disk are served at several sockets.',
    'the oldest',
  ),
});

export const DiskPolicyRequestSchema = closed({
  policy: field(Policy, 'The new storage policy: its name, or its settings.'),
});

/** The first line of the reply. */
export const ServeReplySchema = closed({
  vm: text('The VM.'),
  disk: text('Name of the disk, and of the NBD export.'),
  socket: text('Path of the NBD socket.'),
  sizeBytes: integer('Size of the disk.'),
  readOnly: boolean('Whether writes are refused.'),
});
export type ServeReply = Infer<typeof ServeReplySchema>;

/** The last line, if the host ended the export. */
export interface ServeEndReply {
  readonly ended: ErrorReply;
}

export const AddedDiskSchema = closed({
  disk: text('Name of the disk.'),
  isAttached: boolean('False: the VM is off, or its guest gets the disk as soon as it can.'),
  warning: optional(Type.String(), 'Why HA would not restart the VM with this disk by itself.'),
});
export type AddedDisk = Infer<typeof AddedDiskSchema>;

export const RemovedDiskSchema = closed({ disk: text('Name of the disk.'), ...removalKeys });
export type RemovedDisk = Infer<typeof RemovedDiskSchema>;

export const RemoveDiskQuerySchema = closed({
  purge: queryFlag(
    'Delete it at once, instead of keeping it in the recycle bin. A disk that only snapshots have is deleted from them.',
  ),
  fingerprint,
});

export const AcceptRequestSchema = closed({
  host: field(
    HostName,
    'The host whose in-sync, partial or retired replica has the bytes to keep.',
  ),
});

export const AcceptedBlocksSchema = closed({
  disk: text('Name of the disk.'),
  acceptedBytes: integer('Bytes that can be read again.'),
  unreadableBytes: integer('Bytes that still no replica can read.'),
});
export type AcceptedBlocks = Infer<typeof AcceptedBlocksSchema>;

export const DiskMoveRequestSchema = closed({
  to: field(
    marked('storage', textUpTo(limits.maxPathLength, 'a storage or a path')),
    '`builtin`, the name of a storage, or the absolute path of a raw file to create. A path needs the role admin.',
  ),
  policy: optional(
    marked('policy', textUpTo(128, 'the name of a policy')),
    'For `builtin`: the storage policy.',
    'the default policy',
  ),
});

export type DiskMoveRequestBody = Infer<typeof DiskMoveRequestSchema>;

export const MovedDiskSchema = closed({
  disk: text('Name of the disk.'),
  to: text('Where it is now.'),
});

const bytes = Type.Integer({
  minimum: 1,
  maximum: limits.maxDiskBytes,
  description: 'a size in bytes',
});

export const DiskResizeRequestSchema = closed({
  sizeBytes: optional(bytes, 'The new size, which is rounded up to 4 KiB.', 'given by `addBytes`'),
  addBytes: optional(bytes, 'What to add to the present size.', 'given by `sizeBytes`'),
});

export const DiskFlattenedSchema = closed({
  disk: text('Name of the disk.'),
  wasLinked: boolean('False: there was nothing to do.'),
});
export type DiskFlattened = Infer<typeof DiskFlattenedSchema>;

export const DiskResizedSchema = closed({
  disk: text('Name of the disk.'),
  fromBytes: integer('Its former size.'),
  sizeBytes: integer('Its new size.'),
  needsRestart: boolean('The running guest could not be told.'),
});
export type DiskResized = Infer<typeof DiskResizedSchema>;
