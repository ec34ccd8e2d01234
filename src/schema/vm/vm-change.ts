// Schemas of changes to an existing VM, and of an import.

import { type TSchema, Type } from 'typebox';
import { cdromNames } from '../../model/vm/vm.ts';
import {
  closed,
  type ErrorReply,
  Flag,
  field,
  type Infer,
  marked,
  objects,
  optional,
  orNull,
  queryFlag,
  text,
} from '../common.ts';
import { fingerprint } from '../fingerprint.ts';
import { Bandwidth, Iops, limitsSchema } from '../storage/disk-limits.ts';
import { CardSecurityChange } from './card-security.ts';
import { CloudInitChange, NicChange, NicRequests } from './devices.ts';
import { diskSettings } from './machine.ts';
import { changeSchemas, settingSchemas } from './settings.ts';
import type { VmReply } from './vm.ts';
import { DiskPath, diskKeys, VmRequestSchema } from './vm-request.ts';

function removable<Schema extends TSchema>(schema: Schema, expected: string) {
  return optional(orNull(schema, expected), 'As at creation; null removes the setting.');
}

const { name, boot } = VmRequestSchema.properties;

const DiskChange = closed({
  label: removable(diskSettings.label, 'a label'),
  bus: diskSettings.bus,
  backup: diskSettings.backup,
  identity: optional(
    Type.Null(),
    'For a disk at a path that you have replaced: the VM takes what the path names now. The VM must be off, and all hosts where it may run must answer and agree. Needs the role `admin`.',
  ),
  path: optional(
    DiskPath,
    'For a disk at a path: another path of the same file or device, or with `identity` that of its replacement. The VM must be off. Needs the role `admin`.',
  ),
  unfenced: diskKeys.unfenced,
  serial: removable(diskSettings.serial, 'a serial number'),
  limits: optional(
    orNull(limitsSchema(orNull(Iops), orNull(Bandwidth)), 'limits'),
    'Limits that are not named stay. Null removes one, or all.',
  ),
});

export const VmChangeSchema = closed({
  name: optional(name, 'The new name.'),
  boot,
  ...changeSchemas,
  resetEfivars: optional(
    Flag,
    "Replaces the UEFI variables with the firmware's template. The VM must be off.",
  ),
  cloudInit: optional(CloudInitChange, 'Changes that the guest applies at its next start.'),
  addTags: optional(settingSchemas.tags, 'Tags to add.'),
  removeTags: optional(settingSchemas.tags, 'Tags to remove.'),
  addChecks: optional(settingSchemas.checks, 'Service checks to add.'),
  removeChecks: optional(settingSchemas.checks, 'Service checks to remove.'),
  addCpuFlags: optional(
    settingSchemas.cpuFlags,
    'CPU flags to add. Each replaces that of the other sign.',
  ),
  removeCpuFlags: optional(settingSchemas.cpuFlags, 'CPU flags to remove, with their signs.'),
  addAfter: optional(settingSchemas.after, 'VMs to add to `after`.'),
  removeAfter: optional(settingSchemas.after, 'VMs to remove from `after`.'),
  addSeparate: optional(settingSchemas.separate, 'Anti-affinity groups to join.'),
  removeSeparate: optional(settingSchemas.separate, 'Anti-affinity groups to leave.'),
  addShareClients: optional(
    settingSchemas.shareClients,
    'Clients to add. One that the share has already keeps its options; `rw` removes `ro`, and `noroot` removes `root`.',
  ),
  removeShareClients: optional(
    settingSchemas.shareClients,
    'Clients to remove. Their options do not matter.',
  ),
  addPci: optional(settingSchemas.pci, 'PCI devices to add.'),
  removePci: optional(settingSchemas.pci, 'PCI devices to remove: one for each item.'),
  addUsb: optional(settingSchemas.usb, 'USB devices to add.'),
  removeUsb: optional(settingSchemas.usb, 'USB devices to remove: one for each item.'),
  newGeneration: optional(
    Flag,
    'Gives the guest a new VM generation id, or its first one, at the next start.',
  ),
  disks: optional(
    Type.Record(Type.String(), marked('diskChange', DiskChange)),
    'Settings of disks, by name. Bus and serial number take effect at the next start.',
  ),
  skipRuleCheck: VmRequestSchema.properties.skipRuleCheck,
  nics: optional(
    Type.Record(Type.String(), orNull(NicChange, 'a network card')),
    'Cards to change, by name; null removes one. A card keeps the keys that are absent, and loses those that are null.',
  ),
  addNics: optional(NicRequests, 'Cards to add.'),
  nicSecurity: optional(
    Type.Record(Type.String(), CardSecurityChange),
    'Changes to the address filter and the firewall of cards, by name. They take effect at once.',
  ),
});
export type VmChangeBody = Infer<typeof VmChangeSchema>;

export const VmRemovalSchema = closed({
  lost: queryFlag(
    'Ignore the lock against removal if nobody can turn it off any more, because most hosts or devices of the VM were removed.',
  ),
  confirmOff: optional(
    marked('hostsOff', Type.String({ maxLength: 16_384 })),
    'For a lost VM with a disk at a path: states that these removed hosts, separated by commas, are switched off. Needs the role `admin`.',
  ),
  purge: queryFlag('Delete its data at once, instead of keeping it in the recycle bin.'),
  keep: queryFlag('Refuse the removal if the recycle bin is off.'),
  fingerprint,
});

export const CdromRequestSchema = closed({
  ejected: field(
    Flag,
    'True empties the drive, and keeps the image; false inserts the image again.',
  ),
  drive: optional(
    Type.Enum([...cdromNames], { description: cdromNames.join(' or ') }),
    'The drive.',
    '`cdrom`',
  ),
});

/** The first line of the reply to `POST /v1/imports`. */
export const ImportBegunSchema = closed({
  id: text('Id of the new VM, and of the import.'),
  disks: objects('The disks to fill.', {
    name: text('Name of the disk, and of the NBD export.'),
    socket: text('Path of its NBD socket on the answering host.'),
  }),
  resumed: optional(
    closed({
      epoch: field(Type.Integer(), 'Tells this request from earlier ones for the same VM.'),
      progress: text('What was saved last; empty for a new VM.'),
    }),
    'Present for a request with a `source`, unless its VM is complete.',
  ),
});
export type ImportBegun = Infer<typeof ImportBegunSchema>;

/** Its last line. */
export type ImportEnded<Created = VmReply> =
  { readonly created: Created } | { readonly ended: ErrorReply };
