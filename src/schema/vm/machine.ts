// Schemas of the optional settings of a VM's machine and disks, and of its tags and description.

import { type TSchema, Type } from 'typebox';
import { limits } from '../../model/limits.ts';
import { bandwidthRange, diskBuses, maxIops, serialPattern } from '../../model/vm/disk-settings.ts';
import {
  guestSystems,
  maxDescriptionLength,
  maxTags,
  tagPattern,
} from '../../model/vm/machine-settings.ts';
import { between, closed, Flag, marked, Name, optional } from '../common.ts';

const Count = between(1, limits.maxCpus);

export const machineSettings = {
  os: optional(
    Type.Enum([...guestSystems], { description: 'linux, windows or other' }),
    'Operating system of the guest. `windows` gets a clock in local time, its vCPUs in one socket, and Hyper-V enlightenments under KVM.',
    '`linux`',
  ),
  uuid: optional(
    Type.String({
      pattern: '^[0-9A-Fa-f]{8}(-[0-9A-Fa-f]{4}){3}-[0-9A-Fa-f]{12}$',
      description: 'a UUID such as 3f2504e0-4f89-41d3-9a0c-0305e82c3301',
    }),
    'The SMBIOS UUID. One that another VM has is refused.',
    "the VM's id",
  ),
  topology: optional(
    closed({
      sockets: optional(Count, 'Number of sockets.', '`1`'),
      cores: optional(Count, 'Cores in each socket.', '`1`'),
      threads: optional(Count, 'Threads of each core.', '`1`'),
    }),
    'CPU topology. Its product is the number of vCPUs, so `cpus` can be left out.',
  ),
  maxCpus: optional(Count, 'vCPUs can be added to the running guest up to this number.'),
  maxMemoryBytes: optional(
    Type.Integer({
      minimum: limits.minMemoryBytes,
      maximum: limits.maxMemoryBytes,
      description: 'a whole number of bytes from 16 MiB to 8 TiB',
    }),
    'Memory can be added to the running guest up to this size.',
  ),
  balloon: optional(
    Flag,
    'Add a virtio balloon, through which the guest reports its use of memory. It is never inflated.',
    '`false`',
  ),
  watchdog: optional(
    Flag,
    'Add an i6300esb watchdog. A guest that lets it expire counts as hung; see `whenHung`.',
    '`false`',
  ),
  freeze: optional(
    Flag,
    'Have the guest agent freeze the file systems for a backup, snapshot or clone. Without that, the copy is as after a power cut.',
    '`true`',
  ),
};

const tagSyntax =
  'at most 64 letters, digits and _ . : = + / -, starting with a letter, digit or _';

export const vmLabels = {
  project: optional(
    marked('project', Name),
    'The project that the VM belongs to.',
    "none, or a member's only project",
  ),
  tags: optional(
    Type.Array(Type.String({ pattern: tagPattern, description: `a tag of ${tagSyntax}` }), {
      maxItems: maxTags,
      description: `a list of at most ${maxTags} tags`,
    }),
    'Tags, by which the list of VMs can be filtered.',
  ),
  description: optional(
    Type.String({
      maxLength: maxDescriptionLength,
      description: `text of at most ${maxDescriptionLength} characters`,
    }),
    'Notes for people. Every user can read them.',
  ),
};

/** Not closed: this route has always ignored unknown parameters. */
export const VmListQuerySchema = Type.Object({
  project: optional(Name, 'Return only the VMs of this project.'),
  tags: optional(
    Type.String({ minLength: 1, description: 'tags, separated by commas' }),
    'Return only VMs that have all these tags, separated by commas.',
    'all VMs',
  ),
});

export const Iops = between(1, maxIops);

export const Bandwidth = Type.Integer({
  minimum: bandwidthRange.minBytes,
  maximum: bandwidthRange.maxBytes,
  description: 'a whole number of bytes per second from 256 KiB to 1 TiB',
});

/** The keys of a disk's limits, with these schemas for their values. */
export function limitsSchema<Requests extends TSchema, Bytes extends TSchema>(
  requests: Requests,
  bytes: Bytes,
) {
  return closed({
    iops: optional(requests, 'Requests per second. Excludes `readIops` and `writeIops`.'),
    readIops: optional(requests, 'Reads per second.'),
    writeIops: optional(requests, 'Writes per second.'),
    bandwidth: optional(bytes, 'Bytes per second. Excludes `readBandwidth` and `writeBandwidth`.'),
    readBandwidth: optional(bytes, 'Bytes read per second.'),
    writeBandwidth: optional(bytes, 'Bytes written per second.'),
  });
}

export const limitsMeaning =
  "Limits of the guest's I/O on this disk. They can change while it runs.";

export const diskSettings = {
  bus: optional(
    Type.Enum([...diskBuses], { description: 'virtio, scsi or sata' }),
    'How the guest sees the disk: as virtio-blk, on a virtio-scsi controller, or on an AHCI controller.',
    '`virtio`',
  ),
  serial: optional(
    Type.String({ pattern: serialPattern, description: 'at most 20 letters, digits and _ . + -' }),
    'Serial number that the guest sees.',
    "the disk's name",
  ),
  limits: optional(limitsSchema(Iops, Bandwidth), limitsMeaning, 'none'),
};
