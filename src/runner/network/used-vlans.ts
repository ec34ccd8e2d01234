// The bridges and VLANs of all VMs of the cluster: any of them may come to this host. Each call reads the new VMs and a
// few of the others, so that a large cluster does not stall the heartbeats.

import type { VmId } from '../../model/ids.ts';
import { defaultMtu, type GuestNetwork, probedVlans } from '../../model/network/guest-networks.ts';
import { append } from '../../model/primitives/multimap.ts';
import { isBridged } from '../../model/vm/nic.ts';
import type { StorageCatalog } from '../../storage/api/storage.ts';

const vmsPerCall = { new: 500, known: 50 };
/** Bounds the frames of a round. */
const maxVlansPerBridge = 256;

export class UsedVlans {
  /** They count like the cards of a VM. */
  others: readonly GuestNetwork[] = [];
  readonly #catalog: Pick<StorageCatalog, 'vmIds' | 'vm'>;
  /** In the order in which they were read. */
  readonly #cards = new Map<VmId, readonly GuestNetwork[]>();

  constructor(catalog: Pick<StorageCatalog, 'vmIds' | 'vm'>) {
    this.#catalog = catalog;
  }

  /** The VLANs of these bridges in ascending order, with 0 for untagged cards. */
  of(bridges: readonly string[]): Map<string, number[]> {
    if (bridges.length === 0) return new Map();
    this.#read();
    const used = new Map<string, Set<number>>();
    for (const cards of [...this.#cards.values(), this.others])
      for (const { bridge, vlan } of cards)
        used.set(bridge, (used.get(bridge) ?? new Set<number>()).add(vlan));
    const ordered = (vlans: Set<number>): number[] =>
      [...vlans].sort((a, b) => a - b).slice(0, maxVlansPerBridge);
    const here = [...used].filter(([bridge]) => bridges.includes(bridge));
    return new Map(here.map(([bridge, vlans]) => [bridge, ordered(vlans)]));
  }

  /** The VLANs whose cards have each MTU, as of the last call of `of`. Of many MTUs in a VLAN, the largest and the least count. */
  byMtu(bridge: string): Map<number, number[]> {
    const mtus = new Map<number, Set<number>>();
    for (const cards of [...this.#cards.values(), this.others])
      for (const { vlan, mtu = defaultMtu } of cards.filter((it) => it.bridge === bridge))
        mtus.set(vlan, (mtus.get(vlan) ?? new Set<number>()).add(mtu));
    const vlans = new Map<number, number[]>();
    for (const [vlan, used] of mtus)
      for (const mtu of new Set([Math.min(...used), Math.max(...used)])) append(vlans, mtu, vlan);
    return vlans;
  }

  #read(): void {
    const ids = new Set(this.#catalog.vmIds());
    for (const vm of this.#cards.keys()) if (!ids.has(vm)) this.#cards.delete(vm);
    const unread = [...ids].filter((vm) => !this.#cards.has(vm)).slice(0, vmsPerCall.new);
    for (const vm of [...[...this.#cards.keys()].slice(0, vmsPerCall.known), ...unread]) {
      const view = this.#catalog.vm(vm);
      const nics = new Set([...(view?.spec.nics ?? []), ...(view?.activeSpec.nics ?? [])]);
      this.#cards.delete(vm);
      const networks = [...nics]
        .filter(isBridged)
        .flatMap((card) => probedVlans(card).map((vlan) => ({ ...card, vlan })));
      this.#cards.set(vm, networks);
    }
  }
}
