// Schemas of named storages: the built-in store, and Ceph pools.

import { Type } from 'typebox';
import {
  boolean,
  closed,
  field,
  flag,
  type Infer,
  integer,
  Name,
  nullable,
  numberOrNull,
  objects,
  optional,
  queryFlag,
  text,
  textOrNull,
  texts,
  VmIdText,
  VmName,
  written,
} from '../common.ts';

export const StorageParamsSchema = closed({ storage: Name });

// The manager checks these values, because a validation error would repeat them.
const Unchecked = Type.String({ description: 'text' });
const conf = field(
  Unchecked,
  'The text of `ceph.conf`. Only a safe list of client options is kept, and `mon_host` is required.',
);
const key = field(Unchecked, 'The cephx key, in base64. It is never shown again.');
const user = field(Unchecked, 'The Ceph user, with or without `client.`.');
const force = flag('Accept hosts that are down or fail the check, if at least one host passes it.');

export const StorageRequestSchema = closed({
  name: field(Name, 'The name of the storage.'),
  conf,
  pool: field(Unchecked, 'The pool that holds the RBD images.'),
  namespace: optional(
    Unchecked,
    'The RADOS namespace of the images. It must exist, and cannot be changed later.',
    "the pool's default namespace",
  ),
  user,
  key,
  force,
});

export const StorageChangeSchema = closed({
  conf: Type.Optional(conf),
  user: Type.Optional(user),
  key: Type.Optional(key),
  force,
});

const HostAccess = closed({
  host: text('Name of the host.'),
  state: field(
    Type.Enum(['ok', 'failed', 'unknown']),
    'Whether it can use the storage; `unknown` if it did not answer.',
  ),
  problem: textOrNull('Why it cannot.'),
});

const offered = {
  name: text('The name of the storage; `builtin` for the built-in store.'),
  type: field(Type.Enum(['builtin', 'ceph']), 'The kind of storage.'),
  isDefault: boolean('New disks that name no storage are created here.'),
  state: field(
    Type.Enum(['ok', 'degraded', 'unavailable']),
    '`degraded`: some hosts that answer cannot use it. `unavailable`: none can.',
  ),
};

const storage = {
  ...offered,
  pool: textOrNull('The Ceph pool.'),
  namespace: optional(Type.String(), 'Ceph: the RADOS namespace, unless it is the default one.'),
  user: textOrNull('The Ceph user, without `client.`.'),
  fsid: textOrNull('Id of the Ceph cluster.'),
  conf: textOrNull('The `ceph.conf` that the hosts use.'),
  storedBytes: numberOrNull(
    'Ceph: data in the whole pool, without replicas. Built-in: used device space.',
  ),
  availableBytes: numberOrNull('Free space, counted in the same way.'),
  provisionedBytes: integer('Sum of the sizes of its disks.'),
  disks: integer('Number of VM disks on it.'),
  vms: texts('Names of the VMs with a disk on it.'),
  hosts: field(Type.Array(HostAccess), 'The hosts that run VMs.'),
  isNearlyFull: optional(Type.Boolean(), 'Ceph: the pool is nearly full, or full.'),
  missingImages: optional(
    Type.Array(Type.String()),
    'Ceph: the images of VMs that the pool does not list.',
  ),
  oldKeyUsers: Type.Optional(
    objects('Ceph: the running VMs that are not known to be connected as `user`.', {
      vm: text('Name of the VM.'),
      user: textOrNull('Its Ceph user; null if an older release has started the guest.'),
    }),
  ),
};

export const StorageSchema = closed(storage);
/** The member of a project gets only the name, type and state, and whether it is the default. */
export const ListedStorageSchema = closed({
  ...Type.Partial(StorageSchema).properties,
  ...offered,
});
export const StorageWriteSchema = closed(written);
export const StorageSavedSchema = closed({
  ...storage,
  ...written,
  ignoredOptions: texts('Options of `conf` that were not kept.'),
});

export const StorageRecoveryRequestSchema = closed({
  vms: optional(
    Type.Array(VmName, { minItems: 1, maxItems: 1000, description: 'a list of VM names' }),
    'Recover only the VMs with these names or ids.',
    'all',
  ),
  dryRun: flag('Only report what would be done.'),
  acceptDataLoss: flag('Also recover VMs that had disks outside Ceph. Those disks are left out.'),
  start: flag('Start the VMs that were protected.'),
});

const FoundVm = closed({
  name: text('Name of the VM.'),
  formerId: text('Its id in the cluster that wrote the metadata.'),
  cluster: text('Name of that cluster.'),
  id: field(nullable(VmIdText), 'Its id in this cluster.'),
  outcome: field(
    Type.Enum(['recovered', 'recoverable', 'present', 'refused']),
    '`recoverable`: only in a dry run. `present`: this cluster has the VM already.',
  ),
  refusal: textOrNull('Why it is not recovered.'),
  wasProtected: boolean('It was powered on and protected by HA.'),
  started: boolean('It was started by this request.'),
  disks: objects('Its disks.', {
    name: text('Name of the disk in the former VM.'),
    image: textOrNull('`STORAGE/IMAGE`; null if the disk cannot be brought back.'),
    problem: textOrNull('Why it cannot.'),
  }),
  notes: texts('What differs from the former VM, and why it was not started.'),
});

export const StorageRecoverySchema = closed({
  vms: field(Type.Array(FoundVm), 'The VMs that the images describe.'),
  skipped: objects('Images whose metadata cannot be read or understood.', {
    image: text('Name of the image.'),
    reason: text('What is wrong.'),
  }),
});

export type StorageRequestBody = Infer<typeof StorageRequestSchema>;
export type StorageChangeBody = Infer<typeof StorageChangeSchema>;
export type StorageReply = Infer<typeof StorageSchema>;
export type StorageSavedReply = Infer<typeof StorageSavedSchema>;
export type StorageRecoveryBody = Infer<typeof StorageRecoveryRequestSchema>;
export type StorageRecoveryReply = Infer<typeof StorageRecoverySchema>;
export type HostAccess = Infer<typeof HostAccess>;
export type FoundVm = Infer<typeof FoundVm>;
export type ListedStorage = Infer<typeof ListedStorageSchema>;

export const RemoveStorageQuerySchema = closed({
  purge: queryFlag('Also purge the items of the recycle bin that have images there.'),
});
