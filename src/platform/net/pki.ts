// The cluster's certificate authority. It signs two kinds of certificate. A host certificate allows sessions between
// hosts. A join token's certificate lets its bearer ask once, within an hour, to become a host. A host's private key
// never leaves it: a joining host generates its own and sends a signing request.
//
// Keys are ECDSA on P-256, which every TLS library supports. Host certificates never expire: a host is a member until
// it is removed, and must not lose its peers because a certificate expired or a clock starts at 1970. Tokens are
// backdated by a day, in case their issuer's clock is set back.

import { createHash, webcrypto, X509Certificate } from 'node:crypto';
import type * as X509 from '@peculiar/x509';
import { HoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import { hostNameRule, labelRule } from '../../model/names.ts';
import type { CertificateVersion } from '../../model/revocation.ts';
import {
  generationUriPrefix,
  hostRoleUri,
  installationUriPrefix,
  issuerUriPrefix,
  joinRoleUri,
  type TlsCredentials,
} from './identity.ts';

/** The library that writes certificates is loaded on first use, because a daemon's start only reads them. */
export async function loadX509(): Promise<typeof X509> {
  await import('reflect-metadata');
  const x509 = await import('@peculiar/x509');
  x509.cryptoProvider.set(webcrypto);
  return x509;
}

/** PEM texts. */
export interface Authority {
  readonly certificate: string;
  readonly key: string;
}

export interface HostRequest {
  /** PEM; stays on the host. */
  readonly key: string;
  /** PEM of the PKCS #10 request, for the authority. */
  readonly request: string;
}

export interface JoinToken {
  readonly cluster: string;
  /** The host that made the token, and the only one that accepts it. */
  readonly issuer: HostId;
  /** Older certificates of the issuer are revoked. */
  readonly issuerVersion?: CertificateVersion | undefined;
  /** Where to find the issuer. */
  readonly addresses: readonly string[];
  readonly credentials: TlsCredentials;
  /** By the clock of the issuer. */
  readonly expiresAt: Date;
}

const keyAlgorithm = { name: 'ECDSA', namedCurve: 'P-256' } as const;
const signingAlgorithm = { name: 'ECDSA', hash: 'SHA-256' } as const;
const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
/** The latest date means that there is no end: RFC 5280, 4.1.2.5. */
const always: Validity = {
  notBefore: new Date('1970-01-01T00:00:00Z'),
  notAfter: new Date('9999-12-31T23:59:59Z'),
};
export const tokenValidityMs = hourMs;
/** Followed by the cluster's id, in each CA but the cluster's first. */
const clusterUriPrefix = 'holdfast:cluster:';
const tokenPrefix = 'holdfast-join-v1.';

/** `clusterId`: the authority replaces an earlier one of that cluster. */
export async function createAuthority(cluster: string, clusterId?: string): Promise<Authority> {
  checkName(cluster, 'cluster');
  const x509 = await loadX509();
  const keys = await makeKeys();
  const serialNumber = newSerial();
  // Clients that know the old CA would take a certificate of a new one with its name for a forgery.
  const unit = clusterId === undefined ? [] : [{ OU: [serialNumber.slice(-8)] }];
  const id = { type: 'url', value: `${clusterUriPrefix}${clusterId}` } as const;
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    name: [{ O: ['Holdfast'] }, { CN: [`Holdfast cluster ${cluster}`] }, ...unit],
    serialNumber,
    ...always,
    keys,
    signingAlgorithm,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      ...(clusterId === undefined ? [] : [new x509.SubjectAlternativeNameExtension([id])]),
    ],
  });
  return { certificate: certificate.toString('pem'), key: await exportKey(keys.privateKey) };
}

/** A digest of the key of the cluster's first CA. Later ones inherit it. */
export function clusterIdOf(ca: string): string {
  const { publicKey, subjectAltName } = new X509Certificate(ca);
  const key = publicKey.export({ type: 'spki', format: 'der' });
  const inherited = subjectAltName?.split(clusterUriPrefix)[1];
  return inherited ?? createHash('sha256').update(key).digest('hex').slice(0, 16);
}

export function isFirstCa(ca: string): boolean {
  return new X509Certificate(ca).subjectAltName?.includes(clusterUriPrefix) !== true;
}

/** A new key for a host, and the request to certify it. */
export async function createHostRequest(name: string): Promise<HostRequest> {
  checkName(name, 'host');
  const x509 = await loadX509();
  const keys = await makeKeys();
  const request = await x509.Pkcs10CertificateRequestGenerator.create({
    name: [{ CN: [name] }],
    keys,
    signingAlgorithm,
  });
  return { key: await exportKey(keys.privateKey), request: request.toString('pem') };
}

/** Certifies the key of a request for the host `name`; whether it may have the name is the caller's
 * to decide. Rejects with `bad-request` if the requester does not have the key's private half. */
export async function signHost(
  authority: Authority,
  request: string,
  name: string,
  validity = always,
  installation = 1,
  generation = 1,
): Promise<string> {
  checkName(name, 'host');
  const x509 = await loadX509();
  let csr: X509.Pkcs10CertificateRequest;
  try {
    csr = new x509.Pkcs10CertificateRequest(request);
    const { name: algorithm, namedCurve } = csr.publicKey.algorithm as webcrypto.EcKeyAlgorithm;
    if (algorithm !== keyAlgorithm.name || namedCurve !== keyAlgorithm.namedCurve) {
      throw new Error('its key is not a P-256 key');
    }
    if (!(await csr.verify())) throw new Error('it is not signed by its own key');
  } catch (cause) {
    const why = cause instanceof Error ? cause.message : String(cause);
    throw new HoldfastError('bad-request', `The signing request is not usable: ${why}`, { cause });
  }
  return sign(authority, csr.publicKey, {
    name,
    validity,
    usages: [x509.ExtendedKeyUsage.serverAuth, x509.ExtendedKeyUsage.clientAuth],
    alternatives: [
      { type: 'dns', value: name },
      { type: 'url', value: hostRoleUri },
      ...(installation > 1
        ? [{ type: 'url' as const, value: `${installationUriPrefix}${installation}` }]
        : []),
      ...(generation > 1
        ? [{ type: 'url' as const, value: `${generationUriPrefix}${generation}` }]
        : []),
    ],
  });
}

/** A key and certificate for the cluster address. It has no role, so neither a host nor `holdfast` accepts it. */
export async function createAddressCertificate(
  authority: Authority,
  ip: string,
): Promise<{ certificate: string; key: string }> {
  const x509 = await loadX509();
  const keys = await makeKeys();
  const certificate = await sign(authority, await x509.PublicKey.create(keys.publicKey), {
    name: 'Holdfast cluster address',
    validity: always,
    usages: [x509.ExtendedKeyUsage.serverAuth],
    alternatives: [{ type: 'ip', value: ip }],
  });
  return { certificate, key: await exportKey(keys.privateKey) };
}

/** A token with which one host can join within the hour. */
export async function createJoinToken(
  authority: Authority,
  token: Omit<JoinToken, 'credentials' | 'expiresAt'>,
  validityMs = tokenValidityMs,
): Promise<string> {
  checkName(token.issuer, 'host');
  const x509 = await loadX509();
  const keys = await makeKeys();
  const certificate = await sign(authority, await x509.PublicKey.create(keys.publicKey), {
    name: 'join',
    validity: {
      notBefore: new Date(Date.now() - dayMs),
      notAfter: new Date(Date.now() + validityMs),
    },
    usages: [x509.ExtendedKeyUsage.clientAuth],
    alternatives: [
      { type: 'url', value: joinRoleUri },
      { type: 'url', value: `${issuerUriPrefix}${token.issuer}` },
    ],
  });
  const content = [
    token.cluster,
    token.issuer,
    token.addresses,
    pemToBase64(authority.certificate),
    pemToBase64(certificate),
    pemToBase64(await exportKey(keys.privateKey)),
    token.issuerVersion ?? {},
  ];
  return tokenPrefix + Buffer.from(JSON.stringify(content)).toString('base64url');
}

/** Throws `bad-request` for what is not a token. Whether it has expired its issuer says: the clock of a new machine may
 * be wrong. */
export function readJoinToken(text: string): JoinToken {
  const problem = 'This is not a join token; it begins with "holdfast-join-v1." and is one line';
  const trimmed = text.trim();
  if (!trimmed.startsWith(tokenPrefix)) throw new HoldfastError('bad-request', problem);
  try {
    const content = Buffer.from(trimmed.slice(tokenPrefix.length), 'base64url').toString('utf8');
    const [cluster, issuer, addresses, ca, certificate, key, issuerVersion] = JSON.parse(
      content,
    ) as [string, HostId, string[], string, string, string, CertificateVersion?];
    const hasNames = labelRule.allows(cluster) && hostNameRule.allows(issuer);
    if (!hasNames || !Array.isArray(addresses)) throw new Error(problem);
    const credentials = {
      ca: base64ToPem(ca, 'CERTIFICATE'),
      certificate: base64ToPem(certificate, 'CERTIFICATE'),
      key: base64ToPem(key, 'PRIVATE KEY'),
    };
    const expiresAt = new Date(new X509Certificate(credentials.certificate).validTo);
    return {
      cluster,
      issuer,
      issuerVersion,
      addresses: addresses.map(String),
      credentials,
      expiresAt,
    };
  } catch (cause) {
    throw new HoldfastError('bad-request', `${problem}; a part of it may be missing`, { cause });
  }
}

/** Whether `certificate` is signed by the authority and belongs to the private key. */
export async function isIssuedFor(
  caCertificate: string,
  certificate: string,
  key: string,
): Promise<boolean> {
  try {
    const issued = new X509Certificate(certificate);
    if (!issued.verify(new X509Certificate(caCertificate).publicKey)) return false;
    const data = webcrypto.getRandomValues(new Uint8Array(32));
    const signature = await webcrypto.subtle.sign(signingAlgorithm, await importKey(key), data);
    const spki = issued.publicKey.export({ type: 'spki', format: 'der' });
    const publicKey = await webcrypto.subtle.importKey('spki', spki, keyAlgorithm, false, [
      'verify',
    ]);
    return await webcrypto.subtle.verify(signingAlgorithm, publicKey, signature, data);
  } catch {
    return false;
  }
}

/** Identifies a signing request, to recognise it when it comes again. */
export function fingerprint(text: string): string {
  return createHash('sha256').update(text).digest('hex');
}

export interface Validity {
  readonly notBefore: Date;
  readonly notAfter: Date;
}

interface CertificateContent {
  readonly name: string;
  readonly validity: Validity;
  readonly usages: X509.ExtendedKeyUsage[];
  readonly alternatives: X509.JsonGeneralNames;
}

async function sign(
  authority: Authority,
  publicKey: X509.PublicKey,
  content: CertificateContent,
): Promise<string> {
  const x509 = await loadX509();
  const issuer = new x509.X509Certificate(authority.certificate);
  const certificate = await x509.X509CertificateGenerator.create({
    subject: [{ CN: [content.name] }],
    issuer: issuer.subjectName,
    serialNumber: newSerial(),
    ...content.validity,
    publicKey,
    signingKey: await importKey(authority.key),
    signingAlgorithm,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension(content.usages),
      new x509.SubjectAlternativeNameExtension(content.alternatives),
      await x509.AuthorityKeyIdentifierExtension.create(issuer.publicKey),
      await x509.SubjectKeyIdentifierExtension.create(publicKey),
    ],
  });
  return certificate.toString('pem');
}

function makeKeys(): Promise<webcrypto.CryptoKeyPair> {
  return webcrypto.subtle.generateKey(keyAlgorithm, true, ['sign', 'verify']);
}

async function exportKey(key: webcrypto.CryptoKey): Promise<string> {
  const bytes = await webcrypto.subtle.exportKey('pkcs8', key);
  return base64ToPem(Buffer.from(bytes).toString('base64'), 'PRIVATE KEY');
}

function importKey(pem: string): Promise<webcrypto.CryptoKey> {
  const bytes = Buffer.from(pemToBase64(pem), 'base64');
  return webcrypto.subtle.importKey('pkcs8', bytes, keyAlgorithm, false, ['sign']);
}

/** 126 random bits; the first byte is such that the number is positive and has no leading zero. */
function newSerial(): string {
  const bytes = webcrypto.getRandomValues(new Uint8Array(16));
  bytes[0] = ((bytes[0] as number) & 0x3f) | 0x40;
  return Buffer.from(bytes).toString('hex');
}

function pemToBase64(pem: string): string {
  return pem.replace(/-----[A-Z ]+-----/g, '').replace(/\s/g, '');
}

function base64ToPem(base64: string, label: string): string {
  const lines = base64.match(/.{1,64}/g)?.join('\n') ?? '';
  return `-----BEGIN ${label}-----\n${lines}\n-----END ${label}-----\n`;
}

function checkName(name: string, kind: 'cluster' | 'host'): void {
  const rule = kind === 'host' ? hostNameRule : labelRule;
  if (rule.allows(name)) return;
  throw new HoldfastError(
    'bad-request',
    `"${name}" is not a valid ${kind} name: use ${rule.syntax}`,
  );
}
