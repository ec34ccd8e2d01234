// This host's key and certificate, and their replacement while the daemon runs.
//
// They are two files, which cannot be replaced in one step. So the new key is first saved beside the old one, and
// replacing the certificate commits the change. Whenever the daemon is killed, one of the two keys fits the certificate,
// and the next start keeps that one. A rotation of the CA replaces more files, and has a log for that (next-ca.ts).

import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFile, realpath, rename, rm, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { CertificateStore } from '../../host/options.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import { Mutex } from '../../model/primitives/mutex.ts';
import { succeeds } from '../../model/primitives/succeeds.ts';
import { valueOr } from '../../model/primitives/value-or.ts';
import { type CertificateVersion, isOlder } from '../../model/revocation.ts';
import { smallFile, syncFolder, writeFileDurably } from '../../platform/disk/durable-file.ts';
import {
  type HostIdentity,
  readIdentity,
  type TlsCredentials,
} from '../../platform/net/identity.ts';
import { installationOf, type Members } from '../../platform/net/members.ts';
import { clusterIdOf, createHostRequest, isIssuedFor, signHost } from '../../platform/net/pki.ts';
import { assertNoCaRotation, requireCaKey } from '../ca-key.ts';
import type { HostConfig } from '../config.ts';
import { installNextCa, type NextCa, readNextCa, saveNextCa } from './next-ca.ts';

type Config = Pick<HostConfig, 'name' | 'dataDir' | 'tls'>;
type MemberEntries = Pick<Members, 'get' | 'mergeInBackground'>;

export const nextKeyPath = (keyPath: string): string => `${keyPath}.next`;
export const identityOf = (certificate: string) =>
  readIdentity(new X509Certificate(certificate).toLegacyObject());

/** Throws `bad-request` if the certificate is another host's, as in a copy of its folder: the others would take this
 * host for that one. */
export function assertOwnCertificate({ name, tls }: Config, certificate: string): HostIdentity {
  const identity = identityOf(certificate);
  if (identity?.role === 'host' && identity.name === name) return identity;
  const whose = identity?.role === 'host' ? identity.name : 'no host';
  const text = `${tls.certificate} is the certificate of ${whose}, not of ${name}`;
  throw new HoldfastError('bad-request', text, {
    hint: 'A host cannot be renamed: if its name has changed in the configuration, restore it. If it has lost its certificate, run `holdfast host reissue-certificate`.',
  });
}

export class HostCredentials implements CertificateStore {
  readonly installation: number;
  readonly #config: Config;
  readonly #members: MemberEntries;
  readonly #listeners: ((credentials: TlsCredentials) => void)[] = [];
  readonly #changes = new Mutex();
  #inForce: TlsCredentials;
  #next: NextCa | null = null;
  #isReplacing = false;
  /** The CA that alone is trusted, although `done` may not be saved yet. */
  #soleCa: string | null = null;

  static async open(config: Config, members: MemberEntries): Promise<HostCredentials> {
    const { name, tls } = config;
    const nextCa = await readNextCa(config);
    const committed = nextCa?.phase === 'done' ? nextCa : null;
    const ca = committed?.ca ?? (await readFile(tls.ca, 'utf8'));
    const certificate = committed?.certificate ?? (await readFile(tls.certificate, 'utf8'));
    const identity = assertOwnCertificate(config, certificate);
    // A folder that cannot be written must not keep the host from running its guests.
    const next = await smallFile(nextKeyPath(await realpath(tls.key))).read();
    const isSettled = await succeeds(settleKey(tls));
    const key = next !== null && fits(certificate, next) ? next : await readFile(tls.key, 'utf8');
    const opened = new HostCredentials(
      config,
      members,
      { ca, certificate, key: committed?.key ?? key },
      identity.installation,
    );
    opened.#next = nextCa;
    if (committed !== null) await opened.#installNext(committed).catch(() => {});
    // Completes a rotation that was interrupted after its commit.
    if (isSettled) opened.revokeBefore(name, identity);
    return opened;
  }

  private constructor(
    config: Config,
    members: MemberEntries,
    credentials: TlsCredentials,
    installation: number,
  ) {
    this.#config = config;
    this.#members = members;
    this.#inForce = credentials;
    this.installation = installation;
  }

  /** For the connections between hosts. */
  get current(): TlsCredentials {
    const next = this.#next;
    if (next === null || next.phase === 'done') return this.#inForce;
    const { certificate, key } = next.phase === 'switched' ? next : this.#inForce;
    if (next.ca === this.#soleCa) return { ca: next.ca, certificate, key };
    return { ca: `${this.#inForce.ca}\n${next.ca}`, certificate, key };
  }

  /** For clients, which pin one CA. They see nothing of a rotation until it is done. */
  get inForce(): TlsCredentials {
    return this.#inForce;
  }

  /** The unfinished rotation of the CA. */
  get next(): NextCa | null {
    return this.#next;
  }

  get clusterId(): string {
    return clusterIdOf(this.#inForce.ca);
  }

  get version(): Required<CertificateVersion> {
    const { installation, generation } = identityOf(this.#inForce.certificate) as HostIdentity;
    return { installation, generation };
  }

  revokeBefore(host: HostId, version: Required<CertificateVersion>): boolean {
    const member = this.#members.get(host);
    if (member === undefined || installationOf(member) !== version.installation) return false;
    const entry = { ...member, generation: version.generation };
    return isOlder(member, version) && this.#members.mergeInBackground([entry], host);
  }

  onChange(listener: (credentials: TlsCredentials) => void): void {
    this.#listeners.push(listener);
  }

  async sign(host: HostId, request: string, generation?: number): Promise<string> {
    const member = this.#members.get(host);
    if (member === undefined || member.removed) {
      throw new HoldfastError('unknown-host', `The cluster has no host ${host}`);
    }
    assertNoCaRotation(this.#config.name, this.#next !== null);
    const authority = { certificate: this.#inForce.ca, key: await requireCaKey(this.#config) };
    return signHost(
      authority,
      request,
      host,
      undefined,
      installationOf(member),
      generation ?? member.generation,
    );
  }

  async replace(certify: (request: string) => Promise<string>): Promise<string> {
    const { name } = this.#config;
    if (this.#isReplacing) throw new HoldfastError('conflict', 'Another rotation is in progress');
    assertNoCaRotation(name, this.#next !== null);
    this.#isReplacing = true;
    try {
      const { key, request } = await createHostRequest(name);
      const certificate = await certify(request);
      await this.#changes.run(async () => {
        assertNoCaRotation(name, this.#next !== null);
        const credentials = { ca: this.#inForce.ca, certificate, key };
        await this.#assertFits(credentials);
        await this.#install(credentials);
      });
      return new X509Certificate(certificate).fingerprint256;
    } finally {
      this.#isReplacing = false;
    }
  }

  /** Saves a step of a rotation of the CA, and then acts on it. Null cancels the rotation. */
  setNext(next: NextCa | null): Promise<void> {
    return this.#changes.run(async () => {
      if (next?.phase === 'done' && this.#next?.phase === 'switched' && next.ca === this.#next.ca) {
        // Neither a slow nor a full disk may keep the old key's connections open.
        this.#soleCa = next.ca;
        this.#announce();
      }
      if (next !== null) await this.#assertFits(next);
      await saveNextCa(this.#config, next);
      this.#next = next;
      if (next?.phase === 'done')
        this.#inForce = { ca: next.ca, certificate: next.certificate, key: next.key };
      // The old CA's connections end before the new CA's key is where other hosts can ask for it.
      this.#announce();
      if (next?.phase === 'done') await this.#installNext(next);
    });
  }

  async #installNext(next: NextCa): Promise<void> {
    await installNextCa(this.#config, next);
    this.#next = null;
  }

  async #assertFits({ ca, certificate, key }: TlsCredentials): Promise<void> {
    const { name } = this.#config;
    const identity = (await isIssuedFor(ca, certificate, key)) ? identityOf(certificate) : null;
    const isOwn = identity?.role === 'host' && identity.name === name;
    if (!isOwn || identity.installation !== this.installation || isOlder(identity, this.version))
      throw new HoldfastError('conflict', `The new certificate does not fit ${name}`);
  }

  #announce(): void {
    for (const listener of this.#listeners) listener(this.current);
  }

  async #install(credentials: TlsCredentials): Promise<void> {
    const { tls } = this.#config;
    const keyPath = await realpath(tls.key);
    const certificatePath = await realpath(tls.certificate);
    if (keyPath === certificatePath) {
      throw new HoldfastError('conflict', '`tls.key` and `tls.certificate` must be two files');
    }
    // After a failure, the saved key may be the only one that fits.
    await settleKey(tls);
    const { mode } = await stat(certificatePath);
    await writeFileDurably(nextKeyPath(keyPath), credentials.key);
    await writeFileDurably(certificatePath, credentials.certificate, mode & 0o777);
    this.#inForce = credentials;
    this.#announce();
    await settleKey(tls);
  }
}

/** Makes a saved new key the host's key if it fits the certificate, and deletes it if not. */
async function settleKey(tls: Config['tls']): Promise<void> {
  const keyPath = await realpath(tls.key);
  const next = await smallFile(nextKeyPath(keyPath)).read();
  if (next === null) return;
  if (!fits(await readFile(tls.certificate, 'utf8'), next)) return rm(nextKeyPath(keyPath));
  await syncFolder(dirname(await realpath(tls.certificate)));
  await rename(nextKeyPath(keyPath), keyPath);
  await syncFolder(dirname(keyPath));
}

function fits(certificate: string, key: string): boolean {
  return valueOr(
    () => new X509Certificate(certificate).checkPrivateKey(createPrivateKey(key)),
    false,
  );
}
