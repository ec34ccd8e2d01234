// The planner places many VMs together, in two steps (docs/internals/protocols/ha.md, "Placement").
//
// 1. Admission. In the given order, a VM is admitted if there is any way to fit it together with those admitted before.
// 2. Assignment. Each admitted VM gets the host that it likes best, of those that leave a way to fit the others. VMs
//    with placement rules choose first.
//
// So a preference never costs another VM its restart, and a VM never loses its memory to one that comes after it.

import type { HostId, VmId } from '../../model/ids.ts';
import { type Item, Packing } from './packing.ts';
import {
  choose,
  compareByRules,
  compareHosts,
  type Preferences,
  type Target,
} from './placement.ts';

/** A VM that needs a host. */
export interface Demand extends Omit<Preferences, 'antiAffinityCounts'> {
  readonly vm: VmId;
  readonly cpus: number;
  readonly memoryBytes: number;
  /** The targets that could run it if they had the memory. */
  readonly hosts: readonly HostId[];
  /** Its anti-affinity group. */
  readonly group: string | undefined;
}

/** By anti-affinity group: how many of its VMs each host has. */
export type GroupCounts = ReadonlyMap<string, ReadonlyMap<HostId, number>>;

interface PlannedHost extends Target {
  freeMemoryBytes: number;
  usedCpus: number;
}

const noCounts: ReadonlyMap<HostId, number> = new Map();

export class Plan {
  /** The targets and the groups as they will be when the planned VMs run. */
  readonly #hosts: ReadonlyMap<HostId, PlannedHost>;
  readonly #groups: Map<string, Map<HostId, number>>;
  readonly #assigned = new Map<VmId, { readonly demand: Demand; readonly host: PlannedHost }>();

  /** `demands` are in the order in which they get scarce memory. */
  constructor(demands: readonly Demand[], targets: readonly Target[], groups: GroupCounts) {
    this.#hosts = new Map(targets.map((target) => [target.host, { ...target }]));
    this.#groups = new Map([...groups].map(([group, counts]) => [group, new Map(counts)]));
    const bins = new Map(targets.map(({ host }, index) => [host, index]));
    const binOf = (host: HostId): number => bins.get(host) as number;
    const packing = new Packing(targets.map(({ freeMemoryBytes }) => freeMemoryBytes));
    const items = new Map<Demand, Item>();
    for (const demand of demands) {
      const item = { size: demand.memoryBytes, bins: demand.hosts.map(binOf) };
      if (packing.add(item)) items.set(demand, item);
    }
    const admitted = [...items.keys()].sort((a, b) => turnOf(a) - turnOf(b));
    if (this.#assignFirstChoices(admitted)) return;
    packing.renewBudget();
    for (const demand of admitted) {
      const preferences = this.#preferences(demand);
      const host = this.#withMemory(demand)
        .sort((a, b) => compareHosts(a, b, preferences))
        .find((one) => packing.pin(items.get(demand) as Item, binOf(one.host)));
      if (host !== undefined) this.#assign(demand, host.host);
    }
  }

  /** Null: the VM was not admitted. */
  hostOf(vm: VmId): HostId | null {
    return this.#assigned.get(vm)?.host.host ?? null;
  }

  /** The memory of a host that is left when the planned VMs run; undefined if the plan does not know the host. */
  spareBytes(host: HostId): number | undefined {
    return this.#hosts.get(host)?.freeMemoryBytes;
  }

  /** The best of these hosts to which a planned VM could move without taking memory from another one; null if there
   * is none. With `keepsRules`, it must suit the VM's rules no worse than the planned host. */
  alternative(vm: VmId, among: ReadonlySet<HostId>, keepsRules: boolean): HostId | null {
    const assigned = this.#assigned.get(vm);
    if (assigned === undefined || among.size === 0) return null;
    const { demand, host } = assigned;
    this.#unassign(vm); // so that it does not count in its own group
    const preferences = this.#preferences(demand);
    const others = this.#withMemory(demand, among).filter(
      (other) => !keepsRules || compareByRules(other, host, preferences) <= 0,
    );
    this.#assign(demand, host.host);
    return choose(others, preferences);
  }

  /** Moves a planned VM to a host that `alternative` has returned. */
  move(vm: VmId, to: HostId): void {
    const demand = this.#unassign(vm);
    if (demand !== null) this.#assign(demand, to);
  }

  /** The usual case: memory is not tight, and no VM needs to consider those after it. Otherwise nothing is assigned. */
  #assignFirstChoices(demands: readonly Demand[]): boolean {
    for (const demand of demands) {
      const host = choose(this.#withMemory(demand), this.#preferences(demand));
      if (host === null) {
        for (const { vm } of demands) this.#unassign(vm);
        return false;
      }
      this.#assign(demand, host);
    }
    return true;
  }

  #withMemory({ hosts, memoryBytes }: Demand, among?: ReadonlySet<HostId>): PlannedHost[] {
    const able: PlannedHost[] = [];
    for (const name of hosts) {
      if (among?.has(name) === false) continue;
      const host = this.#hosts.get(name) as PlannedHost;
      if (host.freeMemoryBytes >= memoryBytes) able.push(host);
    }
    return able;
  }

  #preferences({ prefer, failedHosts, affinity, dataHosts, group }: Demand): Preferences {
    const antiAffinityCounts = (group === undefined ? null : this.#groups.get(group)) ?? noCounts;
    return { prefer, failedHosts, affinity, dataHosts, antiAffinityCounts };
  }

  #assign(demand: Demand, to: HostId): void {
    const host = this.#hosts.get(to) as PlannedHost;
    this.#assigned.set(demand.vm, { demand, host });
    this.#count(demand, host, 1);
  }

  #unassign(vm: VmId): Demand | null {
    const assigned = this.#assigned.get(vm);
    if (assigned === undefined) return null;
    this.#assigned.delete(vm);
    this.#count(assigned.demand, assigned.host, -1);
    return assigned.demand;
  }

  #count({ memoryBytes, cpus, group }: Demand, host: PlannedHost, sign: 1 | -1): void {
    host.freeMemoryBytes -= sign * memoryBytes;
    host.usedCpus += sign * cpus;
    if (group === undefined) return;
    const counts = this.#groups.get(group) ?? new Map<HostId, number>();
    this.#groups.set(group, counts.set(host.host, (counts.get(host.host) ?? 0) + sign));
  }
}

/** VMs that want or avoid certain hosts choose first, then those that only avoid each other, then the rest. */
function turnOf({ prefer, failedHosts, affinity, group }: Demand): number {
  if (prefer !== null || failedHosts.length > 0 || affinity !== undefined) return 0;
  return group === undefined ? 2 : 1;
}
