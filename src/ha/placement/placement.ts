// VM placement: chooses the host on which a VM starts, from what the hosts report about themselves. The hard
// constraints are free memory, a required host affinity, and the VM's bridges, machine type and CPU model. CPUs are
// shared, so a VM must only not have more than the host.
//
// Among the possible hosts, those where the VM has not failed come first, then the one where it failed longest ago, so
// that each gets a turn. Ties are broken by: hardware acceleration, the host on which the guest exited, the VM's host
// affinity, the fewest VMs of its anti-affinity group, data locality, the lowest load, and last the host's name.

import type { HostId } from '../../model/ids.ts';
import { type Offer, type Requirements, unmetRequirement } from '../../model/vm/capabilities.ts';
import type { HostAffinity } from '../../model/vm/vm.ts';
import type { RunningVm } from '../api.ts';

/** A host that can be ordered to start VMs. */
export interface Target {
  readonly host: HostId;
  readonly cpus: number;
  readonly memoryBytes: number;
  readonly freeMemoryBytes: number;
  readonly offer?: Offer | undefined;
}

export interface Need {
  readonly cpus: number;
  readonly memoryBytes: number;
  readonly affinity?: HostAffinity;
  readonly requires?: Requirements | undefined;
}

export interface Preferences {
  /** The live host on which the VM's guest exited; null if there is none. */
  readonly prefer: HostId | null;
  /** Hosts where the VM failed to start or to keep running, the latest last. */
  readonly failedHosts: readonly HostId[];
  readonly affinity: HostAffinity | undefined;
  /** How many VMs of this VM's anti-affinity group each host has. */
  readonly antiAffinityCounts: ReadonlyMap<HostId, number>;
  readonly dataHosts: readonly HostId[];
}

export function targetOf(
  host: HostId,
  capacity: { readonly cpus: number; readonly memoryBytes: number },
  running: readonly RunningVm[],
  offer: Offer | undefined,
): Target {
  const used = running.reduce((sum, vm) => sum + vm.memoryBytes, 0);
  return {
    host,
    offer,
    cpus: capacity.cpus,
    memoryBytes: capacity.memoryBytes,
    freeMemoryBytes: capacity.memoryBytes - used,
  };
}

export function fits(need: Need, target: Target): boolean {
  const { affinity } = need;
  if (affinity?.required === true && !affinity.hosts.includes(target.host)) return false;
  if (unmetRequirement(need.requires, target.offer) !== null) return false;
  return need.memoryBytes <= target.freeMemoryBytes && need.cpus <= target.cpus;
}

/** Returns the need with the rules that bind its placement now. A required affinity could never be met again once
 * none of its hosts is a member any more. Then it is only a preference. */
export function placeable<Some extends Pick<Need, 'affinity'>>(
  need: Some,
  isMember: (host: string) => boolean,
): Some {
  const { affinity } = need;
  if (affinity?.required !== true || affinity.hosts.some(isMember)) return need;
  return { ...need, affinity: { hosts: affinity.hosts } };
}

/** The best target for a VM that fits each of them; null if there is none. */
export function choose(targets: readonly Target[], preferences: Preferences): HostId | null {
  const { prefer, failedHosts, affinity, antiAffinityCounts, dataHosts } = preferences;
  const isIn = (hosts: readonly string[] | undefined, { host }: Target) =>
    Number(hosts?.includes(host) ?? false);
  const groupCount = ({ host }: Target) => antiAffinityCounts.get(host) ?? 0;
  const better = (a: Target, b: Target): number =>
    failedHosts.indexOf(a.host) - failedHosts.indexOf(b.host) || // -1: never failed there
    Number(emulates(a)) - Number(emulates(b)) ||
    Number(b.host === prefer) - Number(a.host === prefer) ||
    isIn(affinity?.hosts, b) - isIn(affinity?.hosts, a) ||
    groupCount(a) - groupCount(b) ||
    isIn(dataHosts, b) - isIn(dataHosts, a) ||
    load(a) - load(b) ||
    (a.host < b.host ? -1 : 1);
  return targets.toSorted(better)[0]?.host ?? null;
}

function emulates({ offer }: Target): boolean {
  return offer?.accelerator === 'tcg';
}

function load(target: Target): number {
  return target.memoryBytes === 0 ? 1 : 1 - target.freeMemoryBytes / target.memoryBytes;
}
