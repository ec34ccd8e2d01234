// The hosts on which a VM could be started now, with the capacity that they report. A user's VM that this host has just
// placed counts on its target, with its memory, CPUs and rules, until that VM is reported.

import { footprintOf, less, sizingOf } from '../model/ha/footprint.ts';
import { restartFacts } from '../model/ha/protection.ts';
import type { HostId, VmId } from '../model/ids.ts';
import { networksOf } from '../model/network/guest-networks.ts';
import {
  added,
  missingCount,
  optionalDevices,
  requiredDevices,
} from '../model/passthrough/counts.ts';
import { append } from '../model/primitives/multimap.ts';
import { nextStartSpec } from '../model/snapshots/saved-memory.ts';
import type {
  StorageAccess,
  StorageCatalog,
  StorageInventory,
  VmView,
} from '../storage/api/storage.ts';
import type { HaContext } from './context.ts';
import type { OrderedStart } from './failover/io.ts';
import { haLimits } from './limits.ts';
import type { MeasuredLoad } from './placement/measured-load.ts';
import {
  choose,
  fits,
  holds,
  jointSize,
  lessWishes,
  type Need,
  placeable,
  type Target,
  targetOf,
} from './placement/placement.ts';
import { obstacleText, type RuleCheck } from './placement/rule-check.ts';
import { hasLabels, RuleIndex, type VmRules } from './placement/rule-index.ts';

interface Placed extends OrderedStart {
  readonly untilMs: number;
}

interface TargetsOptions extends Pick<HaContext, 'self' | 'kind' | 'membership' | 'runner'> {
  readonly load?: MeasuredLoad;
  readonly storage: StorageAccess & StorageCatalog & StorageInventory;
}

export class Targets {
  readonly #options: TargetsOptions;
  readonly #index: RuleIndex;
  readonly #placed = new Map<VmId, Placed>();

  constructor(options: TargetsOptions) {
    this.#options = options;
    this.#index = new RuleIndex(options.storage, options.membership);
  }

  /** Returns the hosts that are reached on both networks. If `master` is given, it returns those that follow it
   * instead, because these are asked what they reach. */
  list(nowMs: number, master: HostId | null = null): Target[] {
    for (const [vm, { untilMs }] of this.#placed) {
      if (untilMs <= nowMs || this.#options.membership.vms.runsOn(vm) !== null)
        this.#placed.delete(vm);
    }
    return this.reported(master).map((target) => lessStarts(target, this.#placed.values()));
  }

  unplace(vm: VmId): void {
    this.#placed.delete(vm);
  }

  dryRun<Result>(vm: VmId, query: () => Result): Result {
    const before = this.#placed.get(vm);
    try {
      return query();
    } finally {
      if (before === undefined) this.#placed.delete(vm);
      else this.#placed.set(vm, before);
    }
  }

  /** The same hosts, without the starts that they do not list yet. */
  reported(master: HostId | null = null): Target[] {
    const { storage, kind, self, runner, load, membership } = this.#options;
    const reachable = new Set(master === null ? storage.reachableHosts() : []);
    if (master === null) {
      // Hosts whose store failed do answer, but could not even take a lock.
      for (const { host, store } of storage.hosts()) if (store === 'failed') reachable.delete(host);
    }
    const targets: Target[] = [];
    if (kind === 'full' && (master !== null || reachable.has(self))) {
      const reaches = storage.reachableHosts().length;
      const vms = [...runner.running(), ...runner.incoming()];
      targets.push({
        ...targetOf(self, runner.capacity(), vms, runner.offer(), reaches),
        unused: load?.unused(),
        isQuarantined: storage.linkHealth().quarantine !== null,
        hasLostLink: storage.linkHealth().hasLostLink === true,
        isDraining: this.isDraining(self),
      });
    }
    for (const { host, condition, beat, list } of membership.members()) {
      if (condition !== 'linked' || beat?.kind !== 'full' || list === null) continue;
      if (master === null ? !reachable.has(host) : beat.master !== master) continue;
      const vms = list.incoming === undefined ? list.vms : [...list.vms, ...list.incoming];
      targets.push({
        ...targetOf(host, beat, vms, list.offer, list.reaches.length),
        unused: list.unused,
        isQuarantined: beat.link?.quarantine != null,
        hasLostLink: beat.link?.hasLostLink === true,
        isDraining: this.isDraining(host),
      });
    }
    return this.#withSiteHosts(targets);
  }

  #withSiteHosts(targets: readonly Target[]): Target[] {
    const bySite = new Map<string, HostId[]>();
    return targets.map((target) => {
      const site = this.#options.storage.siteOf(target.host);
      if (site === null) return target;
      append(bySite, site, target.host);
      return { ...target, siteHosts: bySite.get(site) as HostId[] };
    });
  }

  /** Whether the host has reported that it takes no VMs. */
  isDraining(host: HostId): boolean {
    const { self, runner, membership } = this.#options;
    if (host === self) return runner.drain() !== null;
    return membership.member(host)?.beat?.drain !== undefined;
  }

  /** The definitions of these VMs may have changed. */
  rulesChanged(vms: readonly VmId[]): void {
    this.#index.changed(vms);
  }

  ruledVms(nowMs: number): VmRules[] {
    return this.#index.all(nowMs);
  }

  /** The rules that bear on these VMs. `locate` overrides where the hosts' lists have a VM, unless it returns null. */
  rules(
    subjects: readonly VmRules[],
    nowMs: number,
    locate: (vm: VmId) => readonly HostId[] | null = () => null,
  ): RuleCheck {
    let arrivals: ReadonlyMap<VmId, HostId> | undefined;
    const listed = (vm: VmId): HostId[] => {
      arrivals ??= this.#arrivals();
      return [
        ...new Set([this.#options.membership.vms.runsOn(vm) ?? [], arrivals.get(vm) ?? []].flat()),
      ];
    };
    return this.#index.around(subjects, (vm) => locate(vm) ?? listed(vm), nowMs);
  }

  /** The best host for a VM that its user starts; null if there is none. `ordered`: the restarts under way. */
  place(
    vm: VmId,
    ordered: readonly OrderedStart[],
    nowMs: number,
    except: readonly HostId[] = [],
  ): HostId | null {
    const view = this.#options.storage.vm(vm);
    if (view === null || !view.accessible.accessible) return null;
    const { able, rules } = this.#choices(view, ordered, nowMs);
    const allowed = able.filter(
      ({ host }) => !except.includes(host) && rules.startRefusal(vm, host) === null,
    );
    // The first member of a group decides for the others.
    const unit = rules.unitOf(vm);
    const members = unit?.members.flatMap((it) => this.#options.storage.vm(it.vm) ?? []) ?? [view];
    const specs = members.map(({ spec }) => spec);
    const forAll = allowed.filter(
      (target) => holds(target, specs) && members.every((it) => fits(this.#need(it), target)),
    );
    const [required, wishes] = [requiredDevices(specs), optionalDevices(specs)];
    const host = choose(forAll.length > 0 ? forAll : allowed, {
      ...jointSize(specs, allowed),
      prefer: null,
      failedHosts: [],
      affinity: unit?.affinity,
      antiAffinityCounts: rules.antiAffinityCounts(vm),
      dataHosts: members.flatMap(({ dataHosts }) => dataHosts),
      networks: networksOf(specs.flatMap(({ nics = [] }) => nics)),
      lackedDevices: wishes && ((it) => missingCount(added(it.freeDevices, required, -1), wishes)),
    });
    if (host !== null) {
      const untilMs = nowMs + haLimits.placementKeptMs;
      this.#placed.set(vm, { vm, host, ...sizingOf(this.#need(view)), untilMs });
    }
    return host;
  }

  /** Says which rules keep the VM off all hosts that have the capacity for it; null if rules are not the obstacle. */
  obstacle(vm: VmId, ordered: readonly OrderedStart[], nowMs: number): string | null {
    const view = this.#options.storage.vm(vm);
    if (view === null) return null;
    const { able, rules } = this.#choices(view, ordered, nowMs);
    return obstacleText(able.map(({ host }) => rules.startRefusal(vm, host)));
  }

  /** The hard rule that keeps the VM off this host now; null if there is none. Only this host knows for certain what it
   * is starting. For a VM that HA places (`isPlanned`), the master knows better where its group is. */
  refusalHere(vm: VmId, isPlanned: boolean, nowMs: number): string | null {
    const { storage, runner, self } = this.#options;
    const view = storage.vm(vm);
    if (view === null || (isPlanned && !hasLabels(view.spec))) return null;
    const here = new Set([...runner.running(), ...runner.incoming()].map((it) => it.vm));
    if (here.has(vm)) return null; // the runner refuses that
    this.#index.changed(here);
    const locate = (other: VmId) => (here.has(other) ? [self] : null);
    const rules = this.rules([{ ...view.spec, vm }], nowMs, locate);
    return isPlanned ? rules.moveRefusal(vm, self) : rules.startRefusal(vm, self);
  }

  /** The targets that have the capacity for a VM that its user starts, and the rules that bear on it. */
  #choices(
    view: VmView,
    ordered: readonly OrderedStart[],
    nowMs: number,
  ): { readonly able: readonly Target[]; readonly rules: RuleCheck } {
    const { vm, spec } = view;
    this.#placed.delete(vm); // its earlier placement was not used
    const need = this.#need(view);
    const able = this.list(nowMs)
      .map((target) => lessStarts(target, ordered))
      .filter((target) => fits(need, target));
    const starts = new Map([...this.#placed.values(), ...ordered].map((it) => [it.vm, [it.host]]));
    starts.set(vm, []);
    return { able, rules: this.rules([{ ...spec, vm }], nowMs, (it) => starts.get(it) ?? null) };
  }

  #need(view: VmView): Need {
    const facts = restartFacts(nextStartSpec(view), view.needs);
    return placeable(facts, this.#options.membership);
  }

  /** The targets of the migrations under way. */
  #arrivals(): Map<VmId, HostId> {
    const { runner, self, membership } = this.#options;
    const arrivals = new Map(runner.incoming().map(({ vm }) => [vm, self]));
    for (const { host, condition, list } of membership.members()) {
      if (condition === 'failed') continue;
      for (const { vm } of list?.incoming ?? []) arrivals.set(vm, host);
    }
    return arrivals;
  }
}

/** The target as it will be after those of the starts that it does not list yet. */
export function lessStarts(target: Target, starts: Iterable<OrderedStart>): Target {
  const unlisted = [...starts].filter(
    ({ vm, host }) => host === target.host && target.running.every((it) => it.vm !== vm),
  );
  const usedCpus = unlisted.reduce((sum, { cpus }) => sum + cpus, target.usedCpus);
  return lessWishes(less({ ...target, usedCpus }, footprintOf(unlisted, target.offer)), unlisted);
}
