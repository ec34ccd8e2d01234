// The capabilities that this host advertises to the others. A fallback from KVM to emulation is reported once.

import { knownNeeds } from '../model/feature-level.ts';
import type { HostKind } from '../model/host.ts';
import type { HostId } from '../model/ids.ts';
import type { HostCapabilities, Offer } from '../model/vm/capabilities.ts';
import type { GuestDriver } from '../ports/guests.ts';
import type { Emit } from '../telemetry/event-log.ts';

export function createOffer(options: {
  readonly self: HostId;
  readonly kind: HostKind;
  readonly guests: GuestDriver;
  readonly emit: Emit;
}): () => Offer | undefined {
  const { self, kind, guests, emit } = options;
  let known: HostCapabilities | undefined;
  let offer: Offer | undefined;
  return () => {
    if (kind === 'witness') return undefined;
    const now = guests.capabilities();
    if (now === known) return offer;
    const isFallback = now.fallbackReason !== undefined && known?.fallbackReason === undefined;
    known = now;
    offer = { ...now, features: knownNeeds };
    if (isFallback) {
      const effect = 'Its guests are slow, and HA uses it last';
      emit('host.emulating', `${self} emulates its guests: ${now.fallbackReason}. ${effect}`);
    }
    return offer;
  };
}
