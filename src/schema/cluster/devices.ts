// Schemas for draining and removing a host's devices, and for requiring that they are encrypted.

import { Type } from 'typebox';
import { encryptions } from '../../model/device.ts';
import {
  boolean,
  closed,
  field,
  flag,
  type Infer,
  integer,
  number,
  numberOrNull,
  objects,
  optional,
  queryFlag,
  text,
  textOrNull,
  textUpTo,
  written,
} from '../common.ts';
import { UnreadableDiskSchema } from '../storage/object.ts';
import { HostParamsSchema } from './cluster.ts';

export const DeviceParamsSchema = closed({
  ...HostParamsSchema.properties,
  device: textUpTo(256, 'the id or path of a device, or `main`'),
});

export const DeviceDrainRequestSchema = closed({
  force: flag('Begin even if some replicas cannot move now.'),
});

export const DeviceRemovalSchema = closed({
  force: queryFlag(
    'Also remove a failed device that has replicas, or one with files that no disk uses.',
  ),
});

export const DeviceRemovedSchema = closed({
  warning: optional(Type.String(), "Names the line that is left of it in its host's `/etc/fstab`."),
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

const required = boolean('Whether replicas and votes are kept off devices that are not encrypted.');

export const EncryptionRequestSchema = closed({
  required,
  force: flag('Require it even if some replicas or votes cannot move now.'),
});

const encryptionStatus = {
  required,
  devices: objects('The devices of all hosts, as last reported.', {
    host: text('Name of the host.'),
    device: text('`main`, or the path of a data device.'),
    encryption: field(
      Type.Enum([...encryptions]),
      '`encrypted` if every path to a drive passes dm-crypt.',
    ),
    excluded: boolean('It takes no replicas or votes, and those that it has are to leave.'),
    components: integer('Number of components on it.'),
    votes: integer('Number of objects that it votes on.'),
  }),
  blocked: objects(
    'The objects that cannot leave the devices that are not encrypted. Before encryption is required, they show what that would meet.',
    { object: text('`VM` or `VM/DISK`.'), problem: text('Why it cannot move now.') },
  ),
};

export const EncryptionStatusSchema = closed(encryptionStatus);
export const EncryptionChangeSchema = closed({ ...encryptionStatus, ...written });
export type EncryptionReply = Infer<typeof EncryptionStatusSchema>;
