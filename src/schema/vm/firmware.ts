// Schemas of a VM's firmware and TPM.

import { Type } from 'typebox';
import { efivarsBytes, firmwareKinds } from '../../model/vm/firmware.ts';
import { closed, Flag, field, optional } from '../common.ts';

export const firmwareChoice = {
  firmware: optional(
    Type.Enum([...firmwareKinds], { description: firmwareKinds.join(' or ') }),
    'The firmware. With `uefi` the VM gets the object `efivars` for its variables.',
    '`bios`; `uefi` with `secureBoot`',
  ),
  secureBoot: optional(
    Flag,
    "The UEFI firmware starts only signed boot loaders. New variables have Microsoft's and Debian's keys.",
    '`false`',
  ),
  tpm: optional(Flag, 'Adds a TPM 2.0, and the object `tpm` for its state.', '`false`'),
};

export const firmwareChange = {
  firmware: optional(firmwareChoice.firmware, 'The firmware. The VM must be off.', 'unchanged'),
  secureBoot: optional(
    Flag,
    'The VM must be off. If it has UEFI variables, this needs `resetEfivars`.',
  ),
  tpm: optional(Flag, 'The VM must be off. The state of a removed TPM is kept.'),
  resetEfivars: optional(
    Flag,
    "Replaces the UEFI variables with the firmware's template. The VM must be off.",
  ),
};

export const efivarsKey = optional(
  closed({
    sizeBytes: field(
      Type.Integer({ description: Object.values(efivarsBytes).join(' or ') }),
      `${efivarsBytes['4m']} for the 4 MiB build of OVMF, or ${efivarsBytes['2m']} for the 2 MiB build.`,
    ),
  }),
  'For an import: the UEFI variables that will be written to `efivars`.',
  'those of the 4 MiB build',
);

export const firmwareReply = {
  firmware: optional(Type.Literal('uefi'), 'Absent: BIOS.'),
  secureBoot: optional(Type.Literal(true), 'The firmware starts only signed boot loaders.'),
  tpm: optional(Type.Literal(true), 'The VM has a TPM 2.0.'),
};
