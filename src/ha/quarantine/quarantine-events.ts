// Emits an event when a host's quarantine begins or ends. Every host does so for every host that it hears.

import type { HostId } from '../../model/ids.ts';
import type { Quarantine, QuarantineCause } from '../../model/link-health.ts';
import { type Emit } from '../events.ts';

/** The result takes what a host has reported last. */
export function quarantineEvents(emit: Emit) {
  const causes = new Map<HostId, QuarantineCause>();
  return (host: HostId, quarantine: Quarantine | null): void => {
    if (quarantine?.cause === causes.get(host)) return;
    if (quarantine === null) {
      causes.delete(host);
      emit('host.quarantineEnded', `The quarantine of ${host} has ended.`);
      return;
    }
    causes.set(host, quarantine.cause);
    const end = `The quarantine ends ${Math.round(quarantine.remainingMs / 60_000)} min after the last fault`;
    emit('host.quarantined', `${host} is quarantined: ${quarantine.reason}. ${end}.`, undefined, {
      host,
    });
  };
}
