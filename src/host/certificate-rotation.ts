// Gives a host a new key and certificate. The host generates the key itself, and sends only a signing request to a
// holder of the CA key, which certifies it for the name that the sender has proved. Sessions that are up stay up.

import { asHoldfastError, HoldfastError } from '../model/errors.ts';
import type { HostId } from '../model/ids.ts';
import { type TypedPeer, typedPeer } from '../peer/typed-peer.ts';
import { noCaKeyHolder } from './ca-key-sharing.ts';
import type { MemberMessages } from './messages.ts';
import type { Base } from './modules.ts';
import type { CertificateStore } from './options.ts';

const signTimeoutMs = 5000;
const rotateTimeoutMs = 30_000;

export interface RotatedCertificate {
  readonly host: HostId;
  readonly certificateFingerprint: string;
}

export class CertificateRotation {
  readonly #base: Base;
  readonly #peer: TypedPeer<MemberMessages>;

  constructor(base: Base, store: CertificateStore) {
    this.#base = base;
    this.#peer = typedPeer<MemberMessages>(base.networks.storage);
    this.#peer.serve('cluster.signCertificate', ({ request }, { from }) =>
      store.sign(from, request),
    );
    this.#peer.serve('cluster.rotateCertificate', async () => {
      const certificateFingerprint = await store.replace((request) => this.#certify(request));
      const text = `${this.#peer.self} has a new key and certificate`;
      base.emit('host.certificateRotated', text, undefined, { certificateFingerprint });
      return certificateFingerprint;
    });
  }

  async rotate(name: string): Promise<RotatedCertificate> {
    const host = this.#base.options.members.list().find((member) => member.name === name)?.name;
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
    const holders = this.#base.options.caKey?.holders() ?? [];
    let failure: unknown = noCaKeyHolder(holders);
    for (const holder of holders) {
      if (!this.#peer.isConnected(holder)) continue;
      try {
        return await this.#peer.ask(holder, 'cluster.signCertificate', { request }, signTimeoutMs);
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  }
}
