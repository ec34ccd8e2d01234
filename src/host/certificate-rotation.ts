// Gives a host a new key and certificate. The host generates the key itself, and sends only a signing request to a
// holder of the CA key, which certifies it for the name that the sender has proved.
// The old certificate is revoked only when the new one is durable: docs/internals/protocols/revocation.md.

import { asHoldfastError, HoldfastError } from '../model/errors.ts';
import type { HostId } from '../model/ids.ts';
import { type TypedPeer, typedPeer } from '../peer/typed-peer.ts';
import { noCaKeyHolder } from './ca-key-sharing.ts';
import { requireMember } from './members.ts';
import type { MemberMessages } from './messages.ts';
import type { Base } from './modules.ts';
import type { CertificateStore } from './options.ts';

const signTimeoutMs = 5000;
const rotateTimeoutMs = 30_000;
/** The revocation ends the session that carries the reply. So the requester revokes, and the host only in case the
 * reply was lost. */
const revokeAfterMs = 2000;

export interface RotatedCertificate {
  readonly host: HostId;
  readonly certificateFingerprint: string;
  readonly oldRevoked: boolean;
}

export class CertificateRotation {
  readonly #base: Base;
  readonly #peer: TypedPeer<MemberMessages>;
  readonly #store: CertificateStore;
  readonly #membersChanged: () => void;

  constructor(base: Base, store: CertificateStore, membersChanged: () => void) {
    this.#base = base;
    this.#store = store;
    this.#membersChanged = membersChanged;
    this.#peer = typedPeer<MemberMessages>(base.networks.storage);
    this.#peer.serve('cluster.signCertificate', ({ request, generation }, { from }) =>
      store.sign(from, request, generation),
    );
    this.#peer.serve('cluster.nextCertificate', async () => {
      try {
        const certificateFingerprint = await this.#replace(store.version.generation + 1);
        return { certificateFingerprint, ...store.version };
      } finally {
        const { version } = store;
        base.ports.clock.after(revokeAfterMs, () => this.#revokeBefore(this.#peer.self, version));
      }
    });
  }

  async rotate(name: string): Promise<RotatedCertificate> {
    const host = requireMember(this.#base.options.members, name);
    try {
      const next = await this.#peer.ask(host, 'cluster.nextCertificate', null, rotateTimeoutMs);
      this.#revokeBefore(host, next);
      return { host, certificateFingerprint: next.certificateFingerprint, oldRevoked: true };
    } catch (cause) {
      const { code, message } = asHoldfastError(cause);
      const text = `Cannot rotate the certificate of ${host}: ${message}`;
      throw new HoldfastError(code, text, { cause });
    }
  }

  #revokeBefore(host: HostId, version: CertificateStore['version']): void {
    if (this.#store.revokeBefore(host, version)) this.#membersChanged();
  }

  async #replace(generation: number): Promise<string> {
    const certificateFingerprint = await this.#store.replace((request) =>
      this.#certify(request, generation),
    );
    const text = `${this.#peer.self} has a new key and certificate`;
    this.#base.emit('host.certificateRotated', text, undefined, { certificateFingerprint });
    return certificateFingerprint;
  }

  async #certify(request: string, generation: number): Promise<string> {
    const holders = this.#base.options.caKey?.holders() ?? [];
    let failure: unknown = noCaKeyHolder(holders);
    for (const holder of holders) {
      if (!this.#peer.isConnected(holder)) continue;
      try {
        return await this.#peer.ask(
          holder,
          'cluster.signCertificate',
          { request, generation },
          signTimeoutMs,
        );
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  }
}
