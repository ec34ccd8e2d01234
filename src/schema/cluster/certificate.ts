// Schemas for the key of the cluster CA, and for a host's certificate.

import { Type } from 'typebox';
import { boolean, closed, type Infer, optional, text, texts } from '../common.ts';

export const RotatedCertificateSchema = closed({
  host: text('Name of the host.'),
  certificateFingerprint: text('SHA-256 of its new certificate.'),
  oldRevoked: boolean('Whether its earlier certificates are revoked. That needs feature level 3.'),
});

export type RotatedCertificateReply = Infer<typeof RotatedCertificateSchema>;

export const CaKeyShareRequestSchema = closed({
  hosts: optional(
    Type.Array(Type.String({ minLength: 1 }), { minItems: 1, description: 'a list of hosts' }),
    'Hosts that get the key.',
    'as many as it takes for three to have it',
  ),
});

export const CaKeyShareSchema = closed({
  added: texts('Hosts that were given the key by this request.'),
  holders: texts('All hosts that have the key.'),
});

export type CaKeyShareReply = Infer<typeof CaKeyShareSchema>;
