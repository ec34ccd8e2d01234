// Reads the identity of a TLS peer from its certificate, which has already been verified against the cluster's CA.
// There are two roles: `host` may open sessions, and `join` may only make one request to become a host.

import type { DetailedPeerCertificate, PeerCertificate, TLSSocket } from 'node:tls';
import { type HostId, hostId } from '../../model/ids.ts';
import { hostNameRule } from '../../model/names.ts';

export interface TlsCredentials {
  /** PEM texts: the authority's certificate (two during its rotation), and this host's certificate and key. */
  readonly ca: string;
  readonly certificate: string;
  readonly key: string;
}

/** URIs among the certificate's alternative names. */
export const hostRoleUri = 'holdfast:host';
export const joinRoleUri = 'holdfast:join';
/** Followed by the name of the only host that may honour the token. */
export const issuerUriPrefix = 'holdfast:issuer:';
/** Followed by the number of the host's installation; absent for the first one of a name. */
export const installationUriPrefix = 'holdfast:installation:';
/** Followed by the number of the certificate within its installation; absent for the first one. */
export const generationUriPrefix = 'holdfast:generation:';

export interface HostIdentity {
  readonly role: 'host';
  readonly name: HostId;
  readonly installation: number;
  readonly generation: number;
}

export type Identity =
  HostIdentity | { readonly role: 'join'; readonly serial: string; readonly issuer: HostId };

export function isOrdinal(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 1;
}

/** Null for a certificate with no role, two roles or an impossible name. */
export function readIdentity(
  certificate: PeerCertificate | DetailedPeerCertificate,
): Identity | null {
  const uris = (certificate.subjectaltname ?? '')
    .split(', ')
    .filter((name) => name.startsWith('URI:holdfast:'))
    .map((name) => name.slice('URI:'.length));
  const isHost = uris.includes(hostRoleUri);
  const isJoin = uris.includes(joinRoleUri);
  if (isHost === isJoin) return null;
  if (isHost) {
    const name: unknown = certificate.subject?.CN;
    const [installation, generation] = [installationUriPrefix, generationUriPrefix].map((prefix) =>
      Number(uris.find((uri) => uri.startsWith(prefix))?.slice(prefix.length) ?? 1),
    );
    if (typeof name !== 'string' || !hostNameRule.allows(name)) return null;
    if (!isOrdinal(installation) || !isOrdinal(generation)) return null;
    return { role: 'host', name: hostId(name), installation, generation };
  }
  const issuer = uris.find((uri) => uri.startsWith(issuerUriPrefix))?.slice(issuerUriPrefix.length);
  if (issuer === undefined || !hostNameRule.allows(issuer)) return null;
  return {
    role: 'join',
    serial: certificate.serialNumber.toLowerCase(),
    issuer: hostId(issuer),
  };
}

/** Null if the peer has no host certificate, or the socket is closed. */
export function hostAt(socket: TLSSocket): HostIdentity | null {
  const identity = readIdentity(socket.getPeerCertificate() ?? {});
  return identity?.role === 'host' ? identity : null;
}
