// This host's part in a rotation of the CA: the texts that root carries between hosts, which hold no secret, and the signed
// statements that hosts exchange. See docs/internals/protocols/ca-rotation.md.

import { sign, verify, X509Certificate } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { CaRotationStore } from '../../host/options.ts';
import { type CaPhase, type CaStatement, caPhases, isBefore } from '../../model/ca-rotation.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import { Mutex } from '../../model/primitives/mutex.ts';
import { valueOr } from '../../model/primitives/value-or.ts';
import { isOlder, oldestAccepted } from '../../model/revocation.ts';
import { smallFile } from '../../platform/disk/durable-file.ts';
import { isOrdinal } from '../../platform/net/identity.ts';
import { installationOf, type Members } from '../../platform/net/members.ts';
import {
  clusterIdOf,
  createAuthority,
  createHostRequest,
  type HostRequest,
  isFirstCa,
  isIssuedFor,
  signHost,
} from '../../platform/net/pki.ts';
import { isSignedBy } from '../../platform/net/trust.ts';
import { readCaKey } from '../ca-key.ts';
import type { HostConfig } from '../config.ts';
import { type HostCredentials, identityOf } from './host-credentials.ts';
import { assertReplaceable, type NextCa } from './next-ca.ts';

type Config = Pick<HostConfig, 'name' | 'cluster' | 'dataDir' | 'tls'>;

/** The fields of the two texts, by the command that prints each. All values are strings. */
const fields = {
  request: ['name', 'ca', 'installation', 'generation', 'request'],
  sign: ['ca', 'certificate', 'phase'],
} as const;
type Text<Kind extends keyof typeof fields> = Record<(typeof fields)[Kind][number], string>;

const fingerprintOf = (pem: string): string => new X509Certificate(pem).fingerprint256;
const digitsOf = (fingerprint: string): string => fingerprint.replaceAll(':', '').toUpperCase();
const conflict = (text: string, hint = '') => new HoldfastError('conflict', text, { hint });

export class RotationStore implements CaRotationStore {
  readonly #config: Config;
  readonly #members: Pick<Members, 'get' | 'list'>;
  readonly #credentials: HostCredentials;
  readonly #requestPath: string;
  readonly #steps = new Mutex();

  constructor(
    config: Config,
    members: Pick<Members, 'get' | 'list'>,
    credentials: HostCredentials,
  ) {
    this.#config = config;
    this.#members = members;
    this.#credentials = credentials;
    this.#requestPath = join(config.dataDir, 'ca-request.json');
  }

  get fingerprint(): string {
    return fingerprintOf(this.#credentials.inForce.ca);
  }

  get target(): CaRotationStore['target'] {
    const { ca, phase, caKey } = this.#target;
    const isSigner = caKey !== undefined;
    return { fingerprint: fingerprintOf(ca), phase, isSigner, isFirst: isFirstCa(ca) };
  }

  get marks(): CaRotationStore['marks'] {
    const { inForce, next } = this.#credentials;
    return {
      ...(!isFirstCa(inForce.ca) && { ca: digitsOf(this.fingerprint).slice(0, 16) }),
      ...(next && { caPhase: next.phase }),
    };
  }

  get #target(): NextCa {
    return this.#credentials.next ?? { ...this.#credentials.inForce, phase: 'done' };
  }

  start(): Promise<void> {
    return this.#steps.run(async () => {
      const { name, cluster } = this.#config;
      const { next, clusterId, version } = this.#credentials;
      if (next?.caKey !== undefined && next.phase === 'prepared') return;
      if (next !== null) throw this.#busy(next);
      await assertReplaceable(this.#config);
      const authority = await createAuthority(cluster, clusterId);
      const { key, request } = await createHostRequest(name);
      const certificate = await this.#certify(authority, name, request, version);
      const { certificate: ca, key: caKey } = authority;
      await this.#credentials.setNext({ phase: 'prepared', ca, caKey, certificate, key });
    });
  }

  request(): Promise<string> {
    return this.#steps.run(async () => {
      const { name } = this.#config;
      const { version, inForce } = this.#credentials;
      // The key of an earlier request may have been stolen since.
      const own = await createHostRequest(name);
      await smallFile(this.#requestPath).write(JSON.stringify(own));
      const [installation, generation] = [`${version.installation}`, `${version.generation}`];
      const { request } = own;
      return encode('request', { name, ca: inForce.ca, installation, generation, request });
    });
  }

  sign(host: HostId, text: string): Promise<string> {
    return this.#steps.run(async () => {
      const asked = decode('request', text);
      const { ca, phase, caKey } = this.#target;
      if (asked.name !== host) throw conflict(`The request is not that of ${host}`);
      if (clusterIdOf(asked.ca) !== this.#credentials.clusterId)
        throw conflict('The request comes from a host of another cluster');
      if (
        phase !== 'done' &&
        ![this.fingerprint, fingerprintOf(ca)].includes(fingerprintOf(asked.ca))
      ) {
        const hint = `Finish this rotation with --without ${host}, and enrol ${host} then.`;
        throw conflict(`${host} has another CA than ${this.#config.name}`, hint);
      }
      const key = caKey ?? (await this.#keyInForce(asked.ca));
      const version = { installation: +asked.installation, generation: +asked.generation };
      const certificate = await this.#certify(
        { certificate: ca, key },
        host,
        asked.request,
        version,
      );
      return encode('sign', { ca, certificate, phase });
    });
  }

  accept(text: string, fingerprint: string): Promise<void> {
    return this.#steps.run(async () => {
      const { ca, certificate, ...signed } = decode('sign', text);
      const given = caPhases.find((one) => one === signed.phase);
      if (given === undefined) throw malformed('sign');
      if (digitsOf(fingerprintOf(ca)) !== digitsOf(fingerprint)) {
        const hint =
          'Sign on the host that has started the rotation, and check the fingerprint there.';
        throw conflict('The certificate is not from the CA with the given fingerprint', hint);
      }
      const known = this.target.fingerprint === fingerprintOf(ca) ? this.#target : null;
      const { next } = this.#credentials;
      if (known === null && next !== null && given !== 'done') throw this.#busy(next);
      const key = await this.#keyFor(ca, certificate);
      const phase = known !== null && isBefore(given, known.phase) ? known.phase : given;
      await assertReplaceable(this.#config);
      await this.#credentials.setNext({ phase, ca, certificate, key, caKey: known?.caKey });
      await rm(this.#requestPath, { force: true });
    });
  }

  advance(fingerprint: string, phase: CaPhase): Promise<void> {
    return this.#steps.run(async () => {
      if (this.target.fingerprint !== fingerprint) throw conflict('The rotation was cancelled');
      const { next } = this.#credentials;
      if (next === null) return;
      if (isBefore(next.phase, phase)) await this.#credentials.setNext({ ...next, phase });
      else if (next.phase === 'done') await this.#credentials.setNext(next);
    });
  }

  cancel(): Promise<void> {
    return this.#steps.run(async () => {
      const { next } = this.#credentials;
      if (next !== null && next.phase !== 'prepared') throw this.#busy(next);
      await this.#credentials.setNext(null);
      await rm(this.#requestPath, { force: true });
    });
  }

  statement(nonce: string): CaStatement {
    const { phase, certificate, key, caKey } = this.#target;
    const said = { phase, isSigner: caKey !== undefined };
    const signature = sign('sha256', signedPart(said, nonce), key).toString('base64');
    return { ...said, certificate, signature };
  }

  verify(host: HostId, statement: CaStatement, nonce: string): CaStatement | null {
    try {
      const member = this.#members.get(host);
      const identity = identityOf(statement.certificate);
      if (member === undefined || identity?.role !== 'host' || identity.name !== host) return null;
      if (isOlder(identity, oldestAccepted(member))) return null;
      if (!isSignedBy(this.#target.ca, statement.certificate)) return null;
      const { publicKey } = new X509Certificate(statement.certificate);
      const signature = Buffer.from(statement.signature, 'base64');
      return verify('sha256', signedPart(statement, nonce), publicKey, signature)
        ? statement
        : null;
    } catch {
      return null;
    }
  }

  /** It serves to take back a host that has missed a rotation, and not to enrol one in a rotation that is under way. */
  async #keyInForce(askersCa: string): Promise<string> {
    const { name } = this.#config;
    const peers = this.#members.list().filter(({ ca }) => ca === this.marks.ca);
    const isUnderWay =
      fingerprintOf(askersCa) === this.fingerprint &&
      peers.some(({ caPhase }) => caPhase === 'prepared');
    if (this.#target.phase !== 'done' || isUnderWay) {
      const hint =
        'Sign on the signer, which `holdfast cluster rotate-ca status` names on an enrolled host.';
      throw conflict(`${name} does not have the key of this rotation`, hint);
    }
    const key = await readCaKey(this.#config);
    if (key !== null) return key;
    const holders = peers.filter((it) => it.issuer && it.name !== name).map((it) => it.name);
    const hint = holders.length === 0 ? '' : `Sign on ${holders.join(' or ')}.`;
    throw conflict(`${name} does not have the CA key`, hint);
  }

  /** The generation is at least the one that the member list demands, which a thief may have raised. */
  async #certify(
    authority: Parameters<typeof signHost>[0],
    host: HostId,
    request: string,
    { installation, generation }: HostCredentials['version'],
  ): Promise<string> {
    if (!isOrdinal(installation) || !isOrdinal(generation)) throw malformed('request');
    const member = this.#members.get(host);
    if (member === undefined || member.removed || installationOf(member) !== installation)
      throw conflict(`This installation of ${host} was removed from the cluster`, 'Join it again.');
    const newest = Math.max(generation, member.generation ?? 1);
    return signHost(authority, request, host, undefined, installation, newest);
  }

  /** The key of the last request; after an `accept` that is repeated, the one that it has saved. */
  async #keyFor(ca: string, certificate: string): Promise<string> {
    const pending = await this.#pendingRequest();
    for (const key of [pending?.key ?? [], this.#target.key].flat()) {
      if (await isIssuedFor(ca, certificate, key)) return key;
    }
    const text = `The certificate does not answer the last request of ${this.#config.name}`;
    throw conflict(text, 'Repeat `request` and `sign` for this host.');
  }

  async #pendingRequest(): Promise<HostRequest | null> {
    const text = await smallFile(this.#requestPath).read();
    return valueOr(() => (text === null ? null : (JSON.parse(text) as HostRequest)), null);
  }

  #busy({ ca, phase }: NextCa): HoldfastError {
    const { name } = this.#config;
    const finish = 'with `holdfast cluster rotate-ca finish`';
    return phase === 'prepared'
      ? conflict(
          `${name} takes part in the rotation to the CA ${fingerprintOf(ca)}`,
          `Complete it ${finish}, or run \`holdfast cluster rotate-ca cancel\` on ${name}.`,
        )
      : conflict(`${name} already uses the new CA`, `Complete the rotation ${finish}.`);
  }
}

/** It cannot be taken for what TLS or a signing request signs with the same key. */
function signedPart({ phase, isSigner }: Pick<CaStatement, 'phase' | 'isSigner'>, nonce: string) {
  return Buffer.from(JSON.stringify(['holdfast CA rotation', phase, isSigner, nonce]));
}

const prefixOf = (kind: keyof typeof fields): string => `holdfast-ca-${kind}-v1.`;

function encode<Kind extends keyof typeof fields>(kind: Kind, content: Text<Kind>): string {
  return prefixOf(kind) + Buffer.from(JSON.stringify(content)).toString('base64url');
}

function decode<Kind extends keyof typeof fields>(kind: Kind, text: string): Text<Kind> {
  const line = text.replace(/\s/g, '');
  if (!line.startsWith(prefixOf(kind))) throw malformed(kind);
  try {
    const json = Buffer.from(line.slice(prefixOf(kind).length), 'base64url').toString();
    const content = JSON.parse(json) as Record<string, string>;
    if (fields[kind].every((key) => typeof content[key] === 'string')) {
      const ca = new X509Certificate(content['ca'] ?? '').toString();
      return { ...content, ca } as Text<Kind>;
    }
  } catch {
    // Reported below.
  }
  throw malformed(kind);
}

function malformed(kind: keyof typeof fields): HoldfastError {
  const text = `Expected the whole line that \`holdfast cluster rotate-ca ${kind}\` prints. It begins with "${prefixOf(kind)}"`;
  return new HoldfastError('bad-request', text);
}
