// Keeps the verdict on the host's firewall current. Its rules are read only while it sees the traffic of a bridge, and again
// only after the kernel has announced a change.

import type { NetworkFault } from '../../../model/network/guest-networks.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Bridge } from '../links.ts';
import { NetlinkGroup } from '../netlink.ts';
import type { ForwardChain } from './chains.ts';
import {
  firewallFault,
  legacyVersions,
  readBridging,
  readForwardChains,
  seenVersions,
} from './host-firewall.ts';

const lookMs = 2000;
/** For rules whose changes the kernel does not announce, and after a failure. */
const rereadMs = 10_000;
/** NFPROTO_INET, NFPROTO_IPV4 and NFPROTO_IPV6. */
const ipFamilies = [1, 2, 10];
const headerBytes = 16;

function isAboutIp(datagram: Buffer): boolean {
  for (let at = 0; at + headerBytes < datagram.length;) {
    if (ipFamilies.includes(datagram.readUInt8(at + headerBytes))) return true;
    at += Math.max(headerBytes, (datagram.readUInt32LE(at) + 3) & ~3);
  }
  return false;
}

export class FirewallWatch {
  readonly #clock: Clock;
  /** Null if the daemon may not read the rules. */
  #notifications: NetlinkGroup | null | undefined;
  #chains: readonly ForwardChain[] = [];
  #faults: readonly NetworkFault[] = [];
  #judged: unknown[] = [];
  #lookAtMs = Number.NEGATIVE_INFINITY;
  #readAtMs = Number.NEGATIVE_INFINITY;
  #isReading = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The faults of these bridges, as of a few seconds ago. */
  faultsOf(bridges: readonly Bridge[]): NetworkFault[] {
    if (!this.#isReading && this.#clock.now() >= this.#lookAtMs && bridges.length > 0) {
      this.#isReading = true;
      void this.#look(bridges)
        .catch(() => (this.#faults = []))
        .finally(() => {
          this.#isReading = false;
          this.#lookAtMs = this.#clock.now() + lookMs;
        });
    }
    return this.#faults.filter(({ bridge }) => bridges.some(({ name }) => name === bridge));
  }

  async #look(bridges: readonly Bridge[]): Promise<void> {
    const bridging = readBridging();
    const isSeen = bridges.some((bridge) => seenVersions(bridge, bridging).length > 0);
    if (isSeen && this.#isOutdated()) {
      const { chains, isComplete } = await readForwardChains();
      this.#chains = chains;
      const isAnnounced = isComplete && legacyVersions().length === 0;
      this.#readAtMs = isAnnounced ? Number.POSITIVE_INFINITY : this.#clock.now() + rereadMs;
    }
    const judged = [this.#chains, JSON.stringify([bridges, bridging])];
    if (judged.every((one, at) => one === this.#judged[at])) return;
    this.#judged = judged;
    this.#faults = bridges.flatMap((bridge) => firewallFault(bridge, bridging, this.#chains) ?? []);
  }

  #isOutdated(): boolean {
    if (this.#notifications === undefined) this.#notifications = NetlinkGroup.join('nftables');
    if (this.#notifications === null) return false;
    let hasChanged = false;
    const isComplete = this.#notifications.drain((datagram) => {
      hasChanged ||= isAboutIp(datagram);
    });
    const hasFirstLegacy = !Number.isFinite(this.#readAtMs) && legacyVersions().length > 0;
    // A read may have met the middle of a reload, and VMs leave sooner than the next regular one.
    const isInDoubt = Number.isFinite(this.#readAtMs) && this.#faults.length > 0;
    return (
      hasChanged ||
      !isComplete ||
      hasFirstLegacy ||
      isInDoubt ||
      this.#clock.now() >= this.#readAtMs
    );
  }
}
