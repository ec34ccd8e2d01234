// The probers of one bridge that send large frames: one for each MTU that cards have. They probe only the VLANs in which
// small frames pass, so that their losses are due to the size.

import { maxProbedMtus, type NetworkFault } from '../../model/network/guest-networks.ts';
import type { BridgeProber } from './bridge-prober.ts';

export class MtuProbers {
  readonly small: BridgeProber;
  /** In ascending order. */
  #large = new Map<number, BridgeProber>();
  #wanted: ReadonlyMap<number, readonly number[]> = new Map();

  constructor(small: BridgeProber) {
    this.small = small;
  }

  get all(): BridgeProber[] {
    return [this.small, ...this.#large.values()];
  }

  of(mtu: number | undefined): BridgeProber | undefined {
    return mtu === undefined ? this.small : this.#large.get(mtu);
  }

  /** Takes the VLANs by MTU. A host whose port is smaller than an MTU takes no part in its probes. */
  want(vlans: ReadonlyMap<number, readonly number[]>, portMtu: number): void {
    const mtus = [...vlans]
      .sort(([a, ofA], [b, ofB]) => ofB.length - ofA.length || a - b)
      .slice(0, maxProbedMtus)
      .flatMap(([mtu]) => (mtu <= portMtu ? mtu : []))
      .sort((a, b) => a - b);
    for (const [mtu, prober] of this.#large) if (!mtus.includes(mtu)) prober.setVlans([]);
    this.#large = new Map(mtus.map((mtu) => [mtu, this.of(mtu) ?? this.small.withMtu(mtu)]));
    this.#wanted = vlans;
  }

  /** Follows the small probes, and returns the faults. A VLAN has one at most: that of the least size. */
  review(): NetworkFault[] {
    for (const [mtu, prober] of this.#large)
      prober.setVlans((this.#wanted.get(mtu) ?? []).filter((vlan) => this.small.works(vlan)));
    const faults = this.all.flatMap((prober) => prober.faults());
    return faults.filter((fault) => faults.find(({ vlan }) => vlan === fault.vlan) === fault);
  }
}
