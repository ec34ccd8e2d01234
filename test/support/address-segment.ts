// A subnet for the cluster address on virtual time. Its guards do not probe, so only the lock keeps holders apart, and
// the test fails if two hosts ever have a cluster address at once.

import { expect, onTestFinished } from 'vitest';
import type { FloatingAddress } from '../../src/ports/floating-address.ts';
import type { MachineClock, Process } from '../../src/simulator/world/process.ts';
import type { Cluster } from './cluster.ts';

interface Held {
  readonly host: string;
  readonly address: string;
  isHeld(): boolean;
}

export class AddressSegment {
  /** Hosts whose interface has no carrier. */
  readonly unplugged = new Set<string>();
  readonly tenures: Held[] = [];
  /** How long a guard takes to notice a release. */
  releaseMs = 5;
  readonly #overlaps: string[] = [];
  readonly #cluster: Cluster;

  /** host-N has 192.0.2.N/24. Call it before the cluster starts. */
  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    for (const [index, { name, virtual }] of cluster.machines.entries()) {
      virtual.floatingAddress = (process, clock) => ({
        interfaces: () => {
          const held = this.#held().filter(({ host }) => host === name);
          const all = [`192.0.2.${index + 1}/24`, ...held.map(({ address }) => address)];
          return this.unplugged.has(name)
            ? []
            : all.map((address) => ({ device: 'eth0', address }));
        },
        probe: async () => null,
        hold: this.#guardOf(name, process, clock),
      });
    }
    onTestFinished(() => expect(this.#overlaps).toEqual([]));
  }

  holder(address: string): string | undefined {
    return this.#held().find((one) => one.address === address)?.host;
  }

  #held(): Held[] {
    return this.tenures.filter((one) => one.isHeld());
  }

  #guardOf(host: string, process: Process, clock: MachineClock): FloatingAddress['hold'] {
    return ({ address }, firstDeadlineMs, onHeld) => {
      let deadlineMs = firstDeadlineMs;
      let releasedAtMs = Number.POSITIVE_INFINITY;
      const isHeld = () => process.isAlive && clock.now() < Math.min(deadlineMs, releasedAtMs);
      for (const other of this.#held())
        this.#overlaps.push(`${other.host} and ${host} at ${this.#cluster.now()} ms`);
      this.tenures.push({ host, address, isHeld });
      process.after(1, onHeld);
      return {
        extend(nextMs) {
          if (isHeld()) deadlineMs = Math.max(deadlineMs, nextMs);
        },
        release: () => {
          releasedAtMs = clock.now() + this.releaseMs;
        },
        ended: new Promise((resolve) => {
          const watch = () => (isHeld() ? void process.after(50, watch) : resolve(null));
          watch();
        }),
      };
    };
  }
}
