// Chooses where a VM starts, from what the hosts say about themselves. Memory is a hard bound. Processors are shared,
// so a VM must only fit the host's number of them. A required host affinity is a hard bound, too, and so
// are the VM's bridges, machine type and CPU model.
//
// Of the hosts that are possible, those come first where the VM was not tried in vain, then the one where that is
// longest ago, so that each has its turn. Of these, the order is: hosts that do not emulate, the host that the VM
// prefers, hosts of its affinity, hosts with the fewest VMs that it should be apart from, hosts with its data, the least
// loaded host, and last the host's name.

import type { HostId } from '../../model/ids.ts';
import { type Offer, type Requirements, unmetRequirement } from '../../model/vm/capabilities.ts';
import type { HostAffinity } from '../../model/vm/vm.ts';
import type { RunningVm } from '../api.ts';

/** A host that may be told to start VMs. */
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
  /** The living host on which the VM's guest ended; null: there is none. */
  readonly prefer: HostId | null;
  /** Hosts where the VM was tried in vain, the latest last. */
  readonly failedHosts: readonly HostId[];
  readonly affinity: HostAffinity | undefined;
  /** How many VMs that this one should be apart from each host has. */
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
export function choose(targets: readonly Target[], wishes: Preferences): HostId | null {
  const { prefer, failedHosts: inVain, affinity, antiAffinityCounts: crowd, dataHosts } = wishes;
  const isIn = (hosts: readonly string[] | undefined, { host }: Target) =>
    Number(hosts?.includes(host) ?? false);
  const crowdOf = ({ host }: Target) => crowd.get(host) ?? 0;
  const better = (a: Target, b: Target): number =>
    inVain.indexOf(a.host) - inVain.indexOf(b.host) || // -1: never in vain
    Number(emulates(a)) - Number(emulates(b)) ||
    Number(b.host === prefer) - Number(a.host === prefer) ||
    isIn(affinity?.hosts, b) - isIn(affinity?.hosts, a) ||
    crowdOf(a) - crowdOf(b) ||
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
