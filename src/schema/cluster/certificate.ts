// Schema of the reply to the rotation of a host's certificate.

import { closed, type Infer, text } from '../common.ts';

export const RotatedCertificateSchema = closed({
  host: text('Name of the host.'),
  certificateFingerprint: text('SHA-256 of its new certificate.'),
});

export type RotatedCertificateReply = Infer<typeof RotatedCertificateSchema>;
