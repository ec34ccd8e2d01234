// VM placement: chooses the host on which a VM starts, from what the hosts report about themselves. The hard
// constraints are free memory and devices, a required host affinity, and the VM's bridges, machine type and CPU model. CPUs are
// shared, so a VM must only not have more than the host.
//
// Among the possible hosts, those where the VM has not failed come first, then the one where it failed longest ago, so
// that each gets a turn. Ties are broken by: no quarantine, the fewest of the VM's networks cut off, a working
// storage link, hardware acceleration, the most of its optional devices, the host on which the guest exited,
// the VM's host affinity by rank, the fewest VMs of its anti-affinity groups, its data on the host or else at the host's site, the lowest load of memory
// and CPUs after the start, and last the host's name. `plan.ts` applies this order to many VMs together, and
// `rule-check.ts` has the hard rules between VMs.

import { withSiteHosts } from '../../model/ha/affinity.ts';
import {
  type Footprint,
  footprintOf,
  hasRoom,
  hypervisorOf,
  type Room,
  roomOf,
  type Sizing,
  take,
} from '../../model/ha/footprint.ts';
import type { HostSites } from '../../model/host-sites.ts';
import type { HostId } from '../../model/ids.ts';
import { cutOff, type GuestNetwork } from '../../model/network/guest-networks.ts';
import { added, grantedOf, optionalDevices } from '../../model/passthrough/counts.ts';
import { type Offer, type Requirements, unmetRequirement } from '../../model/vm/capabilities.ts';
import type { VmSize } from '../../model/vm/machine-settings.ts';
import { affinityScore, type HostAffinity } from '../../model/vm/vm.ts';
import type { RunningVm } from '../../runner/api.ts';

/** A host that can be ordered to start VMs. */
export interface Target extends Readonly<Room> {
  readonly host: HostId;
  readonly cpus: number;
  readonly memoryBytes: number;
  /** The sum of its VMs' CPUs, which may exceed `cpus`. */
  readonly usedCpus: number;
  /** What its guests have and were measured not to use. It lowers the load, and frees no memory for a start. */
  readonly unused?: VmSize | undefined;
  /** The VMs that it lists, including those that are migrating to it. */
  readonly running: readonly Pick<RunningVm, 'vm'>[];
  /** How many hosts it reaches on the storage network. */
  readonly reachableHosts: number;
  /** The targets at its site, itself included. Absent: it has no site. */
  readonly siteHosts?: readonly HostId[];
  readonly offer?: Offer | undefined;
  /** Its storage link is faulty. */
  readonly isQuarantined?: boolean;
  /** All its storage traffic takes the HA network. */
  readonly hasLostLink?: boolean;
  /** It is in maintenance or is shutting down, and takes no VMs. */
  readonly isDraining?: boolean;
}

export interface Need extends Sizing {
  readonly affinity?: HostAffinity;
  readonly requires?: Requirements | undefined;
}

/** The size is what the VM, or its group, adds to a host, with the hypervisor's overhead. */
export interface Preferences extends VmSize {
  /** The live host on which the VM's guest exited; null if there is none. */
  readonly prefer: HostId | null;
  /** Hosts where the VM failed to start or to keep running, the latest last. */
  readonly failedHosts: readonly HostId[];
  readonly affinity: HostAffinity | undefined;
  /** How many VMs of this VM's anti-affinity groups each host has. */
  readonly antiAffinityCounts: ReadonlyMap<HostId, number>;
  readonly dataHosts: readonly HostId[];
  readonly networks?: readonly GuestNetwork[];
  /** How many of its optional devices it would not get there. Absent: it wants none. */
  readonly lackedDevices?: ((target: Target) => number) | undefined;
}

export function targetOf(
  host: HostId,
  capacity: { readonly cpus: number; readonly memoryBytes: number },
  running: readonly (Pick<RunningVm, 'vm'> & Sizing)[],
  offer: Offer | undefined,
  reachableHosts: number,
): Target {
  return {
    host,
    offer,
    cpus: capacity.cpus,
    memoryBytes: capacity.memoryBytes,
    ...roomOf({ memoryBytes: capacity.memoryBytes, offer }, running),
    usedCpus: running.reduce((sum, vm) => sum + vm.cpus, 0),
    running,
    reachableHosts,
  };
}

/** What these VMs take of one of the targets together. */
export function jointSize(vms: readonly Sizing[], targets: readonly Target[]): VmSize {
  return {
    cpus: vms.reduce((sum, { cpus }) => sum + cpus, 0),
    memoryBytes: footprintOf(vms, hypervisorOf(targets)).bytes,
  };
}

/** Whether the target has the free memory and devices for all these VMs. */
export function holds(target: Target, vms: readonly Sizing[]): boolean {
  return hasRoom(target, footprintOf(vms, target.offer));
}

export function fits(need: Need, target: Target): boolean {
  return holds(target, [need]) && isSuited(need, target);
}

export type Taken = readonly [host: HostId | null, footprint: Footprint];

/** The targets as they are once these footprints are taken of them. */
export function lessMemory(targets: readonly Target[], taken: readonly Taken[]): Target[] {
  const left = new Map<HostId | null, Target>(targets.map((it) => [it.host, { ...it }]));
  for (const [host, footprint] of taken) {
    const target = left.get(host);
    if (target !== undefined) take(target, footprint);
  }
  return [...left.values()];
}

/** The target once these VMs, which are about to start there, have taken their optional devices. */
export function lessWishes(target: Target, vms: readonly Sizing[]): Target {
  const wishes = optionalDevices(vms);
  if (wishes === undefined) return target;
  const { freeDevices } = target;
  return { ...target, freeDevices: added(freeDevices, grantedOf(freeDevices, wishes), -1) };
}

/** True if the target meets all hard constraints other than free memory and devices. */
export function isSuited(need: Need, target: Target): boolean {
  if (target.isDraining === true) return false;
  const { affinity } = need;
  if (affinity?.required === true && !affinity.hosts.includes(target.host)) return false;
  if (unmetRequirement(need.requires, target.offer) !== null) return false;
  return need.cpus <= target.cpus;
}

/** Returns a function that finds the suited targets for a need. After a large failure there are thousands of VMs, and
 * few different needs. */
export function suitedTargets<Some extends Target>(
  targets: readonly Some[],
): (need: Need) => readonly Some[] {
  const known = new Map<string, readonly Some[]>();
  return (need) => {
    const { cpus, affinity, requires } = need;
    const key = JSON.stringify([cpus, affinity?.required === true && affinity.hosts, requires]);
    return known.getOrInsertComputed(key, () => targets.filter((it) => isSuited(need, it)));
  };
}

/** Returns the need with the rules that bind its placement now: the sites of its affinity stand for their present hosts.
 * A required affinity could never be met again once none of its hosts is a member any more. Then it is only a preference. */
export function placeable<Some extends Pick<Need, 'affinity'>>(
  need: Some,
  cluster: Pick<HostSites, 'has' | 'hostsIn'>,
): Some {
  if (need.affinity === undefined) return need;
  const affinity = withSiteHosts(need.affinity, cluster);
  if (affinity.required === true && !affinity.hosts.some((host) => cluster.has(host)))
    return { ...need, affinity: { ...affinity, required: false } };
  return affinity === need.affinity ? need : { ...need, affinity };
}

/** The best target for a VM that fits each of them; null if there is none. */
export function choose(targets: readonly Target[], preferences: Preferences): HostId | null {
  let best: Target | undefined;
  for (const target of targets) {
    if (best === undefined || compareHosts(target, best, preferences) < 0) best = target;
  }
  return best?.host ?? null;
}

/** Negative if `a` is the better host for the VM. */
export function compareHosts(a: Target, b: Target, preferences: Preferences): number {
  return (
    compareByRules(a, b, preferences) ||
    dataDistance(preferences.dataHosts, a) - dataDistance(preferences.dataHosts, b) ||
    loadWith(preferences, a) - loadWith(preferences, b) ||
    (a.host < b.host ? -1 : 1)
  );
}

/** The part of `compareHosts` for which a VM waits if the better host is busy with other starts. */
export function compareByRules(
  a: Target,
  b: Target,
  preferences: Omit<Preferences, keyof VmSize>,
): number {
  const { prefer, failedHosts, affinity, antiAffinityCounts, networks, lackedDevices } =
    preferences;
  return (
    failedHosts.indexOf(a.host) - failedHosts.indexOf(b.host) || // -1: never failed there
    Number(a.isQuarantined === true) - Number(b.isQuarantined === true) ||
    cutOff(a.offer, networks).length - cutOff(b.offer, networks).length ||
    Number(a.hasLostLink === true) - Number(b.hasLostLink === true) ||
    Number(emulates(a)) - Number(emulates(b)) ||
    (lackedDevices === undefined ? 0 : lackedDevices(a) - lackedDevices(b)) ||
    Number(b.host === prefer) - Number(a.host === prefer) ||
    affinityScore(affinity, b.host) - affinityScore(affinity, a.host) ||
    (antiAffinityCounts.get(a.host) ?? 0) - (antiAffinityCounts.get(b.host) ?? 0)
  );
}

/** Whether the two have the same faults of their networks. */
export function hasSameFaults(a: Target, b: Target | undefined): boolean {
  const text = (it?: Target) => JSON.stringify([it?.hasLostLink, it?.offer?.networkFaults]);
  return text(a) === text(b);
}

/** How far a VM's reads travel from this host. 0: it has the data. 1: its site has. 2: neither. The data of a host that is
 * down does not count for its site. */
export function dataDistance(
  dataHosts: readonly HostId[],
  { host, siteHosts }: Pick<Target, 'host' | 'siteHosts'>,
): number {
  if (dataHosts.includes(host)) return 0;
  return siteHosts?.some((it) => dataHosts.includes(it)) === true ? 1 : 2;
}

function emulates({ offer }: Target): boolean {
  return offer?.accelerator === 'tcg';
}

/** The used share of the host's memory plus that of its CPUs, once it runs the VM. A guest that has not been measured
 * counts with its full size. */
function loadWith(vm: VmSize, target: Target): number {
  const { memoryBytes, freeMemoryBytes, cpus, usedCpus, unused } = target;
  if (memoryBytes === 0 || cpus === 0) return Number.MAX_VALUE;
  const spareBytes = freeMemoryBytes + (unused?.memoryBytes ?? 0) - vm.memoryBytes;
  const busyCpus = usedCpus - (unused?.cpus ?? 0) + vm.cpus;
  return 1 - spareBytes / memoryBytes + busyCpus / cpus;
}
