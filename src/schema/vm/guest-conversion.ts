// Schemas of the conversion of a guest to virtio.

import { Type } from 'typebox';
import { closed, field, type Infer, optional, text } from '../common.ts';
import { StaticAddressSchema } from './devices.ts';

export const GuestConversionRequestSchema = closed({
  staticIp: optional(
    Type.Record(Type.String(), StaticAddressSchema, {
      description: 'an `address`, and optionally `gateway` and `dns`, for each network card',
    }),
    'The addresses that a Windows guest sets at its first boot, by card: `nic0`, `nic1` and so on.',
  ),
});

export type GuestConversionRequest = Infer<typeof GuestConversionRequestSchema>;

export const GuestConversionResultSchema = closed({
  snapshot: text('Name of the snapshot that has the VM as it was before.'),
  virtioDisks: field(Type.Boolean(), 'The guest has the driver, and its disks are now virtio.'),
  virtioCards: field(Type.Boolean(), 'The guest has the driver, and its cards are now virtio.'),
  bootEntry: field(Type.Boolean(), "A boot entry was added to the VM's UEFI variables."),
  notes: field(Type.Array(Type.String()), 'Warnings, as sentences without a full stop.'),
});

export type GuestConversionResult = Infer<typeof GuestConversionResultSchema>;

export const GuestConverterSchema = closed({ host: text('The host that would do the work.') });
