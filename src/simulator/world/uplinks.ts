// The uplinks of a machine's guest bridges, and what its driver announces of them. A lost carrier is known at once, and
// a missing VLAN when the probes have stayed away.

import { type NetworkFault, networkText } from '../../model/network/guest-networks.ts';
import type { HostCapabilities } from '../../model/vm/capabilities.ts';
import type { VirtualTime } from './time.ts';

const unheardAfterMs = 7000;

export class Uplinks {
  readonly #machine: { capabilities: HostCapabilities };
  readonly #faults = new Map<string, { readonly fault: NetworkFault; isKnown: boolean }>();

  constructor(machine: { capabilities: HostCapabilities }) {
    this.#machine = machine;
  }

  /** What is truly cut off. */
  get networkFaults(): NetworkFault[] {
    return [...this.#faults.values()].map(({ fault }) => fault);
  }

  cut(time: Pick<VirtualTime, 'after'>, bridge: string, vlan?: number): void {
    const fault: NetworkFault =
      vlan === undefined ? { bridge, cause: 'no-uplink' } : { bridge, vlan, cause: 'unheard' };
    if (this.#faults.has(networkText(fault))) return;
    const entry = { fault, isKnown: false };
    this.#faults.set(networkText(fault), entry);
    const notice = (): void => {
      entry.isKnown = true;
      this.#announce();
    };
    if (vlan === undefined) notice();
    else time.after(unheardAfterMs, notice);
  }

  /** Without a bridge, it repairs all. */
  repair(bridge?: string): void {
    for (const [key, { fault }] of this.#faults) {
      if (fault.bridge === (bridge ?? fault.bridge)) this.#faults.delete(key);
    }
    this.#announce();
  }

  #announce(): void {
    const known = [...this.#faults.values()].flatMap((it) => (it.isKnown ? it.fault : []));
    const { networkFaults: before = [], ...rest } = this.#machine.capabilities;
    if (before.length + known.length === 0) return;
    this.#machine.capabilities = known.length === 0 ? rest : { ...rest, networkFaults: known };
  }
}
