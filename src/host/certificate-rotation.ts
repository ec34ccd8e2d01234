// Gives a host a new key and certificate. The host generates the key itself, and sends only a signing request to a
// holder of the CA key, which certifies it for the name that the sender has proved. Sessions that are up stay up.

import type { EventLog } from '../manager/history/event-log.ts';
import { asHoldfastError, HoldfastError } from '../model/errors.ts';
import type { HostId } from '../model/ids.ts';
import type { Peer } from '../peer/peer.ts';
import { type TypedPeer, typedPeer } from '../peer/typed-peer.ts';
import { noCaKeyHolder } from './ca-key-sharing.ts';
import type { MemberList } from './members.ts';
import type { MemberMessages } from './messages.ts';

const signTimeoutMs = 5000;
const rotateTimeoutMs = 30_000;

/** This host's key and certificate. */
export interface CertificateStore {
  /** Certifies the key of a signing request for a member. Rejects if this host does not have the CA key. */
  sign(host: HostId, request: string): Promise<string>;
  /** Generates a key, has `certify` answer its signing request, saves both and uses them for new connections. Resolves
   * with the SHA-256 fingerprint of the certificate. */
  replace(certify: (request: string) => Promise<string>): Promise<string>;
}

export interface RotatedCertificate {
  readonly host: HostId;
  readonly certificateFingerprint: string;
}

interface Options {
  readonly peer: Peer;
  readonly members: Pick<MemberList, 'list'>;
  readonly store: CertificateStore;
  readonly caKeyHolders: () => readonly HostId[];
  readonly emit: EventLog['emit'];
}

export class CertificateRotation {
  readonly #options: Options;
  readonly #peer: TypedPeer<MemberMessages>;

  constructor(options: Options) {
    const { store, emit } = options;
    this.#options = options;
    this.#peer = typedPeer<MemberMessages>(options.peer);
    this.#peer.serve('cluster.signCertificate', ({ request }, { from }) =>
      store.sign(from, request),
    );
    this.#peer.serve('cluster.rotateCertificate', async () => {
      const certificateFingerprint = await store.replace((request) => this.#certify(request));
      const text = `${this.#peer.self} has a new key and certificate`;
      emit('host.certificateRotated', text, undefined, { certificateFingerprint });
      return certificateFingerprint;
    });
  }

  async rotate(name: string): Promise<RotatedCertificate> {
    const host = this.#options.members.list().find((member) => member.name === name)?.name;
    if (host === undefined) {
      throw new HoldfastError('unknown-host', `The cluster has no host ${name}`);
    }
    try {
      const type = 'cluster.rotateCertificate';
      const certificateFingerprint = await this.#peer.ask(host, type, null, rotateTimeoutMs);
      return { host, certificateFingerprint };
    } catch (cause) {
      const { code, message } = asHoldfastError(cause);
      const text = `Cannot rotate the certificate of ${host}: ${message}`;
      throw new HoldfastError(code, text, { cause });
    }
  }

  async #certify(request: string): Promise<string> {
    const holders = this.#options.caKeyHolders();
    let failure: unknown = noCaKeyHolder(holders);
    for (const holder of holders) {
      if (holder !== this.#peer.self && !this.#peer.isConnected(holder)) continue;
      try {
        return await this.#peer.ask(holder, 'cluster.signCertificate', { request }, signTimeoutMs);
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  }
}
