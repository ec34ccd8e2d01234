// Checks placement rules against where VMs are (docs/operating/rules.md). The subject of every rule is a unit: a
// `together` group, or a single VM. A unit has the rules of all its members, whether they run or not. Two units are
// rivals if they share a `separate` label that either of them requires.

import type { HostId, VmId } from '../../model/ids.ts';
import {
  affinityScore,
  type HaRules,
  type HostAffinity,
  separateLabels,
} from '../../model/vm/vm.ts';

export type PlacementRules = Pick<
  HaRules,
  'separate' | 'separateRequired' | 'together' | 'affinity'
>;

export interface RuledVm extends PlacementRules {
  readonly vm: VmId;
  readonly name: string;
  /** Where it runs or is being started. A migrating VM is on its source and then its target; one that is off, nowhere. */
  readonly hosts: readonly HostId[];
}

export interface Unit {
  readonly members: readonly RuledVm[];
  /** The `separate` labels of the members; true if a member that has the label requires it. */
  readonly labels: ReadonlyMap<string, boolean>;
  /** The members' affinities as one. Its `hosts` may be empty, if required affinities contradict each other. */
  readonly affinity: HostAffinity | undefined;
}

export interface BrokenRule {
  readonly rule: 'affinity' | 'separate' | 'together';
  readonly isHard: boolean;
  /** A clause about the VM, such as "it must run together with db, which is on h2". */
  readonly text: string;
}

/** A VM on a host, under one label of its unit. */
interface Occupant {
  readonly vm: RuledVm;
  readonly unit: Unit;
  readonly isRequired: boolean;
}

export class RuleCheck {
  readonly #vms = new Map<VmId, { readonly ruled: RuledVm; readonly unit: Unit }>();
  readonly #occupants = new Map<string, Map<HostId, Occupant[]>>();

  /** VMs without placement rules may be left out. */
  constructor(vms: Iterable<RuledVm>) {
    for (const unit of unitsOf(vms)) {
      for (const ruled of unit.members) {
        this.#vms.set(ruled.vm, { ruled, unit });
        for (const [label, isRequired] of unit.labels) {
          const byHost = this.#occupants.get(label) ?? new Map<HostId, Occupant[]>();
          this.#occupants.set(label, byHost);
          for (const host of ruled.hosts) append(byHost, host, { vm: ruled, unit, isRequired });
        }
      }
    }
  }

  /** Undefined for a VM that was left out. */
  unitOf(vm: VmId): Unit | undefined {
    return this.#vms.get(vm)?.unit;
  }

  /** The VM and the other members of its group that run: those that move when it moves. */
  movingWith(vm: VmId): VmId[] {
    return [vm, ...this.#partners(vm).map((it) => it.vm)];
  }

  /** The hard rule that keeps the VM, moving with its whole group, off this host; null if there is none. */
  moveRefusal(vm: VmId, host: HostId): string | null {
    return (this.#outsideAffinity(vm, host) ?? this.#rivalOn(vm, host, true))?.text ?? null;
  }

  /** The hard rule that keeps the VM off this host while the rest of its group stays where it is. */
  startRefusal(vm: VmId, host: HostId): string | null {
    return this.moveRefusal(vm, host) ?? this.#apartFromGroup(vm, host, 'some')?.text ?? null;
  }

  /** The rules that the VM breaks where it is, or on its target if it is migrating, hard ones first. A soft affinity
   * counts as broken if it prefers another host. */
  broken(vm: VmId): BrokenRule[] {
    const host = this.#vms.get(vm)?.ruled.hosts.at(-1);
    return host === undefined ? [] : this.brokenOn(vm, host);
  }

  /** The rules that the VM would break on this host. */
  brokenOn(vm: VmId, host: HostId): BrokenRule[] {
    return [
      this.#outsideAffinity(vm, host),
      this.#rivalOn(vm, host, true),
      this.#apartFromGroup(vm, host, 'every'),
      this.#rivalOn(vm, host, false),
      this.#notPreferred(vm, host),
    ].filter((it) => it !== null);
  }

  /** How many VMs of other units on each host share a label with the VM's unit, counted once for each label. */
  antiAffinityCounts(vm: VmId): Map<HostId, number> {
    const counts = new Map<HostId, number>();
    const unit = this.unitOf(vm);
    for (const label of unit?.labels.keys() ?? []) {
      for (const [host, occupants] of this.#occupants.get(label) ?? []) {
        const own = unit?.members.filter(({ hosts }) => hosts.includes(host)).length ?? 0;
        counts.set(host, (counts.get(host) ?? 0) + occupants.length - own);
      }
    }
    return counts;
  }

  #partners(vm: VmId): RuledVm[] {
    return this.unitOf(vm)?.members.filter((it) => it.vm !== vm && it.hosts.length > 0) ?? [];
  }

  #outsideAffinity(vm: VmId, host: HostId): BrokenRule | null {
    const excludes = ({ affinity }: RuledVm): boolean =>
      affinity?.required === true && !affinity.hosts.includes(host);
    const excluding = this.unitOf(vm)?.members.filter(excludes) ?? [];
    const member = excluding.find((it) => it.vm === vm) ?? excluding[0];
    if (member === undefined) return null;
    const whose =
      member.vm === vm
        ? 'its affinity'
        : `it must run together with ${member.name}, whose affinity`;
    const text = `${whose} allows only ${member.affinity?.hosts.join(', ')}`;
    return { rule: 'affinity', isHard: true, text };
  }

  #rivalOn(vm: VmId, host: HostId, isHard: boolean): BrokenRule | null {
    const unit = this.unitOf(vm);
    for (const [label, isRequired] of unit?.labels ?? []) {
      const rival = this.#occupants
        .get(label)
        ?.get(host)
        ?.find((it) => it.unit !== unit && (isRequired || it.isRequired) === isHard);
      if (rival === undefined) continue;
      const verb = isHard ? 'must' : 'should';
      const text = `it ${verb} run apart from ${rival.vm.name} on ${host} (anti-affinity group ${label})`;
      return { rule: 'separate', isHard, text };
    }
    return null;
  }

  /** `needs`: whether some or all of the running members must be on the host. A migrating one counts on its target. */
  #apartFromGroup(vm: VmId, host: HostId, needs: 'some' | 'every'): BrokenRule | null {
    const partners = this.#partners(vm);
    const away = partners.filter(({ hosts }) => hosts.at(-1) !== host);
    const [first] = away;
    if (first === undefined || (needs === 'some' && away.length < partners.length)) return null;
    const text = `it must run together with ${first.name}, which is on ${first.hosts.at(-1)}`;
    return { rule: 'together', isHard: true, text };
  }

  #notPreferred(vm: VmId, host: HostId): BrokenRule | null {
    const affinity = this.unitOf(vm)?.affinity;
    const score = affinityScore(affinity, host);
    const better = affinity?.hosts.filter((it) => affinityScore(affinity, it) > score) ?? [];
    if (better.length === 0) return null;
    return { rule: 'affinity', isHard: false, text: `its affinity prefers ${better.join(', ')}` };
  }
}

function unitsOf(vms: Iterable<RuledVm>): Unit[] {
  const groups = new Map<string, RuledVm[]>();
  const singles: RuledVm[][] = [];
  for (const vm of vms) {
    if (vm.together === undefined) singles.push([vm]);
    else append(groups, vm.together, vm);
  }
  return [...groups.values(), ...singles].map((members) => {
    const labels = new Map<string, boolean>();
    for (const member of members) {
      for (const label of separateLabels(member)) {
        labels.set(label, labels.get(label) === true || member.separateRequired === true);
      }
    }
    return { members, labels, affinity: jointAffinity(members) };
  });
}

/** Allows the hosts that all required affinities allow, and ranks them by the sum of the members' preferences. */
function jointAffinity(members: readonly RuledVm[]): HostAffinity | undefined {
  const all = members.flatMap(({ affinity }) => affinity ?? []);
  if (all.length <= 1) return all[0];
  const required = all.filter((it) => it.required === true);
  const hosts = [...new Set(all.flatMap((it) => it.hosts))].filter((host) =>
    required.every((it) => it.hosts.includes(host)),
  );
  const rankOf = (host: string): number =>
    all.reduce((sum, it) => sum + affinityScore(it, host), -1);
  return {
    hosts,
    required: required.length > 0,
    ranks: Object.fromEntries(hosts.map((host) => [host, rankOf(host)])),
    failback: all.some((it) => it.failback === true),
  };
}

function append<Key, Value>(lists: Map<Key, Value[]>, key: Key, value: Value): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [value]);
  else list.push(value);
}
