// Schemas of the conversion of a VM's definition from libvirt, Proxmox or OVF.

import { Type } from 'typebox';
import {
  boolean,
  closed,
  field,
  flag,
  type Infer,
  nullable,
  numberOrNull,
  objects,
  optional,
  text,
  textOrNull,
  texts,
  VmName,
} from '../common.ts';
import { diskSettings } from './machine.ts';
import type { VmRequestBody } from './vm-request.ts';

const Mapping = Type.Record(Type.String(), Type.String({ minLength: 1, maxLength: 4096 }), {
  maxProperties: 256,
  description: 'a map of at most 256 names to texts',
});

export const ConversionRequestSchema = closed({
  definition: field(
    Type.String({ minLength: 1, description: 'the text of a definition' }),
    "libvirt's domain XML, a Proxmox VM configuration or an OVF descriptor.",
  ),
  name: optional(VmName, 'Name of the new VM.', 'the name in the definition'),
  vm: optional(
    Type.String({ minLength: 1, description: 'a name or a position' }),
    'Which VM of a definition with several: its name, or its position from 1.',
  ),
  networks: optional(
    Mapping,
    'From a bridge, a network, the label of a card or `*`, to `BRIDGE[,vlan=N][,vlans=10,20-29][,firewall=GROUP]`, `user` or `none`. A disconnected card is left out, unless its own label is mapped.',
  ),
  disks: optional(
    Mapping,
    'From the label of a disk, a storage or a folder, to a path, `ceph:STORAGE[/IMAGE]` or `none`.',
  ),
  devices: optional(
    Mapping,
    'From the label, address, mapping name or `VENDOR:PRODUCT` of a PCI or USB device, to `POOL[:optional]` or `none`.',
  ),
  adopt: flag('Use the files of the disks in place.'),
  diskBus: optional(
    diskSettings.bus,
    'Bus for all disks.',
    'the one that is nearest to the old controller',
  ),
});

const NeededFile = closed({
  disk: text(
    'The disk of the import to write it to: `disk0` and so on, `cdrom`, `cdrom2`, `efivars` or `tpm`.',
  ),
  label: text('Its name in the definition, such as `vda` or `scsi0`.'),
  source: text('Its location, as the definition names it.'),
  path: textOrNull('Its path after the mappings; null if it has none.'),
  inPackage: boolean('The path is relative to the OVF descriptor.'),
  gzip: boolean('The file is compressed.'),
  fileBytes: optional(Type.Integer(), 'The size of the file that its package states.'),
  format: textOrNull('The image format that the definition states.'),
  sizeBytes: numberOrNull('The size of the disk that the definition states.'),
  backingFiles: texts('The backing files that the definition names.'),
  backingFormats: field(
    Type.Array(nullable(Type.String())),
    'Their formats; null where it states none.',
  ),
  optional: boolean('The file need not exist. To do without it, map its label to `none`.'),
});

export const ConversionSchema = closed({
  format: field(Type.Enum(['libvirt', 'proxmox', 'ovf', 'vmx']), 'The kind of definition.'),
  vm: field(
    Type.Unsafe<VmRequestBody>(Type.Object({})),
    'The body for `POST /v1/imports`. Add `sizeBytes` for each of `files` but `tpm`: to its entry in `disks`, or under the key `cdrom`, `cdrom2` or `efivars`.',
  ),
  files: field(Type.Array(NeededFile), 'The content that has to be copied.'),
  networks: objects('The network cards.', {
    nic: text('Name of the new card.'),
    label: text('Its name in the definition.'),
    network: text('Its bridge or network in the definition.'),
    attached: boolean('False: the card needs a mapping before the VM can be created.'),
  }),
  omissions: objects('What the new VM lacks or has in another form, the essential first.', {
    item: text('A device or setting of the definition.'),
    reason: text('Why it is left out, or what replaces it.'),
    essential: boolean('The guest may not start, or may lack data or a device that it works with.'),
  }),
  unusedMappings: texts('Keys of `networks`, `disks` and `devices` that match nothing.'),
});
export type ConversionReply = Infer<typeof ConversionSchema>;
export type NeededFile = Infer<typeof NeededFile>;
export type Omission = ConversionReply['omissions'][number];
export type NetworkUse = ConversionReply['networks'][number];
