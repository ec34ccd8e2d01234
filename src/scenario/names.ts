// Fields for what a scenario refers to: its hosts, its VMs, and times before its end. If the list of hosts or of VMs is
// itself bad, every name is accepted, so that one error does not cause a hundred.

import { formatDuration } from '../model/quantities.ts';
import { hint } from '../yaml/nearest.ts';
import type { ScenarioHost } from './cluster.ts';
import { distinct, duration, type Field, line, list, vmName } from './fields.ts';

/** `disk0`, `disk1`, ... */
export const diskName: Field<string> = (place) => {
  const name = line(place);
  if (name === undefined || /^disk\d+$/.test(name)) return name;
  return place.expected('the name of a disk, such as disk0');
};

export interface HostNames {
  /** Null: the hosts could not be read. */
  readonly hosts: ReadonlyMap<string, ScenarioHost> | null;
  readonly host: Field<string>;
  /** A host that can run VMs. */
  readonly fullHost: Field<string>;
  /** Lists of hosts, without duplicates across them. */
  readonly groups: Field<string[][]>;
  /** A site that some host is at. */
  readonly site: Field<string>;
  /** Says why there is no such host; null: there is one. */
  problemOf(name: string): string | null;
}

export function createHostNames(known: readonly ScenarioHost[] | null): HostNames {
  const hosts = known === null ? null : new Map(known.map((host) => [host.name, host]));

  function problemOf(name: string): string | null {
    if (hosts === null || hosts.has(name)) return null;
    return `there is no host ${JSON.stringify(name)}${hint(name, hosts.keys())}`;
  }

  const host: Field<string> = (place) => {
    const name = place.text();
    if (typeof name !== 'string') return place.expected('the name of a host');
    const problem = problemOf(name);
    return problem === null ? name : place.report(problem);
  };

  const fullHost: Field<string> = (place) => {
    const name = host(place);
    const isWitness = name !== undefined && hosts?.get(name)?.kind === 'witness';
    return isWitness ? place.report(`${name} is a witness, which cannot run VMs`) : name;
  };

  const groups: Field<string[][]> = (place) => list(list(distinct(host, new Set()), 1), 1)(place);

  const site: Field<string> = (place) => {
    const name = place.text();
    if (typeof name !== 'string') return place.expected('the name of a site');
    const sites = new Set(known?.flatMap((one) => one.site ?? []));
    if (known === null || sites.has(name)) return name;
    return place.report(`no host is at the site ${JSON.stringify(name)}${hint(name, sites)}`);
  };

  return { hosts, host, fullHost, groups, site, problemOf };
}

export interface VmNames {
  readonly vm: Field<string>;
  /** What a VM starts after: one VM, or all VMs of an entry with a count, by the entry's name. */
  readonly dependency: Field<readonly string[]>;
  readonly pattern: Field<{ readonly pattern: string; readonly vms: readonly string[] }>;
}

/** `groups`: the VMs of each entry with a count above one, by the entry's name. */
export function createVmNames(
  names: readonly string[] | null,
  groups: ReadonlyMap<string, readonly string[]>,
): VmNames {
  const known = names === null ? null : new Set(names);
  /** A cache, because many checks of many VMs mostly share few patterns. */
  const matches = new Map<string, readonly string[]>();

  function problemOf(name: string): string | null {
    if (known === null || known.has(name)) return null;
    const group = groups.get(name);
    const guess =
      group === undefined
        ? hint(name, [...groups.keys(), ...known])
        : `; ${name} stands for ${group.length} VMs, ${group[0]} to ${group.at(-1)}`;
    return `there is no VM ${JSON.stringify(name)}${guess}`;
  }

  const vm: Field<string> = (place) => {
    const name = vmName(place);
    const problem = name === undefined ? null : problemOf(name);
    return problem === null ? name : place.report(problem);
  };

  const dependency: Field<readonly string[]> = (place) => {
    const name = place.text();
    const group = typeof name === 'string' ? groups.get(name) : undefined;
    if (group !== undefined && known?.has(name as string) !== true) return group;
    const one = vm(place);
    return one === undefined ? undefined : [one];
  };

  const pattern: VmNames['pattern'] = (place) => {
    const text = place.text();
    if (typeof text !== 'string' || !/^[\w.*-]+$/.test(text)) {
      return place.expected('a VM, or a pattern of VMs such as web-*');
    }
    const vms = matches.getOrInsertComputed(text, () => matching(text, names ?? []));
    if (vms.length > 0 || known === null) return { pattern: text, vms };
    return place.report(
      text.includes('*') ? `no VM matches ${text}` : (problemOf(text) ?? 'there is no such VM'),
    );
  };

  return { vm, dependency, pattern };
}

/** A time within the run. `endMs`: end of the run; null: it ends after the last such time. */
export function timeBefore(endMs: number | null): Field<number> {
  return (place) => {
    const at = duration()(place);
    if (at === undefined || endMs === null || at <= endMs) return at;
    return place.report(
      `${formatDuration(at)} is after the end of the run (duration: ${formatDuration(endMs)})`,
    );
  };
}

/** The names that match a pattern, in their order; `*` stands for any text, even none. */
export function matching(pattern: string, names: readonly string[]): string[] {
  const [first = '', ...others] = pattern.split('*');
  const last = others.pop();
  if (last === undefined) return names.filter((name) => name === pattern);
  return names.filter((name) => {
    if (!name.startsWith(first)) return false;
    let from = first.length;
    // The leftmost match of each part leaves the most text for the parts after it.
    for (const part of others) {
      const found = name.indexOf(part, from);
      if (found < 0) return false;
      from = found + part.length;
    }
    return name.length - last.length >= from && name.endsWith(last);
  });
}
