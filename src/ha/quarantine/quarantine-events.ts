// Emits an event when a host's quarantine begins or ends. Every host does so for every host that it hears.

import type { HostId } from '../../model/ids.ts';
import type { Quarantine, QuarantineCause } from '../../model/link-health.ts';
import { type Emit } from '../events.ts';

export class QuarantineEvents {
  readonly #emit: Emit;
  readonly #causes = new Map<HostId, QuarantineCause>();

  constructor(emit: Emit) {
    this.#emit = emit;
  }

  /** Takes what the host has reported last. */
  update(host: HostId, quarantine: Quarantine | null): void {
    if (quarantine?.cause === this.#causes.get(host)) return;
    if (quarantine === null) {
      this.#causes.delete(host);
      this.#emit('host.quarantineEnded', `The quarantine of ${host} has ended.`);
      return;
    }
    this.#causes.set(host, quarantine.cause);
    const end = `The quarantine ends ${Math.round(quarantine.remainingMs / 60_000)} min after the last fault`;
    this.#emit(
      'host.quarantined',
      `${host} is quarantined: ${quarantine.reason}. ${end}.`,
      undefined,
      { host },
    );
  }
}
