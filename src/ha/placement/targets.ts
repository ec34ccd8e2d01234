// The hosts on which a VM could be started now, with the capacity that they report. A user's VM that this host has just
// placed counts on its target, with its memory, CPUs and anti-affinity group, until that VM is reported.

import type { HostKind } from '../../model/host.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { restartFacts } from '../../model/protection.ts';
import { separateLabels } from '../../model/vm/vm.ts';
import type { VmRunner } from '../../runner/api.ts';
import type { StorageAccess, StorageCatalog, StorageInventory } from '../../storage/api/storage.ts';
import { haLimits } from '../limits.ts';
import type { Membership } from '../membership/membership.ts';
import { choose, fits, placeable, type Target, targetOf } from './placement.ts';

/** A start that is under way. */
interface Start {
  readonly vm: VmId;
  readonly host: HostId;
  readonly memoryBytes: number;
  readonly cpus: number;
}

interface Placed extends Start {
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
      const reaches = this.#storage.reachableHosts().length;
      const vms = [...runner.running(), ...runner.incoming()];
      targets.push({
        ...targetOf(this.#self, runner.capacity(), vms, runner.offer(), reaches),
        isQuarantined: this.#storage.linkHealth().quarantine !== null,
        isDraining: this.isDraining(this.#self),
      });
    }
    for (const { host, condition, beat, list } of this.#membership.members()) {
      if (condition !== 'linked' || beat?.kind !== 'full' || list === null) continue;
      if (master === null ? !reachable.has(host) : beat.master !== master) continue;
      const vms = list.incoming === undefined ? list.vms : [...list.vms, ...list.incoming];
      targets.push({
        ...targetOf(host, beat, vms, list.offer, list.reaches.length),
        isQuarantined: beat.link?.quarantine != null,
        isDraining: this.isDraining(host),
      });
    }
    for (const [vm, { untilMs }] of this.#placed) {
      if (untilMs <= nowMs || this.#membership.vms.runsOn(vm) !== null) this.#placed.delete(vm);
    }
    return targets.map((target) => lessStarts(target, this.#placed.values()));
  }

  /** Whether the host has reported that it takes no VMs. */
  isDraining(host: HostId): boolean {
    if (host === this.#self) return this.#runner.drain() !== null;
    return this.#membership.member(host)?.beat?.drain !== undefined;
  }

  /** The best host for a VM that its user starts; null if there is none. `ordered`: the restarts under way. */
  place(vm: VmId, ordered: readonly Start[], nowMs: number): HostId | null {
    const view = this.#storage.vm(vm);
    if (view === null || !view.accessible.accessible) return null;
    this.#placed.delete(vm); // its earlier placement was not used
    const spec = placeable(restartFacts(view.spec, view.needs), (host) =>
      this.#membership.has(host),
    );
    const able = this.list(nowMs)
      .map((target) => lessStarts(target, ordered))
      .filter((target) => fits(spec, target));
    const { affinity } = spec;
    const antiAffinityCounts = this.#antiAffinityCounts(vm, separateLabels(spec)[0], ordered);
    const host = choose(able, {
      prefer: null,
      failedHosts: [],
      affinity,
      antiAffinityCounts,
      dataHosts: view.dataHosts,
    });
    if (host !== null) {
      const { memoryBytes, cpus } = view.spec;
      const untilMs = nowMs + haLimits.placementKeptMs;
      this.#placed.set(vm, { vm, host, memoryBytes, cpus, untilMs });
    }
    return host;
  }

  /** How many other VMs of this group each host runs or is about to start, as far as this host knows them. */
  #antiAffinityCounts(
    vm: VmId,
    group: string | undefined,
    ordered: readonly Start[],
  ): ReadonlyMap<HostId, number> {
    const counts = new Map<HostId, number>();
    if (group === undefined) return counts;
    const lists = [...this.#membership.members()].map(
      ({ host, list }) => [host, list?.vms ?? []] as const,
    );
    const starts = [...this.#placed.values(), ...ordered];
    for (const [host, listed] of [...lists, [this.#self, this.#runner.running()] as const]) {
      const vms = [...listed, ...starts.filter((it) => it.host === host)].map((it) => it.vm);
      const inGroup = vms.filter(
        (it) => it !== vm && this.#storage.vm(it)?.spec.separate === group,
      );
      counts.set(host, new Set(inGroup).size);
    }
    return counts;
  }
}

/** The target as it will be after those of the starts that it does not list yet. */
function lessStarts(target: Target, starts: Iterable<Start>): Target {
  let { freeMemoryBytes, usedCpus } = target;
  for (const { vm, host, memoryBytes, cpus } of starts) {
    if (host !== target.host || target.running.some((it) => it.vm === vm)) continue;
    freeMemoryBytes -= memoryBytes;
    usedCpus += cpus;
  }
  return { ...target, freeMemoryBytes, usedCpus };
}
