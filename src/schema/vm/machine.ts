// Schemas of the optional settings of a VM's disks, and of the filters of the list of VMs.

import { Type } from 'typebox';
import { deviceLabelRule } from '../../model/vm/device-labels/labels.ts';
import { diskBuses, serialPattern } from '../../model/vm/disk-settings.ts';
import { maxSelectionLength, selectionSyntax } from '../../model/vm/selection.ts';
import { Flag, Name, optional, queryFlag } from '../common.ts';
import { Bandwidth, Iops, limitsSchema } from '../storage/disk-limits.ts';

export const Selection = Type.String({
  minLength: 1,
  maxLength: maxSelectionLength,
  description: `words such as ${selectionSyntax}, separated by commas`,
});

/** Not closed: this route has always ignored unknown parameters. */
export const VmListQuerySchema = Type.Object({
  project: optional(Name, 'Return only the VMs of this project.'),
  tags: optional(
    Type.String({ minLength: 1, description: 'tags, separated by commas' }),
    'Return only VMs that have all these tags, separated by commas.',
    'all VMs',
  ),
  search: optional(
    Type.String({ minLength: 1, maxLength: 200, description: 'a text of 1 to 200 characters' }),
    'Return only VMs that have each word of this text in their name, id, tags, IP or MAC addresses.',
  ),
  select: optional(
    Selection,
    'Return only the VMs that match all these words, such as `tag:prod,host:h1`. It is an error if none does.',
  ),
  catchUp: queryFlag(
    'First wait until this host has learned the VMs of the hosts that it has just connected to.',
  ),
});

export const limitsMeaning =
  "Limits of the guest's I/O on this disk. They can change while it runs. A lower limit of its storage policy wins.";

export const DeviceLabel = Type.String({
  pattern: deviceLabelRule.pattern,
  description: deviceLabelRule.syntax,
});

export const diskSettings = {
  label: optional(
    DeviceLabel,
    'Identifies the disk in a VM file and in OpenTofu. Backups and clones keep it.',
  ),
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
  backup: optional(
    Flag,
    'With false, backups leave the disk out. Snapshots, clones and a switchover still have it.',
    '`true`',
  ),
};
