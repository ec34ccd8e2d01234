// Schemas of file shares.

import { Type } from 'typebox';
import { limits } from '../../model/limits.ts';
import {
  closed,
  field,
  type Infer,
  integer,
  marked,
  optional,
  text,
  textOrNull,
  texts,
} from '../common.ts';
import { fingerprint } from '../fingerprint.ts';
import { cloudInit, NicRequest, StaticAddressSchema } from './devices.ts';
import { settingSchemas } from './settings.ts';
import { VmChangeSchema, VmRemovalSchema } from './vm-change.ts';
import { diskKeys, VmRequestSchema } from './vm-request.ts';

const MiB = 2 ** 20;

export const ShareSchema = closed({
  id: text('Id of its VM.'),
  name: text('Name of the share, and of its VM.'),
  project: optional(Type.String(), 'The project that it belongs to.'),
  state: field(
    Type.Enum(['ready', 'starting', 'failing', 'unknown', 'off', 'down']),
    '`ready`: NFS answers. `unknown`: the guest cannot be checked. `down`: the VM should run, and does not.',
  ),
  problem: textOrNull('Why it is not ready.'),
  host: textOrNull('Host that runs its VM.'),
  address: textOrNull('The address at which clients mount it; null if that is not known.'),
  fstab: textOrNull("The line for a client's `/etc/fstab`."),
  disk: textOrNull('The disk of its VM that has the files; null if the VM lacks it.'),
  sizeBytes: integer('Size of that disk.'),
  storage: textOrNull('The storage policy of that disk in words, or the name of its Ceph storage.'),
  clients: texts('The clients that may mount it.'),
  warning: optional(
    Type.String(),
    'In the reply to a change: why the running guest has not confirmed it.',
  ),
});
export type Share = Infer<typeof ShareSchema>;

export const ShareRequestSchema = closed({
  name: field(VmRequestSchema.properties.name, 'Name of the share, and of its VM.'),
  sizeBytes: field(
    Type.Integer({
      minimum: 64 * MiB,
      maximum: limits.maxDiskBytes,
      multipleOf: limits.blockBytes,
      description: `a whole number of bytes, a multiple of ${limits.blockBytes}, from 64 MiB to 62 TiB`,
    }),
    'Size of the disk for its files.',
  ),
  image: field(
    marked(
      'image',
      Type.String({ pattern: '^image:\\S+$', maxLength: 256, description: '`image:NAME`' }),
    ),
    'A cloud image of Debian 12 or 13 in the library.',
  ),
  nic: field(NicRequest, 'Its network card, on a bridge or a private network.'),
  ip: field(StaticAddressSchema, 'Its address.'),
  clients: settingSchemas.shareClients,
  policy: VmRequestSchema.properties.policy,
  storage: diskKeys.storage,
  project: settingSchemas.project,
  cpus: settingSchemas.cpus,
  memoryBytes: optional(settingSchemas.memoryBytes, 'Memory of its VM.', '1 GiB'),
  sshKeys: cloudInit.sshKeys,
  userData: optional(cloudInit.userData, 'For cloud-init, such as the address of a mirror.'),
});
export type ShareRequest = Infer<typeof ShareRequestSchema>;

const { shareClients, addShareClients, removeShareClients } = VmChangeSchema.properties;

export const ShareChangeSchema = closed({
  clients: shareClients,
  addClients: addShareClients,
  removeClients: removeShareClients,
});
export type ShareChange = Infer<typeof ShareChangeSchema>;

export const ShareCreatedSchema = closed({ vm: text("Id of the share's VM.") });

export const ShareRemovalSchema = closed({ purge: VmRemovalSchema.properties.purge, fingerprint });
