// Finds hard placement rules that cannot all hold, even with every host up and empty. It is asked about one VM, and
// reports only contradictions in which that VM has a part: an older one must not block changes of other VMs.

import { affinityText } from '../../model/ha/affinity.ts';
import { type HostSites, noSites } from '../../model/host-sites.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { formatSize } from '../../model/quantities.ts';
import { counted } from '../../model/text/counted.ts';
import { separateLabels } from '../../model/vm/vm.ts';
import { areRivals } from './label-counts.ts';
import { RuleCheck, type RuledVm, type Unit } from './rule-check.ts';

export interface DefinedVm extends Omit<RuledVm, 'hosts'> {
  readonly memoryBytes: number;
}

/** The memory of each host that runs VMs; infinite if it is not known. */
type HostSizes = ReadonlyMap<string, number>;

/** In general, keeping rivals apart is graph colouring. Beyond these bounds, the rules are accepted. */
const searchBounds = { units: 64, steps: 100_000 } as const;
const maxNamesShown = 8;

export class Contradictions {
  readonly #rules: RuleCheck;
  readonly #memoryBytes: ReadonlyMap<VmId, number>;
  readonly #hosts: HostSizes;
  readonly #sites: HostSites;
  readonly #byLabel = new Map<string, Set<Unit>>();

  /** The affinities of `vms` have passed `placeable`. */
  constructor(vms: readonly DefinedVm[], hosts: HostSizes, sites: HostSites = noSites) {
    this.#rules = new RuleCheck(
      vms.map((vm) => ({ ...vm, hosts: [] })),
      sites,
    );
    this.#sites = sites;
    this.#memoryBytes = new Map(vms.map(({ vm, memoryBytes }) => [vm, memoryBytes]));
    this.#hosts = hosts;
    for (const { vm } of vms) {
      const unit = this.#rules.unitOf(vm) as Unit;
      for (const label of unit.labels.keys()) {
        this.#byLabel.set(label, (this.#byLabel.get(label) ?? new Set()).add(unit));
      }
    }
  }

  /** Describes a contradiction, with its VMs and rules; null if there is none. */
  of(vm: VmId): string | null {
    const unit = this.#rules.unitOf(vm);
    if (unit === undefined || !this.#rules.hasHardRules(vm)) return null;
    return (
      rivalInGroup(unit, vm) ??
      this.#groupWithoutHost(unit) ??
      this.#tooManyRivals(unit) ??
      this.#inseparable(unit)
    );
  }

  #allowed({ affinity }: Unit): string[] {
    const hosts = [...this.#hosts.keys()];
    return affinity?.required === true ? hosts.filter((it) => affinity.hosts.includes(it)) : hosts;
  }

  /** What two rivals under the label cannot share: the host, or its site. A host's name has no space. */
  #placeOf(label: string, host: string): string {
    const site = this.#rules.isBySite(label) ? this.#sites.siteOf(host) : null;
    return site === null ? host : `site ${site}`;
  }

  #places(unit: Unit, label: string): string[] {
    return [...new Set(this.#allowed(unit).map((host) => this.#placeOf(label, host)))];
  }

  #groupWithoutHost(unit: Unit): string | null {
    const { members } = unit;
    if (members.length === 1) return null;
    const group = `${namesOf([unit])} must run together (group ${members[0]?.together})`;
    const allowed = this.#allowed(unit);
    if (allowed.length === 0) {
      return `${group}, but their required affinities have no host in common${affinitiesOf([unit])}`;
    }
    const bytes = members.reduce((sum, { vm }) => sum + (this.#memoryBytes.get(vm) ?? 0), 0);
    const mostBytes = Math.max(...allowed.map((host) => this.#hosts.get(host) ?? 0));
    if (bytes <= mostBytes) return null;
    return `${group} and need ${formatSize(bytes)} of memory, but the largest host that they may use has ${formatSize(mostBytes)}`;
  }

  /** The units that require a label need a host each, and any other unit with the label needs one more. */
  #tooManyRivals(unit: Unit): string | null {
    for (const [label, isRequired] of unit.labels) {
      const others = [...(this.#byLabel.get(label) ?? [])].filter((other) => other !== unit);
      const requiring = others.filter(({ labels }) => labels.get(label) === true);
      const rest = isRequired ? others.filter(({ labels }) => labels.get(label) === false) : [];
      const distinct = new Map(rest.map((other) => [this.#allowed(other).join(), [other]]));
      for (const more of [[], ...distinct.values()]) {
        const crowd = this.#crowdAround(unit, [...requiring, ...more], label);
        if (crowd !== null) return this.#apartText(crowd, [label]);
      }
    }
    return null;
  }

  /** Bipartite matching of units to places. If `unit` is left over, returns units that have fewer places than they are. */
  #crowdAround(unit: Unit, others: readonly Unit[], label: string): Unit[] | null {
    const owners = new Map<string, Unit>();
    const place = (one: Unit, seen: Set<string>): boolean => {
      const allowed = this.#places(one, label);
      const free = allowed.find((host) => !owners.has(host));
      const host =
        free ?? allowed.find((it) => !seen.has(it) && place(owners.get(it) as Unit, seen.add(it)));
      if (host !== undefined) owners.set(host, one);
      return host !== undefined;
    };
    for (const other of others) place(other, new Set());
    const seen = new Set<string>();
    if (place(unit, seen)) return null;
    return [unit, ...[...seen].map((host) => owners.get(host) as Unit)];
  }

  /** Tries all ways to place the unit's rivals, their rivals, and so on. */
  #inseparable(unit: Unit): string | null {
    const connected = new Set([unit]);
    const labels = new Set<string>();
    for (const one of connected) {
      for (const [label, isRequired] of one.labels) {
        for (const other of this.#rules.isRequired(label) ? (this.#byLabel.get(label) ?? []) : []) {
          if (other === one || !(isRequired || other.labels.get(label) === true)) continue;
          connected.add(other);
          labels.add(label);
          if (connected.size > searchBounds.units) return null;
        }
      }
    }
    const units = [...connected];
    const [label = ''] = labels;
    // The matching has decided this case.
    if (labels.size < 2 && units.every((it) => it.labels.get(label) !== false)) return null;
    const isToBlame = this.#canSeparate(units) === false && this.#canSeparate(units.slice(1));
    return isToBlame === true ? this.#apartText(units, [...labels]) : null;
  }

  /** Null if the search takes too long. */
  #canSeparate(units: readonly Unit[]): boolean | null {
    const allowed = units.map((unit) => this.#allowed(unit));
    const hosts: string[] = [];
    let steps = 0;
    const placeFrom = (index: number): boolean => {
      const unit = units[index];
      if (unit === undefined) return true;
      steps += index + 1;
      const taken = hosts.slice(0, index).flatMap((host, at) => {
        const { labels } = units[at] as Unit;
        const shared = [...unit.labels].filter((label) => areRivals(new Map([label]), labels));
        return shared.flatMap(([label]): readonly string[] =>
          this.#rules.covered(label, host as HostId),
        );
      });
      return (allowed[index] ?? []).some((host) => {
        hosts[index] = host;
        return steps <= searchBounds.steps && !taken.includes(host) && placeFrom(index + 1);
      });
    };
    return placeFrom(0) || (steps > searchBounds.steps ? null : false);
  }

  #apartText(units: readonly Unit[], labels: readonly string[]): string {
    const hosts = [...new Set(units.flatMap((unit) => this.#allowed(unit)))].sort();
    const groups = `anti-affinity group${labels.length === 1 ? '' : 's'} ${labels.toSorted().join(', ')}`;
    const label = labels.find((it) => this.#rules.isBySite(it));
    if (label !== undefined) {
      const places = [...new Set(hosts.map((host) => this.#placeOf(label, host)))].sort();
      return `${namesOf(units)} must run in different sites (${groups}), but may use only ${listed(places)}${affinitiesOf(units)}`;
    }
    const only = `only ${counted(hosts.length, 'host')}, ${listed(hosts)}`;
    return `${namesOf(units)} must run apart (${groups}), but may use ${only}${affinitiesOf(units)}`;
  }
}

function rivalInGroup({ members }: Unit, vm: VmId): string | null {
  const own = members.find((member) => member.vm === vm) as RuledVm;
  for (const other of members) {
    if (other === own || !(own.separateRequired === true || other.separateRequired === true))
      continue;
    const label = separateLabels(own).find((it) => separateLabels(other).includes(it));
    if (label === undefined) continue;
    return `${listed([own.name, other.name].sort())} must run together (group ${own.together}) and must run apart (anti-affinity group ${label})`;
  }
  return null;
}

function namesOf(units: readonly Unit[]): string {
  const names = units.map(({ members }) => members.map(({ name }) => name).sort());
  return listed(units.length === 1 ? names.flat() : names.map((it) => it.join('+')).sort());
}

/** The required affinities of the members, as an addition to a sentence. */
function affinitiesOf(units: readonly Unit[]): string {
  const texts = units
    .flatMap(({ members }) => members)
    .filter(({ affinity }) => affinity?.required === true)
    .map(
      ({ name, affinity }) =>
        `${name} requires ${affinity && affinityText(affinity, (hosts) => hosts.join(' or '))}`,
    )
    .sort();
  return texts.length === 0 ? '' : ` (${texts.slice(0, maxNamesShown).join('; ')})`;
}

function listed(names: readonly string[]): string {
  const hidden = names.length - maxNamesShown;
  const shown = hidden > 1 ? [...names.slice(0, maxNamesShown), `${hidden} more`] : names;
  return shown.length < 2 ? shown.join() : `${shown.slice(0, -1).join(', ')} and ${shown.at(-1)}`;
}
