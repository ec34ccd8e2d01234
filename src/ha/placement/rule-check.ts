// Checks placement rules against where VMs are (docs/operating/rules.md). The subject of every rule is a unit: a
// `together` group, or a single VM. A unit has the rules of all its members, whether they run or not. Two units are
// rivals if they share a `separate` label that either of them requires. A label keeps its VMs in different sites if any of
// them asks for that; a VM then occupies all hosts of its site.

import { affinityText } from '../../model/ha/affinity.ts';
import { type HostSites, noSites } from '../../model/host-sites.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { append } from '../../model/primitives/multimap.ts';
import {
  affinityScore,
  type HaRules,
  type HostAffinity,
  separateLabels,
} from '../../model/vm/vm.ts';
import type { Labels } from './label-counts.ts';

export type PlacementRules = Pick<
  HaRules,
  'separate' | 'separateRequired' | 'separateBy' | 'together' | 'affinity'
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
  readonly labels: Labels;
  /** Where the members are. A migrating one counts on its target. */
  readonly hosts: ReadonlySet<HostId>;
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
  /** Those of `#occupants` that require the label. A label that only VMs without a host require has an empty map. */
  readonly #requiring = new Map<string, Map<HostId, Occupant[]>>();
  /** The labels that keep VMs in different sites. */
  readonly #bySite: ReadonlySet<string>;
  readonly #sites: HostSites;

  /** VMs without placement rules may be left out. */
  constructor(vms: Iterable<RuledVm>, sites: HostSites = noSites) {
    const units = unitsOf(vms);
    const asking = units.flatMap(({ members }) => members.filter((it) => it.separateBy === 'site'));
    this.#bySite = new Set(asking.flatMap((it) => separateLabels(it)));
    this.#sites = sites;
    for (const unit of units) {
      for (const ruled of unit.members) {
        this.#vms.set(ruled.vm, { ruled, unit });
        for (const [label, isRequired] of unit.labels) {
          for (const index of isRequired ? [this.#occupants, this.#requiring] : [this.#occupants]) {
            const byHost = index.getOrInsertComputed(label, () => new Map());
            for (const host of ruled.hosts.flatMap((it) => this.covered(label, it)))
              append(byHost, host, { vm: ruled, unit, isRequired });
          }
        }
      }
    }
  }

  /** Undefined for a VM that was left out. */
  unitOf(vm: VmId): Unit | undefined {
    return this.#vms.get(vm)?.unit;
  }

  nameOf(vm: VmId): string {
    return this.#vms.get(vm)?.ruled.name ?? vm;
  }

  /** Whether any VM requires this `separate` label. */
  isRequired(label: string): boolean {
    return this.#requiring.has(label);
  }

  isBySite(label: string): boolean {
    return this.#bySite.has(label);
  }

  /** The hosts on which a VM of this host counts under the label. With the hosts of its site, its own is listed twice: if
   * two VMs have to share a site, they still prefer different hosts. A host without a site stands alone. */
  covered(label: string, host: HostId): readonly HostId[] {
    const site = this.#siteUnder(label, host);
    return site === null ? [host] : [host, ...this.#sites.hostsIn(site)];
  }

  /** Says that the label keeps a VM off the host because of this rival. */
  rivalText(rival: VmId, host: HostId, label: string, isHard: boolean): string {
    const site = this.#siteUnder(label, host);
    const where = site === null ? `on ${host}` : `in site ${site}`;
    return `it ${isHard ? 'must' : 'should'} run apart from ${this.nameOf(rival)} ${where} (anti-affinity group ${label})`;
  }

  /** Whether a hard rule ties the VM to other VMs. */
  hasHardRules(vm: VmId): boolean {
    const unit = this.unitOf(vm);
    if (unit === undefined) return false;
    return unit.members.length > 1 || [...unit.labels.keys()].some((it) => this.isRequired(it));
  }

  /** Those of the hosts on which the VM may start. It is `hosts` itself if no hard rule ties the VM to others. */
  allowedHosts(vm: VmId, hosts: readonly HostId[]): readonly HostId[] {
    if (!this.hasHardRules(vm)) return hosts;
    const unit = this.unitOf(vm) as Unit;
    const only = unit.affinity?.required === true ? unit.affinity.hosts : null;
    const groupHosts = new Set(this.#partners(vm).map((it) => it.hosts.at(-1)));
    return hosts.filter(
      (host) =>
        (groupHosts.size === 0 || groupHosts.has(host)) &&
        only?.includes(host) !== false &&
        this.#findRival(unit, host, true) === null,
    );
  }

  /** How many VMs whose units have this label count on each host. */
  labelCounts(label: string): Map<HostId, number> {
    return new Map(
      [...(this.#occupants.get(label) ?? [])].map(([host, all]) => [host, all.length]),
    );
  }

  /** The VM and the other members of its group that run: those that move when it moves. */
  migratingWith(vm: VmId): VmId[] {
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
    if (host === undefined) return [];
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
      const ownHosts = (unit?.members ?? [])
        .flatMap(({ hosts }) => hosts)
        .flatMap((host) => this.covered(label, host));
      for (const [host, occupants] of this.#occupants.get(label) ?? []) {
        const own = ownHosts.filter((it) => it === host).length;
        counts.set(host, (counts.get(host) ?? 0) + occupants.length - own);
      }
    }
    return counts;
  }

  #siteUnder(label: string, host: HostId): string | null {
    return this.#bySite.has(label) ? this.#sites.siteOf(host) : null;
  }

  #partners(vm: VmId): RuledVm[] {
    return this.unitOf(vm)?.members.filter((it) => it.vm !== vm && it.hosts.length > 0) ?? [];
  }

  #outsideAffinity(vm: VmId, host: HostId): BrokenRule | null {
    const excludes = ({ affinity }: RuledVm): boolean =>
      affinity?.required === true && !affinity.hosts.includes(host);
    const excluding = this.unitOf(vm)?.members.filter(excludes) ?? [];
    const member = excluding.find((it) => it.vm === vm) ?? excluding[0];
    if (member?.affinity === undefined) return null;
    const whose =
      member.vm === vm
        ? 'its affinity'
        : `it must run together with ${member.name}, whose affinity`;
    const text = `${whose} allows only ${affinityText(member.affinity)}`;
    return { rule: 'affinity', isHard: true, text };
  }

  #rivalOn(vm: VmId, host: HostId, isHard: boolean): BrokenRule | null {
    const unit = this.unitOf(vm);
    const rival = unit === undefined ? null : this.#findRival(unit, host, isHard);
    if (rival === null) return null;
    return { rule: 'separate', isHard, text: this.rivalText(rival.vm, host, rival.label, isHard) };
  }

  #findRival(unit: Unit, host: HostId, isHard: boolean): { vm: VmId; label: string } | null {
    for (const [label, isRequired] of unit.labels) {
      const rival = (isHard && !isRequired ? this.#requiring : this.#occupants)
        .get(label)
        ?.get(host)
        ?.find((it) => it.unit !== unit && (isRequired || it.isRequired) === isHard);
      if (rival !== undefined) return { vm: rival.vm.vm, label };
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

const maxReasonsShown = 3;

/** Joins the reasons that keep a VM off each of the hosts with the capacity for it; null if one host has no reason, or
 * there is no host. */
export function obstacleText(reasons: readonly (string | null)[]): string | null {
  if (reasons.length === 0 || reasons.includes(null)) return null;
  const distinct = [...new Set(reasons as readonly string[])].sort();
  const more = distinct.length > maxReasonsShown ? '; and so on' : '';
  return `its rules exclude every host that has the capacity: ${distinct.slice(0, maxReasonsShown).join('; ')}${more}`;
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
    const hosts = new Set(members.flatMap((member) => member.hosts.slice(-1)));
    return { members, labels, hosts, affinity: jointAffinity(members) };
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
