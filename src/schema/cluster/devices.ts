// Schemas for draining and removing a host's devices.

import { Type } from 'typebox';
import {
  closed,
  Flag,
  field,
  type Infer,
  number,
  numberOrNull,
  objects,
  optional,
  QueryFlag,
  text,
  textOrNull,
  textUpTo,
} from '../common.ts';
import { UnreadableDiskSchema } from '../storage/object.ts';
import { HostParamsSchema } from './cluster.ts';

export const DeviceParamsSchema = closed({
  ...HostParamsSchema.properties,
  device: textUpTo(256, 'the id or path of a device, or `main`'),
});

export const DeviceDrainRequestSchema = closed({
  force: optional(Flag, 'Begin even if some replicas cannot move now.', '`false`'),
});

export const DeviceRemovalSchema = closed({
  force: optional(
    QueryFlag,
    'Also remove a failed device that has replicas, or one with files that no disk uses.',
    '`false`',
  ),
});

export const DeviceDrainSchema = closed({
  host: text('Name of the host.'),
  device: text('`main`, or the path of a data device.'),
  store: textOrNull('Id of the device.'),
  state: field(
    Type.Enum(['none', 'draining', 'drained']),
    'Unless it is `none`, the device takes no new replicas.',
  ),
  since: numberOrNull('When the drain began, in milliseconds since 1970.'),
  bytesLeft: number('What is left to copy, at most: unwritten parts of thin disks are skipped.'),
  replicas: objects('The replicas on the device. Before a drain, they show what it would meet.', {
    disk: text('`VM/DISK`.'),
    sizeBytes: number('Its size on the device.'),
    bytesLeft: number('What is left to copy of it, at most.'),
    state: field(
      Type.Enum(['pending', 'moving', 'blocked']),
      'A `blocked` replica moves when the cause is removed.',
    ),
    to: textOrNull('The host on which its successor is being built.'),
    problem: textOrNull('Why it cannot move now.'),
  }),
  unreadable: field(
    Type.Array(UnreadableDiskSchema),
    'The disks, as `VM/DISK`, that have or had a replica on the device and have lost data.',
  ),
});
export type DeviceDrainReply = Infer<typeof DeviceDrainSchema>;
