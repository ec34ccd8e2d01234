// The schema of an item of the recycle bin, which the results of several tasks have.

import { Type } from 'typebox';
import { binItemKinds } from '../model/storage/recycle-bin.ts';
import { closed, field, integer, nullable, optional, text, textOrNull, texts } from './common.ts';

export const BinItemSchema = closed({
  id: text('Id of the item. That of a VM is the id of the VM.'),
  kind: field(
    Type.Enum([...binItemKinds]),
    '`vm`, `disk`: it was removed. `restore`, `revert`: the disks that this has replaced. Later releases may add kinds.',
  ),
  name: text('The name of the VM. For a removed disk, `VM/DISK`.'),
  vm: text('Id of the VM that it is, or that it belonged to.'),
  project: textOrNull(
    'Its project. Null: it had none, that project was removed, or its VM has left it.',
  ),
  removedBy: textOrNull("The user who removed it. Null: the request came through a host's socket."),
  removedAt: integer('When it was removed, in milliseconds since 1970.'),
  expiresAt: integer('When it will be purged, unless its space is needed earlier.'),
  sizeBytes: integer('The size of its disks, as a quota counts them.'),
  disks: texts('The names of its hard disks.'),
  state: field(
    Type.Enum(['restorable', 'inaccessible', 'purging']),
    '`inaccessible`: the hosts that have it cannot be reached now. `purging`: it is being deleted.',
  ),
});

/** In the result of a task that removes or replaces disks. Stored tasks from before the recycle bin lack them. */
export const removalKeys = {
  binItem: optional(
    nullable(BinItemSchema),
    'The item of the recycle bin that has what was removed or replaced. Null: there is none.',
  ),
  whyNotKept: optional(
    nullable(Type.String()),
    'Why there is no item. Null: the request had `purge`, or no data was deleted.',
  ),
};
