// Schemas for the cluster CA, its key and its rotation, and for a host's certificate.

import { Type } from 'typebox';
import { caPhases } from '../../model/ca-rotation.ts';
import {
  boolean,
  closed,
  field,
  flag,
  HostName,
  type Infer,
  objectOrNull,
  objects,
  optional,
  text,
  textOrNull,
  texts,
  textUpTo,
} from '../common.ts';

export const RotatedCertificateSchema = closed({
  host: text('Name of the host.'),
  certificateFingerprint: text('SHA-256 of its new certificate.'),
  oldRevoked: boolean('Always true: its earlier certificates are revoked.'),
});

export type RotatedCertificateReply = Infer<typeof RotatedCertificateSchema>;

export const CaKeyShareRequestSchema = closed({
  hosts: optional(
    Type.Array(Type.String({ minLength: 1 }), { minItems: 1, description: 'a list of hosts' }),
    'Hosts that get the key.',
    'as many as it takes for three to have it, not all at one site',
  ),
});

export const CaKeyShareSchema = closed({
  added: texts('Hosts that were given the key by this request.'),
  holders: texts('All hosts that have the key.'),
});

export type CaKeyShareReply = Infer<typeof CaKeyShareSchema>;

export const CaRotationSchema = closed({
  host: text('The host that answers.'),
  fingerprint: text('SHA-256 of the CA that is in force on it.'),
  next: objectOrNull('Its unfinished rotation.', {
    fingerprint: text('SHA-256 of the new CA.'),
    signer: textOrNull('The host that has the new key, if it answers.'),
  }),
  hosts: objects('All members.', {
    name: text('Name of the host.'),
    state: field(
      Type.Enum(['unknown', 'other-ca', 'unconfirmed', ...caPhases]),
      'Its phase under the new CA, or without a rotation under the one in force. `unconfirmed`: it answers, but has no certificate of that CA. `other-ca`: something at its address presents a CA that this host does not accept.',
    ),
  }),
  remaining: optional(
    Type.String(),
    'Only from `finish`: why it could not copy the new key, or renew the certificate of the cluster address. Repeat it when that is corrected.',
  ),
});

export type CaRotationReply = Infer<typeof CaRotationSchema>;

const CarriedText = textUpTo(16_384);

export const CaRequestSchema = closed({ request: text('The signing request, as one line.') });

export const CaSignRequestSchema = closed({
  host: field(HostName, 'The host that the request comes from.'),
  request: field(CarriedText, 'Its `request`.'),
});

export const CaSignedSchema = closed({
  signed: text("The new CA and the host's certificate, as one line."),
});

export const CaAcceptRequestSchema = closed({
  signed: field(CarriedText, 'What the signer has replied.'),
  fingerprint: field(textUpTo(95), 'SHA-256 of the new CA, with or without colons.'),
});

export const CaFinishRequestSchema = closed({
  without: optional(
    Type.Array(HostName, { description: 'a list of hosts' }),
    'Hosts that need not confirm the new CA. Those that do not are cut off.',
    'none',
  ),
  force: flag(
    'Go on although such a host is connected, no host has the new key, or another operation on the whole cluster is under way.',
  ),
});
