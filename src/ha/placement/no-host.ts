// Says why no target has what a VM needs by itself: memory, devices, CPUs, capabilities and a host of its required affinity.

import { affinityText } from '../../model/ha/affinity.ts';
import { footprintText, hypervisorOf, type Sizing } from '../../model/ha/footprint.ts';
import type { HostId } from '../../model/ids.ts';
import {
  freeDevicesText,
  missingCount,
  requiredDevices,
  sharePool,
} from '../../model/passthrough/counts.ts';
import { counted } from '../../model/text/counted.ts';
import { namesText } from '../../model/text/names-text.ts';
import { unmetRequirement, unmetText } from '../../model/vm/capabilities.ts';
import type { Need, Target } from './placement.ts';

/** `isUnreached`: whether the host is known not to reach the VM's objects. */
export function noHostText(
  need: Need,
  targets: readonly Target[],
  isUnreached: (host: HostId) => boolean,
): string {
  const taking = targets.filter(({ isDraining }) => isDraining !== true);
  const why = 'in maintenance or shut down';
  if (taking.length === 0 && targets.length > 0) return `every host is ${why}`;
  const text = shortageText(need, taking, isUnreached);
  const draining = targets.flatMap(({ host, isDraining }) => (isDraining === true ? host : []));
  return draining.length === 0 ? text : `${text} (${why}: ${draining.join(', ')})`;
}

/** Null if one of the targets has the VM's devices free, or there is no target. It names no VM. */
export function noDeviceText(vm: Sizing, targets: readonly Target[]): string | null {
  const wanted = requiredDevices([vm]);
  if (wanted === undefined || targets.length === 0) return null;
  if (targets.some(({ freeDevices }) => missingCount(freeDevices, wanted) === 0)) return null;
  const equipped = targets.filter(({ offer }) => sharePool(wanted, offer?.poolDevices));
  const hosts = namesText(equipped.map(({ host }) => host).sort());
  const where = equipped.length === 0 ? '' : ` (too few are free on ${hosts})`;
  return `no available host has ${freeDevicesText(wanted)}${where}`;
}

/** What follows the memory that a VM needs. */
export function withDevicesText(vm: Sizing): string {
  const wanted = requiredDevices([vm]);
  return wanted === undefined ? '' : `, with ${freeDevicesText(wanted)}`;
}

function shortageText(
  vm: Need,
  targets: readonly Target[],
  isUnreached: (host: HostId) => boolean,
): string {
  const { cpus, affinity, requires } = vm;
  const only = affinity?.required === true ? affinity.hosts : null;
  const names = affinity && affinityText(affinity);
  const allowed = targets.filter(({ host }) => only?.includes(host) ?? true);
  if (only !== null && allowed.every(({ host }) => isUnreached(host))) {
    const [is, does] = only.length === 1 ? ['is', 'does'] : ['are', 'do'];
    const state =
      allowed.length === 0 ? `${is} down or unavailable` : `${does} not reach its objects`;
    return `its affinity allows only ${names}, which ${state}`;
  }
  const unmet = unmetText(requires, allowed);
  const isMet = ({ offer }: Target): boolean => unmetRequirement(requires, offer) === null;
  if (unmet !== null && !allowed.some(isMet)) return unmet;
  const memory = footprintText(vm, hypervisorOf(targets), 'of free');
  const noDevice = noDeviceText(vm, allowed.filter(isMet));
  if (noDevice !== null) {
    if (only !== null) return `its affinity allows only ${names}, and there ${noDevice}`;
    return unmet === null ? noDevice : `${unmet}, and otherwise ${noDevice}`;
  }
  const need = `${memory} and ${counted(cpus, 'CPU')}${withDevicesText(vm)}`;
  if (unmet !== null) return `${unmet}, and no other host that reaches its objects has ${need}`;
  if (only === null) return `no host that reaches its objects has ${need}`;
  return `its affinity allows only ${names}, and none that reaches its objects has ${need}`;
}
