// Sends one HTTP request to a host. The client names a host by the path of its Unix socket, or by an `https://` URL for
// which credentials have been registered.

import { X509Certificate } from 'node:crypto';
import type * as http from 'node:http';
import { request as plainRequest } from 'node:http';
import type { ConnectionOptions, PeerCertificate } from 'node:tls';
import { isOlder, type RevocationList } from '../../../model/revocation.ts';
import { trusting } from '../../../platform/http/trust-store.ts';
import { readIdentity } from '../../../platform/net/identity.ts';
import { hostCertificateProtocol } from '../../../schema/protocol.ts';

export interface RemoteCredentials {
  /** PEM of the pinned certificate; null: the system's trust store. */
  readonly ca: string | null;
  /** Null before the login. */
  readonly token: string | null;
}

const remotes = new Map<string, RemoteCredentials>();
/** By the PEM of a cluster's CA. */
const revocations = new Map<string, RevocationList>();

export function isRemote(endpoint: string): boolean {
  return endpoint.startsWith('https://');
}

export function registerRemote(url: string, credentials: RemoteCredentials): void {
  remotes.set(url, credentials);
}

export function registerRevocations(ca: string, list: RevocationList): void {
  revocations.set(ca, list);
}

export function isClusterCa(ca: string): boolean {
  return new X509Certificate(ca).subject.startsWith('O=Holdfast\nCN=Holdfast cluster ');
}

export function hostAndPort(url: string): { readonly host: string; readonly port: number } {
  const { hostname, port } = new URL(url);
  return { host: hostname.replace(/^\[|\]$/g, ''), port: Number(port || 443) };
}

/** As `http.request`, but `socketPath` may be the URL of a remote host. */
export function request(
  options: Omit<http.RequestOptions, 'headers'> & {
    readonly socketPath: string;
    readonly headers?: http.OutgoingHttpHeaders | undefined;
  },
): http.ClientRequest {
  const { socketPath, headers, ...rest } = options;
  const remote = remotes.get(socketPath);
  // Otherwise Node derives a server name, for which it compiles a large pattern of IPv6 addresses.
  const local = { ...options, servername: '' };
  if (remote === undefined) return plainRequest(local);
  const authorization = remote.token === null ? {} : { authorization: `Bearer ${remote.token}` };
  // Loading TLS would take a tenth of the time of a local command.
  return process.getBuiltinModule('node:https').request({
    ...rest,
    ...hostAndPort(socketPath),
    ...trustOptions(remote.ca),
    headers: { ...headers, ...authorization },
  });
}

/** A cluster CA certifies only that cluster's hosts as servers, and by their names rather than their addresses. Any of
 * them will do. Under any other CA the name must match. */
function trustOptions(ca: string | null): ConnectionOptions {
  if (ca === null) return { ...trusting(), rejectUnauthorized: true };
  const pinned = { ca, rejectUnauthorized: true, allowPartialTrustChain: true };
  if (!isClusterCa(ca)) return pinned;
  return {
    ...pinned,
    ALPNProtocols: ['http/1.1', hostCertificateProtocol],
    checkServerIdentity: (_name, certificate) => checkHost(certificate, revocations.get(ca)),
  };
}

/** All hosts share the key of the cluster address, so a removed host has it too. */
function checkHost(certificate: PeerCertificate, revoked?: RevocationList): Error | undefined {
  const identity = readIdentity(certificate);
  const isHost = identity?.role === 'host';
  if (isHost && !isOlder(identity, revoked?.get(identity.name))) return undefined;
  const error = new Error(
    isHost
      ? `it presents a revoked certificate of ${identity.name}, so nothing was sent`
      : 'its certificate is not that of a host',
  );
  return Object.assign(error, { code: 'ERR_TLS_CERT_ALTNAME_INVALID' });
}
