// The capabilities that this host advertises to the others. A fallback from KVM to emulation is reported once.

import { knownNeeds } from '../model/feature-level.ts';
import type { HostCapabilities, Offer } from '../model/vm/capabilities.ts';
import type { RunnerContext } from './context.ts';

export function createOffer(context: RunnerContext): () => Offer | undefined {
  const { self, kind, guests, cephPools, emit } = context;
  let known: HostCapabilities | undefined;
  let offer: Offer | undefined;
  return () => {
    if (kind === 'witness') return undefined;
    const now = guests.capabilities();
    const states = cephPools.states();
    if (now === known && states === offer?.storages) return offer;
    const isFallback = now.fallbackReason !== undefined && known?.fallbackReason === undefined;
    known = now;
    offer = { ...now, features: knownNeeds, ...(states === undefined ? {} : { storages: states }) };
    if (isFallback) {
      const effect = 'Its guests are slow, and HA uses it last';
      emit('host.emulating', `${self} emulates its guests: ${now.fallbackReason}. ${effect}`);
    }
    return offer;
  };
}
