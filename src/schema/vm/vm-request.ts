// Schemas of the requests that create a VM and act on it. The VM file reuses their keys.

import { Type } from 'typebox';
import { limits } from '../../model/limits.ts';
import { diskNames } from '../../model/storage/disk-list.ts';
import { nicNames } from '../../model/vm/nic.ts';
import { diskFormats } from '../../model/vm/path-disk.ts';
import { vmSettings } from '../../model/vm/settings/table.ts';
import { cdromNames } from '../../model/vm/vm.ts';
import {
  closed,
  Flag,
  field,
  flag,
  type Infer,
  marked,
  Name,
  optional,
  textUpTo,
  VmName,
  VmNameOrId,
} from '../common.ts';
import { HostSource } from '../storage/images.ts';
import { Policy } from '../storage/policy.ts';
import { CloudInit, NicRequests } from './devices.ts';
import { efivarsKey } from './firmware.ts';
import { ImportMarkSchema } from './import-mark.ts';
import { diskSettings } from './machine.ts';
import { MemoryBytes, settingSchemas } from './settings.ts';

const Boot = marked(
  'bootImage',
  textUpTo(limits.maxNameLength, '`disk`, or the name of a boot image'),
);
export const bootMeaning =
  "`disk` boots through the firmware. Any other name boots a kernel from the hosts' `hypervisor.images`, such as the built-in guest `counter`.";

const HostNames = Type.Array(Type.String({ minLength: 1 }), {
  minItems: 1,
  maxItems: 2 * limits.maxFailuresToTolerate + 1,
  description: 'a list of hosts, replicas first, then witnesses',
});

const DiskBytes = Type.Integer({
  minimum: limits.minDiskBytes,
  maximum: limits.maxDiskBytes,
  multipleOf: limits.blockBytes,
  description: `a whole number of bytes, a multiple of ${limits.blockBytes}, from 1 MiB to 62 TiB`,
});

export const DiskPath = marked(
  'diskPath',
  textUpTo(limits.maxPathLength, `an absolute path of at most ${limits.maxPathLength} characters`),
);

export const DiskFormat = Type.Enum([...diskFormats], { description: diskFormats.join(' or ') });

const from = optional(
  HostSource,
  'The host copies this image of the library, or downloads this URL, which needs the role admin.',
);

export const diskKeys = {
  sizeBytes: optional(DiskBytes, 'Size of a new disk. Give this, `from`, `path` or `image`.'),
  from,
  full: flag(
    'Copy all data of the library image in `from`.',
    '`false`: a disk on Ceph is linked to the image',
  ),
  policy: optional(Policy, 'Storage policy of this disk.', "the VM's `policy`"),
  required: flag(
    'If false, the VM starts while the disk is inaccessible, and the disk is hot-plugged later. The boot disk must be required.',
    '`true`',
  ),
  scratch: flag(
    'For temporary data. The disk has one replica, is not required, and is recreated empty on the host where the VM starts. A live migration keeps its content.',
  ),
  path: optional(
    DiskPath,
    'An existing file or block device on shared storage, at the same path on every host. Holdfast does not replicate or remove it.',
  ),
  format: optional(
    DiskFormat,
    'Format of the file at `path`.',
    '`qcow2` for `*.qcow2`, else `raw`',
  ),
  unfenced: optional(
    Flag,
    "With `path`: restart the VM without a proof that its former guest has ended. That guest's late writes can then damage the disk.",
    '`false`',
  ),
  storage: optional(
    marked('storage', Name),
    'The Ceph storage of the disk, or `builtin`.',
    'the default storage; `builtin` for a disk that has a policy or storage hosts, or is not required',
  ),
  image: optional(
    marked('rbdImage', textUpTo(200, 'the name of an RBD image')),
    'An existing RBD image of `storage`, which is adopted in place. It is not removed with the VM.',
  ),
  ...diskSettings,
};

const Iso = closed({
  from,
  sizeBytes: optional(
    Type.Integer({ minimum: 1, description: 'a number of bytes' }),
    'Without `from`: size of the ISO image, which the client imports.',
  ),
});

export const DiskRequestSchema = closed(diskKeys);

export const VmRequestSchema = closed({
  name: field(marked('newVm', VmName), 'Name of the VM, unique in the cluster.'),
  ...settingSchemas,
  memoryBytes: field(MemoryBytes, vmSettings.memoryBytes.meaning),
  disks: field(
    Type.Array(closed(diskKeys), {
      minItems: 1,
      maxItems: limits.maxDisks,
      description: `a list of 1 to ${limits.maxDisks} disks`,
    }),
    'The disks, named `disk0`, `disk1` and so on.',
  ),
  policy: optional(
    Policy,
    "Storage policy of the VM's disks. It is copied into each object.",
    "the cluster's default policy",
  ),
  boot: optional(
    Boot,
    bootMeaning,
    '`disk`; outside imports, `counter` with only empty disks and none of `cdrom`, `bootOrder`, `os`, `firmware`, `secureBoot` and `tpm`',
  ),
  nics: optional(NicRequests, 'The network cards, named `nic0`, `nic1` and so on.'),
  cdrom: optional(Iso, 'Adds the disk object `cdrom` for an ISO image.'),
  cdrom2: optional(Iso, 'Adds the disk object `cdrom2` for an ISO image in a second drive.'),
  cloudInit: optional(
    CloudInit,
    'Gives the guest a NoCloud seed, with the name of the VM as host name. Operators can read it.',
  ),
  baseCpuFlags: optional(
    settingSchemas.cpuFlags,
    'With `cpuModel`, to copy the processor of another VM: its `hardware.baseCpuFlags`.',
  ),
  deviceNames: optional(
    Type.Array(
      Type.Enum([...diskNames, ...nicNames, ...cdromNames], {
        description: 'a name such as disk2 or nic1',
      }),
      {
        maxItems: limits.maxDisks + nicNames.length + cdromNames.length,
        description: 'a list of names of disks and cards',
      },
    ),
    'At creation: the names of all disks and cards, in their order, and of empty CD-ROM drives. A name gives the device its PCI address.',
    'without gaps',
  ),
  efivars: efivarsKey,
  skipRuleCheck: flag(
    'Accept placement rules that contradict those of other VMs. A plan sets it where its later steps resolve that.',
  ),
  hosts: optional(
    HostNames,
    "Hosts that store the VM's objects. This does not decide where it runs.",
    'by site and free space',
  ),
  objectHosts: optional(
    Type.Record(Type.String(), HostNames, { description: 'a list of hosts for each object' }),
    'Hosts for single objects: `namespace`, `disk0` and so on.',
  ),
  allowDegraded: flag(
    'If too few hosts are online for the policy, create the VM with fewer replicas and voters. Repair adds the others when hosts return. Hosts that are named must be online.',
  ),
});
export type VmRequestBody = Infer<typeof VmRequestSchema>;

export const ImportRequestSchema = closed({
  ...VmRequestSchema.properties,
  source: optional(
    ImportMarkSchema,
    'The old VM. With it, an unfinished VM is kept, and the next request with the same `id` continues it.',
  ),
});
export type ImportRequestBody = Infer<typeof ImportRequestSchema>;

export const StartRequestSchema = closed({
  on: optional(
    Type.String({ minLength: 1, description: 'the name of a host' }),
    'Host to start the VM on.',
    'chosen by placement',
  ),
  force: flag('Start the VM even if another Ceph client has one of its RBD images open.'),
});

export const StopRequestSchema = closed({
  force: flag('Kill the guest at once instead of shutting it down.'),
});

export const RequiredRequestSchema = closed({
  disk: field(
    Type.String({ minLength: 1, description: 'the name of a disk, such as disk1' }),
    'The disk to change.',
  ),
  required: field(Flag, 'Whether the VM needs the disk to start.'),
});

export const BootRequestSchema = closed({ boot: field(Boot, bootMeaning) });

export const VmParamsSchema = closed({ vm: VmNameOrId });
