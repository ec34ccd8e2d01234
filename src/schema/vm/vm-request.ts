// Schemas of the requests that create a VM and act on it. The VM file reuses their keys.

import { Type } from 'typebox';
import { limits } from '../../model/limits.ts';
import { diskFormats } from '../../model/vm/path-disk.ts';
import { restartPriorities } from '../../model/vm/vm.ts';
import {
  between,
  closed,
  Flag,
  field,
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
import { BootOrder, CloudInit, NicRequests } from './devices.ts';
import { efivarsKey, firmwareChoice } from './firmware.ts';
import { diskSettings } from './machine.ts';
import { MemoryBytes, settingSchemas } from './settings.ts';

export const Priority = Type.Enum([...restartPriorities], {
  description: 'highest, high, medium, low or lowest',
});

const GroupName = marked(
  'separate',
  textUpTo(limits.maxNameLength, `a group name of 1 to ${limits.maxNameLength} characters`),
);

const GroupNames = Type.Array(GroupName, { minItems: 1, maxItems: limits.maxSeparateLabels });

/** The restart rules; see `HaRules`. */
export const haRules = {
  priority: optional(Priority, 'Order in which HA restarts VMs.', '`medium`'),
  after: optional(
    Type.Array(marked('dependency', VmName), {
      maxItems: limits.maxDependencies,
      description: `a list of at most ${limits.maxDependencies} VM names`,
    }),
    'HA restarts the VM only after these VMs run. It does not wait for unprotected ones.',
  ),
  readyWhen: optional(
    Type.Enum(['started', 'heard'], { description: 'started or heard' }),
    'What VMs that start after this one wait for: its start, or the first heartbeat of its guest (`heard`).',
    '`started`',
  ),
  separate: optional(
    Type.Union([GroupName, GroupNames], {
      description: `a group name of 1 to ${limits.maxNameLength} characters, or a list of at most ${limits.maxSeparateLabels}`,
    }),
    'Anti-affinity group, or several: VMs of one group are placed on different hosts where possible.',
  ),
  separateRequired: optional(
    Flag,
    'Never share a host with a VM of its anti-affinity groups: the VM waits instead.',
    '`false`',
  ),
  together: optional(
    marked('together', GroupName),
    'VMs with the same label run on one host. They fail over and migrate as one.',
  ),
  affinity: optional(
    closed({
      hosts: field(
        Type.Array(Type.String({ minLength: 1 }), { minItems: 1, description: 'a list of hosts' }),
        'Hosts that the VM prefers.',
      ),
      required: optional(Flag, 'Run the VM on no other host.', '`false`'),
      ranks: optional(
        Type.Record(Type.String(), between(0, limits.maxAffinityRank)),
        'Ranks of some of these hosts, by name. A higher rank is preferred.',
        '0 for each host',
      ),
      failback: optional(
        Flag,
        'Migrate the running VM to a host that it prefers, once that host is stable.',
        '`false`',
      ),
    }),
    'Host affinity.',
  ),
  isolationResponse: optional(
    Type.Enum(['pause', 'kill'], { description: 'pause or kill' }),
    'What happens to the guest when its host is isolated and cannot renew the lease.',
    '`pause`',
  ),
  whenHung: optional(
    Type.Enum(['restart', 'leave'], { description: 'restart or leave' }),
    'What happens to a guest that has stopped sending heartbeats and does no disk I/O.',
    '`restart`',
  ),
  maxRestarts: optional(
    between(0, limits.maxRestartLimit),
    'Restarts in a row that may fail, or end with a guest that exits, before HA leaves the VM in the error state.',
    'no limit',
  ),
};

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

const DiskPath = marked(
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
  policy: optional(Policy, 'Storage policy of this disk.', "the VM's `policy`"),
  required: optional(
    Flag,
    'If false, the VM starts while the disk is inaccessible, and the disk is hot-plugged later. The boot disk must be required.',
    '`true`',
  ),
  scratch: optional(
    Flag,
    'For swap and temporary data. The disk has one replica, is not required, and is recreated empty on the host where the VM starts. A live migration keeps its content.',
    '`false`',
  ),
  path: optional(
    DiskPath,
    'An existing file or block device on shared storage, at the same path on every host. Holdfast does not replicate, fence or remove it.',
  ),
  format: optional(
    DiskFormat,
    'Format of the file at `path`.',
    '`qcow2` for `*.qcow2`, else `raw`',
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
  cpus: optional(
    between(1, limits.maxCpus),
    'Number of vCPUs.',
    '`1`, or as many as `topology` has',
  ),
  memoryBytes: field(MemoryBytes, 'Memory size.'),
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
  boot: optional(Boot, bootMeaning, '`disk` with `from`, `cdrom` or `secureBoot`, else `counter`'),
  protected: optional(Flag, 'Whether HA restarts the VM after a failure.', '`true`'),
  nics: optional(NicRequests, 'The network cards, named `nic0`, `nic1` and so on.'),
  cdrom: optional(Iso, 'Adds the disk object `cdrom` for an ISO image.'),
  cdrom2: optional(Iso, 'Adds the disk object `cdrom2` for an ISO image in a second drive.'),
  bootOrder: optional(
    BootOrder,
    'What the firmware tries, in this order: `disk` (all disks), `cdrom`, `cdrom2`, `net` (all cards), or single devices such as `disk1` and `nic0`.',
    '`[disk, cdrom]`',
  ),
  cloudInit: optional(
    CloudInit,
    'Gives the guest a NoCloud seed, with the name of the VM as host name. Operators can read it.',
  ),
  ...settingSchemas,
  baseCpuFlags: optional(
    settingSchemas.cpuFlags,
    'With `cpuModel`, to copy the processor of another VM: its `hardware.baseCpuFlags`.',
  ),
  ...firmwareChoice,
  efivars: efivarsKey,
  ...haRules,
  skipRuleCheck: optional(
    Flag,
    'Accept placement rules that contradict those of other VMs. A plan sets it where its later steps resolve that.',
    '`false`',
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
  allowDegraded: optional(
    Flag,
    'If too few hosts are online for the policy, create the VM with fewer replicas and voters. Repair adds the others when hosts return. Hosts that are named must be online.',
    '`false`',
  ),
});
export type VmRequestBody = Infer<typeof VmRequestSchema>;

export const StartRequestSchema = closed({
  on: optional(
    Type.String({ minLength: 1, description: 'the name of a host' }),
    'Host to start the VM on.',
    'chosen by placement',
  ),
});

export const StopRequestSchema = closed({
  force: optional(Flag, 'Kill the guest at once instead of shutting it down.', '`false`'),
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
