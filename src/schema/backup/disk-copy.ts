// The request that adds a disk, which may be a copy of another.

import {
  closed,
  field,
  flag,
  type Infer,
  marked,
  optional,
  textUpTo,
  VmNameOrId,
} from '../common.ts';
import { diskKeys } from '../vm/vm-request.ts';
import { BackupParamsSchema, repositoryKeys } from './backups.ts';

const DiskCopySourceSchema = closed({
  disk: field(textUpTo(64, 'the name of a disk'), 'The hard disk to copy, such as `disk1`.'),
  vm: optional(
    VmNameOrId,
    'The VM that has the disk. It may run. Give this, `backup` or `binItem`.',
  ),
  snapshot: optional(
    textUpTo(128, 'the name of a snapshot'),
    'Copy the disk as this snapshot of `vm` has it.',
    'its present content',
  ),
  backup: optional(
    BackupParamsSchema.properties.backup,
    'Id of the backup that has the disk. It needs the role admin, or operator in its project.',
  ),
  repository: optional(
    repositoryKeys.repository,
    'With `backup`: the name of the repository, or its directory on the hosts.',
  ),
  keyFile: repositoryKeys.keyFile,
  salvage: flag(
    'With `backup`: write zeros for what it lacks or what is damaged, instead of failing.',
  ),
  binItem: optional(
    marked('binItem', textUpTo(128, 'the name or the id of an item')),
    'The item of the recycle bin that has the disk. It stays there.',
  ),
});
export type DiskCopySource = Infer<typeof DiskCopySourceSchema>;

export const AddDiskRequestSchema = closed({
  ...diskKeys,
  copyOf: optional(
    DiskCopySourceSchema,
    'The disk whose content the new disk gets. Without `sizeBytes`, it gets its size too.',
  ),
});
