// The planner places many VMs together, in two steps (docs/internals/protocols/ha.md, "Placement"). A `together` group
// counts as one VM (`bundles.ts`).
//
// 1. Admission. In the given order, a VM is admitted if there is any way to fit it together with those admitted before,
//    within the hard rules.
// 2. Assignment. Each admitted VM gets the host that it likes best, of those that leave a way to fit the others. VMs
//    with devices or placement rules choose first.
//
// So a preference never costs another VM its restart, and a VM never loses its memory to one that comes after it.

import { freed, hasMemory, hasRoom, shortageOf, take } from '../../model/ha/footprint.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { cutOff } from '../../model/network/guest-networks.ts';
import {
  added,
  freeDevicesText,
  grantedOf,
  missingCount,
  type PoolCounts,
} from '../../model/passthrough/counts.ts';
import { formatSize } from '../../model/quantities.ts';
import { type Bundle, bundlesOf, type Demand } from './bundles.ts';
import { areRivals, LabelCounts, noLabels } from './label-counts.ts';
import { type Item, Packing } from './packing.ts';
import {
  choose,
  compareByRules,
  compareHosts,
  holds,
  type Preferences,
  type Target,
} from './placement.ts';
import { obstacleText, type RuleCheck } from './rule-check.ts';

interface PlannedHost extends Target {
  usedCpus: number;
}

const noCounts: ReadonlyMap<HostId, number> = new Map();

/** The state of the first step: each target is a bin, and each admitted bundle an item. */
interface Admission {
  readonly packing: Packing;
  readonly items: Map<Bundle, Item>;
  readonly binOf: (host: HostId) => number;
  readonly binsOf: (hosts: readonly HostId[]) => readonly number[];
}

function admissionTo(targets: readonly Target[], rules: RuleCheck): Admission {
  const bins = new Map(targets.map(({ host }, index) => [host, index]));
  const binOf = (host: HostId): number => bins.get(host) as number;
  // Many VMs share one list of hosts.
  const known = new Map<readonly HostId[], readonly number[]>();
  const binsOf = (hosts: readonly HostId[]): readonly number[] =>
    known.getOrInsertComputed(hosts, () => hosts.map(binOf));
  const packing = new Packing(targets, (label, bin) =>
    rules.covered(label, (targets[bin] as Target).host).flatMap((host) => bins.get(host) ?? []),
  );
  return { packing, items: new Map(), binOf, binsOf };
}

export class Plan {
  readonly #rules: RuleCheck;
  /** The targets, and by label the VMs on each, as they will be when the planned VMs run. */
  readonly #hosts: ReadonlyMap<HostId, PlannedHost>;
  readonly #labelled = new Map<string, Map<HostId, number>>();
  readonly #hardLabels: LabelCounts<HostId>;
  /** By host: the planned bundles that have hard labels. */
  readonly #contenders = new Map<HostId, Set<Bundle>>();
  /** By host: the devices that planned bundles require, and those that they wish for. */
  readonly #required = new Map<HostId, PoolCounts | undefined>();
  readonly #wished = new Map<HostId, PoolCounts | undefined>();
  readonly #bundles = new Map<VmId, Bundle>();
  readonly #assigned = new Map<Bundle, PlannedHost>();

  /** `demands` are in the order in which they get scarce memory. In `rules`, their VMs are on no host. */
  constructor(demands: readonly Demand[], targets: readonly Target[], rules: RuleCheck) {
    this.#rules = rules;
    this.#hardLabels = new LabelCounts((label, host) => rules.covered(label, host));
    this.#hosts = new Map(targets.map((target) => [target.host, { ...target }]));
    const admission = admissionTo(targets, rules);
    const { packing, items, binOf } = admission;
    for (const bundle of bundlesOf(demands, targets, rules)) this.#admit(bundle, admission);
    const faulty = targets.filter(({ offer }) => offer?.networkFaults !== undefined);
    const admitted = [...items.keys()].sort((a, b) => turnOf(a, faulty) - turnOf(b, faulty));
    if (this.#assignFirstChoices(admitted)) return;
    packing.renewBudget();
    for (const bundle of admitted) {
      const preferences = this.#preferences(bundle);
      const host = this.#available(bundle)
        .sort((a, b) => compareHosts(a, b, preferences))
        .find((one) => packing.pin(items.get(bundle) as Item, binOf(one.host)));
      if (host !== undefined) this.#assign(bundle, host.host);
    }
  }

  /** Only the first step, for a prediction: it admits the same VMs, on whichever hosts they fit. It yields wherever it
   * may be interrupted. */
  static *admitting(
    demands: readonly Demand[],
    targets: readonly Target[],
    rules: RuleCheck,
  ): Generator<void, Plan, void> {
    const plan = new Plan([], targets, rules);
    const admission = admissionTo(targets, rules);
    for (const [index, bundle] of bundlesOf(demands, targets, rules).entries()) {
      if (index % 8 === 0) yield;
      plan.#admit(bundle, admission);
    }
    yield;
    for (const [bundle, item] of admission.items) {
      plan.#assign(bundle, (targets[admission.packing.binOf(item)] as Target).host);
    }
    return plan;
  }

  /** Whether rules between VMs keep the VM off all its hosts, however much memory these had. */
  isExcluded(vm: VmId): boolean {
    const { hosts = [], hardLabels = noLabels } = this.#bundles.get(vm) ?? {};
    return hosts.every((host) => this.#hardLabels.hasRival(hardLabels, host));
  }

  /** Null: the VM was not admitted. */
  hostOf(vm: VmId): HostId | null {
    const bundle = this.#bundles.get(vm);
    return bundle === undefined ? null : (this.#assigned.get(bundle)?.host ?? null);
  }

  /** A target as it is when the planned VMs run; undefined if the plan does not know the host. */
  after(host: HostId): Target | undefined {
    return this.#hosts.get(host);
  }

  /** Says which rules keep a VM that was not admitted off the targets that could run it by itself. Null if there is no
   * such target, or if one of them is only reserved for other VMs. */
  obstacle(vm: VmId, targets: readonly Target[]): string | null {
    const bundle = this.#bundles.get(vm);
    const own = bundle?.members.find((member) => member.vm === vm);
    if (bundle === undefined || own === undefined || !this.#rules.hasHardRules(vm)) return null;
    const able = targets.filter((it) => own.hosts.includes(it.host) && holds(it, [own]));
    return obstacleText(
      able.map(
        (target) =>
          this.#rules.startRefusal(vm, target.host) ??
          this.#groupObstacle(bundle, target) ??
          this.#plannedRival(bundle, target.host),
      ),
    );
  }

  /** The best of these hosts to which a planned VM could move without taking memory from another one; null if there
   * is none. With `keepsRules`, it must suit the VM's rules no worse than the planned host. A group stays. */
  alternative(vm: VmId, among: ReadonlySet<HostId>, keepsRules: boolean): HostId | null {
    const bundle = this.#bundles.get(vm);
    if (bundle?.members.length !== 1 || among.size === 0) return null;
    const host = this.#unassign(bundle); // so that it does not count under its own labels
    if (host === undefined) return null;
    const preferences = this.#preferences(bundle);
    const others = this.#available(bundle, among).filter(
      (other) => !keepsRules || compareByRules(other, host, preferences) <= 0,
    );
    this.#assign(bundle, host.host);
    return choose(others, preferences);
  }

  /** Moves a planned VM to a host that `alternative` has returned. */
  move(vm: VmId, to: HostId): void {
    const bundle = this.#bundles.get(vm);
    if (bundle !== undefined && this.#unassign(bundle) !== undefined) this.#assign(bundle, to);
  }

  #admit(bundle: Bundle, { packing, items, binsOf }: Admission): void {
    for (const { vm } of bundle.members) this.#bundles.set(vm, bundle);
    const item = { ...bundle.footprint, bins: binsOf(bundle.hosts), labels: bundle.hardLabels };
    if (packing.add(item)) items.set(bundle, item);
  }

  /** The usual case: memory is not tight, and no VM needs to consider those after it. Otherwise nothing is assigned. */
  #assignFirstChoices(bundles: readonly Bundle[]): boolean {
    for (const bundle of bundles) {
      const host = choose(this.#available(bundle), this.#preferences(bundle));
      if (host === null) {
        for (const other of bundles) this.#unassign(other);
        return false;
      }
      this.#assign(bundle, host);
    }
    return true;
  }

  /** The bundle's hosts that have the memory, and no planned rival. */
  #available(bundle: Bundle, among?: ReadonlySet<HostId>): PlannedHost[] {
    const { hosts, footprint, hardLabels } = bundle;
    const able: PlannedHost[] = [];
    for (const name of hosts) {
      if (among?.has(name) === false || this.#hardLabels.hasRival(hardLabels, name)) continue;
      const host = this.#hosts.get(name) as PlannedHost;
      if (hasRoom(host, footprint)) able.push(host);
    }
    return able;
  }

  #groupObstacle({ members, footprint }: Bundle, target: Target): string | null {
    const unable = members.find(({ hosts }) => !hosts.includes(target.host));
    if (unable !== undefined) {
      return `it must run together with ${this.#rules.nameOf(unable.vm)}, which cannot run on ${target.host}`;
    }
    if (hasRoom(target, footprint)) return null;
    if (footprint.devices !== undefined && hasMemory(target, footprint)) {
      return `its group of ${members.length} VMs needs ${freeDevicesText(footprint.devices)} on one host`;
    }
    const { kind, neededBytes } = shortageOf(target, footprint);
    return `its group of ${members.length} VMs needs ${formatSize(neededBytes)} of free ${kind} on one host`;
  }

  #plannedRival({ hardLabels }: Bundle, host: HostId): string | null {
    for (const [label, isRequired] of hardLabels) {
      const own = new Map([[label, isRequired]]);
      const near = this.#rules.covered(label, host);
      const rival = near
        .flatMap((it) => [...(this.#contenders.get(it) ?? [])])
        .find((other) => areRivals(own, other.hardLabels));
      if (rival !== undefined) return this.#rules.rivalText(rival.vm, host, label, true);
    }
    return null;
  }

  #preferences(bundle: Bundle): Preferences {
    const { labels } = bundle;
    const all = labels.size === 0 ? [] : [...labels.keys()].map((label) => this.#countsOf(label));
    const antiAffinityCounts =
      all.length === 0 ? noCounts : all.reduce<typeof noCounts>(summed, noCounts);
    return {
      ...bundle,
      antiAffinityCounts,
      lackedDevices: bundle.wishes && ((target) => this.#lackedDevices(bundle, target)),
    };
  }

  /** Of the hosts that have none to spare, those come last where it could take one that another VM requires. */
  #lackedDevices({ wishes, footprint }: Bundle, { host, freeDevices }: Target): number {
    const taken = added(this.#wished.get(host), footprint.devices);
    const lacked = missingCount(added(freeDevices, taken, -1), wishes);
    const required = grantedOf(this.#required.get(host), wishes ?? {});
    return lacked > 0 && Object.values(required).some((count) => count > 0) ? lacked + 0.5 : lacked;
  }

  #countsOf(label: string): Map<HostId, number> {
    return this.#labelled.getOrInsertComputed(label, () => this.#rules.labelCounts(label));
  }

  #assign(bundle: Bundle, to: HostId): void {
    const host = this.#hosts.get(to) as PlannedHost;
    this.#assigned.set(bundle, host);
    this.#count(bundle, host, 1);
    if (bundle.hardLabels.size === 0) return;
    this.#contenders.set(to, (this.#contenders.get(to) ?? new Set()).add(bundle));
  }

  /** Returns the host that the bundle had. */
  #unassign(bundle: Bundle): PlannedHost | undefined {
    const host = this.#assigned.get(bundle);
    if (host === undefined) return undefined;
    this.#assigned.delete(bundle);
    this.#count(bundle, host, -1);
    this.#contenders.get(host.host)?.delete(bundle);
    return host;
  }

  #count(bundle: Bundle, host: PlannedHost, sign: 1 | -1): void {
    take(host, sign === 1 ? bundle.footprint : freed(bundle.footprint));
    host.usedCpus += sign * bundle.cpus;
    const {
      wishes,
      footprint: { devices },
    } = bundle;
    if (devices) this.#required.set(host.host, added(this.#required.get(host.host), devices, sign));
    if (wishes) this.#wished.set(host.host, added(this.#wished.get(host.host), wishes, sign));
    this.#hardLabels.count(bundle.hardLabels, host.host, sign);
    for (const label of bundle.labels.keys()) {
      const counts = this.#countsOf(label);
      for (const covered of this.#rules.covered(label, host.host))
        counts.set(covered, (counts.get(covered) ?? 0) + sign * bundle.members.length);
    }
  }
}

function summed(
  a: ReadonlyMap<HostId, number>,
  b: ReadonlyMap<HostId, number>,
): ReadonlyMap<HostId, number> {
  if (a.size === 0) return b;
  const sums = new Map(a);
  for (const [host, count] of b) sums.set(host, (sums.get(host) ?? 0) + count);
  return sums;
}

/** VMs that require devices choose first, then those that some host would cut off, then those with optional devices, then
 * those that want or avoid certain hosts, then those that only avoid each other, then the rest. */
function turnOf(bundle: Bundle, faulty: readonly Target[]): number {
  const { prefer, failedHosts, affinity, labels, networks } = bundle;
  if (bundle.footprint.devices !== undefined) return -3;
  if (faulty.some(({ offer }) => cutOff(offer, networks).length > 0)) return -2;
  if (bundle.wishes !== undefined) return -1;
  if (prefer !== null || failedHosts.length > 0 || affinity !== undefined) return 0;
  return labels.size === 0 ? 2 : 1;
}
