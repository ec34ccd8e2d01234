// The capabilities that this host advertises to the others. A fallback from KVM to emulation is reported once.

import { knownNeeds } from '../model/feature-level.ts';
import { type NetworkFault } from '../model/network/guest-networks.ts';
import type { HostCapabilities, Offer } from '../model/vm/capabilities.ts';
import type { RunnerContext } from './context.ts';

/** A fault that the links show explains the lost probes. */
function withProbed(
  { networkFaults: shown = [], ...own }: HostCapabilities,
  probed: readonly NetworkFault[] = [],
): HostCapabilities {
  const explains = (one: NetworkFault, { bridge, vlan, mtu = 0 }: NetworkFault): boolean =>
    one.bridge === bridge &&
    (one.vlan ?? vlan) === vlan &&
    one.cause !== 'firewall' &&
    (one.mtu ?? 0) <= mtu;
  const added = probed.filter((fault) => !shown.some((one) => explains(one, fault)));
  const networkFaults = [...shown, ...added];
  return networkFaults.length === 0 ? own : { ...own, networkFaults };
}

export function createOffer(
  context: RunnerContext,
  repositories?: { readonly unreachable: Offer['unreachableRepositories'] },
): () => Offer | undefined {
  const { self, kind, guests, cephPools, networkProbes, emit } = context;
  let known: HostCapabilities | undefined;
  let unheard = networkProbes?.faults;
  let offer: Offer | undefined;
  return () => {
    if (kind === 'witness') return undefined;
    const now = guests.capabilities();
    const states = cephPools.states();
    const hasSameFaults = unheard === networkProbes?.faults;
    const unreachable = repositories?.unreachable;
    const hasSameAccess =
      states === offer?.storages && unreachable === offer?.unreachableRepositories;
    if (now === known && hasSameAccess && hasSameFaults) return offer;
    const isFallback = now.fallbackReason !== undefined && known?.fallbackReason === undefined;
    known = now;
    unheard = networkProbes?.faults;
    offer = {
      ...withProbed(now, unheard),
      features: knownNeeds,
      ...(states === undefined ? {} : { storages: states }),
      ...(unreachable && { unreachableRepositories: unreachable }),
    };
    if (isFallback) {
      const effect = 'Its guests are slow, and HA uses it last';
      emit('host.emulating', `${self} emulates its guests: ${now.fallbackReason}. ${effect}`);
    }
    return offer;
  };
}
