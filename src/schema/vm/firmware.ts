// Schemas of a VM's firmware and TPM.

import { Type } from 'typebox';
import { efivarsBytes } from '../../model/vm/firmware.ts';
import { closed, field, optional } from '../common.ts';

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
