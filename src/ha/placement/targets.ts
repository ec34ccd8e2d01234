// The hosts on which a VM could be started now, with the capacity that they report. Memory that this host has just
// assigned to a user's VM is subtracted until that VM is reported.

import type { HostKind } from '../../model/host.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { restartFacts } from '../../model/protection.ts';
import type { VmRunner } from '../../runner/api.ts';
import type { StorageAccess, StorageCatalog, StorageInventory } from '../../storage/api/storage.ts';
import { haLimits } from '../limits.ts';
import type { Membership } from '../membership/membership.ts';
import { choose, fits, placeable, type Target, targetOf } from './placement.ts';

interface Placed {
  readonly host: HostId;
  readonly memoryBytes: number;
  readonly untilMs: number;
}

export class Targets {
  readonly #self: HostId;
  readonly #kind: HostKind;
  readonly #membership: Membership;
  readonly #runner: VmRunner;
  readonly #storage: StorageAccess & StorageCatalog & StorageInventory;
  readonly #placed = new Map<VmId, Placed>();

  constructor(options: {
    readonly self: HostId;
    readonly kind: HostKind;
    readonly membership: Membership;
    readonly runner: VmRunner;
    readonly storage: StorageAccess & StorageCatalog & StorageInventory;
  }) {
    this.#self = options.self;
    this.#kind = options.kind;
    this.#membership = options.membership;
    this.#runner = options.runner;
    this.#storage = options.storage;
  }

  /** Returns the hosts that are reached on both networks. If `master` is given, it returns those that follow it
   * instead, because these are asked what they reach. */
  list(nowMs: number, master: HostId | null = null): Target[] {
    const reachable = new Set(master === null ? this.#storage.reachableHosts() : []);
    if (master === null) {
      // Hosts whose store failed do answer, but could not even take a lock.
      for (const { host, store } of this.#storage.hosts())
        if (store === 'failed') reachable.delete(host);
    }
    const targets: Target[] = [];
    if (this.#kind === 'full' && (master !== null || reachable.has(this.#self))) {
      const runner = this.#runner;
      targets.push(targetOf(this.#self, runner.capacity(), runner.running(), runner.offer()));
    }
    for (const { host, condition, beat, list } of this.#membership.members()) {
      if (condition !== 'linked' || beat?.kind !== 'full' || list === null) continue;
      if (master === null ? !reachable.has(host) : beat.master !== master) continue;
      targets.push(targetOf(host, beat, list.vms, list.offer));
    }
    for (const [vm, { untilMs }] of this.#placed) {
      if (untilMs <= nowMs || this.#membership.vms.runsOn(vm) !== null) this.#placed.delete(vm);
    }
    return targets.map((target) => this.#lessPlaced(target));
  }

  /** The best host for a VM that its user starts; null if there is none. */
  place(
    vm: VmId,
    ordered: readonly { host: HostId; memoryBytes: number }[],
    nowMs: number,
  ): HostId | null {
    const view = this.#storage.vm(vm);
    if (view === null || !view.accessible.accessible) return null;
    this.#placed.delete(vm); // its earlier placement was not used
    const spec = placeable(restartFacts(view.spec, view.needs), (host) =>
      this.#membership.has(host),
    );
    const able = this.list(nowMs)
      .map((target) => ({
        ...target,
        freeMemoryBytes: ordered
          .filter((it) => it.host === target.host)
          .reduce((free, it) => free - it.memoryBytes, target.freeMemoryBytes),
      }))
      .filter((target) => fits(spec, target));
    const { separate, affinity } = spec;
    const antiAffinityCounts = this.#antiAffinityCounts(vm, separate);
    const host = choose(able, {
      prefer: null,
      failedHosts: [],
      affinity,
      antiAffinityCounts,
      dataHosts: view.dataHosts,
    });
    if (host !== null) {
      const { memoryBytes } = view.spec;
      this.#placed.set(vm, { host, memoryBytes, untilMs: nowMs + haLimits.placementKeptMs });
    }
    return host;
  }

  /** How many other VMs with this label each host runs, as far as this host knows them. */
  #antiAffinityCounts(vm: VmId, label: string | undefined): ReadonlyMap<HostId, number> {
    const counts = new Map<HostId, number>();
    if (label === undefined) return counts;
    const lists = [...this.#membership.members()].map(
      ({ host, list }) => [host, list?.vms ?? []] as const,
    );
    for (const [host, vms] of [...lists, [this.#self, this.#runner.running()] as const]) {
      const inGroup = vms.filter(
        (one) => one.vm !== vm && this.#storage.vm(one.vm)?.spec.separate === label,
      );
      counts.set(host, inGroup.length);
    }
    return counts;
  }

  #lessPlaced(target: Target): Target {
    let freeMemoryBytes = target.freeMemoryBytes;
    for (const placed of this.#placed.values()) {
      if (placed.host === target.host) freeMemoryBytes -= placed.memoryBytes;
    }
    return { ...target, freeMemoryBytes };
  }
}
