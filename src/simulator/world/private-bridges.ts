// The private networks of a virtual machine: it offers their bridges, which outlive its daemon.

import { isPrivateBridge, privateMtu } from '../../model/network/private-networks.ts';
import type { HostCapabilities } from '../../model/vm/capabilities.ts';
import type { BridgePort, PrivateBridges, PrivateLayout } from '../../ports/private-bridges.ts';

export class VirtualPrivateBridges implements PrivateBridges {
  /** What a daemon has last asked for. */
  layout: PrivateLayout = { networks: [], own: '', peers: [] };
  /** While a test sets it, the machine creates no bridge. */
  failure: string | null = null;
  readonly #machine: { capabilities: HostCapabilities };

  constructor(machine: { capabilities: HostCapabilities }) {
    this.#machine = machine;
  }

  want(layout: PrivateLayout): void {
    this.layout = layout;
    if (this.failure === null)
      this.#offer(layout.networks.flatMap(({ bridge, vni }) => (vni === null ? [] : bridge)));
  }

  /** Simulated guests send no frames. */
  async attach(): Promise<BridgePort> {
    return { send() {}, receive: () => [], close() {} };
  }

  problem(): string | null {
    return this.failure;
  }

  stop(): void {}

  powerOff(): void {
    this.#offer([]);
  }

  #offer(wanted: readonly string[]): void {
    const { capabilities } = this.#machine;
    const { bridges, bridgeMtus = {} } = capabilities;
    if (bridges.filter(isPrivateBridge).join() === wanted.join()) return;
    this.#machine.capabilities = {
      ...capabilities,
      bridges: [...bridges.filter((one) => !isPrivateBridge(one)), ...wanted],
      bridgeMtus: Object.fromEntries([
        ...Object.entries(bridgeMtus).filter(([one]) => !isPrivateBridge(one)),
        ...wanted.map((one) => [one, privateMtu]),
      ]),
    };
  }
}
