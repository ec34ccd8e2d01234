// Schema of the reply to the rotation of a host's certificate.

import type { Static } from 'typebox';
import { closed, type DeepReadonly, text } from '../common.ts';

export const RotatedCertificateSchema = closed({
  host: text('Name of the host.'),
  certificateFingerprint: text('SHA-256 of its new certificate.'),
});

export type RotatedCertificateReply = DeepReadonly<Static<typeof RotatedCertificateSchema>>;
