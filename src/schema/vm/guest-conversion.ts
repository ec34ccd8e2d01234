// Schemas of the conversion of a guest to virtio.

import { Type } from 'typebox';
import { closed, field, type Infer, text } from '../common.ts';

export const GuestConversionResultSchema = closed({
  snapshot: text('Name of the snapshot that has the VM as it was before.'),
  virtioDisks: field(Type.Boolean(), 'The guest has the driver, and its disks are now virtio.'),
  virtioCards: field(Type.Boolean(), 'The guest has the driver, and its cards are now virtio.'),
  bootEntry: field(Type.Boolean(), "A boot entry was added to the VM's UEFI variables."),
  notes: field(Type.Array(Type.String()), 'Warnings, as sentences without a full stop.'),
});

export type GuestConversionResult = Infer<typeof GuestConversionResultSchema>;

export const GuestConverterSchema = closed({ host: text('The host that would do the work.') });
