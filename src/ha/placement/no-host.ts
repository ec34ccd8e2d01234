// Says why no target has what a VM needs by itself: memory, CPUs, capabilities and a host of its required affinity.

import { footprintText, hypervisorOf } from '../../model/ha/footprint.ts';
import type { HostId } from '../../model/ids.ts';
import { counted } from '../../model/text/counted.ts';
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

function shortageText(
  vm: Need,
  targets: readonly Target[],
  isUnreached: (host: HostId) => boolean,
): string {
  const { cpus, affinity, requires } = vm;
  const only = affinity?.required === true ? affinity.hosts : null;
  const allowed = targets.filter(({ host }) => only?.includes(host) ?? true);
  if (only !== null && allowed.every(({ host }) => isUnreached(host))) {
    const [is, does] = only.length === 1 ? ['is', 'does'] : ['are', 'do'];
    const state =
      allowed.length === 0 ? `${is} down or unavailable` : `${does} not reach its objects`;
    return `its affinity allows only ${only.join(', ')}, which ${state}`;
  }
  const unmet = unmetText(requires, allowed);
  const isMet = ({ offer }: Target): boolean => unmetRequirement(requires, offer) === null;
  if (unmet !== null && !allowed.some(isMet)) return unmet;
  const memory = footprintText(vm, hypervisorOf(targets), 'of free');
  const need = `${memory} and ${counted(cpus, 'CPU')}`;
  if (unmet !== null) return `${unmet}, and no other host that reaches its objects has ${need}`;
  if (only === null) return `no host that reaches its objects has ${need}`;
  return `its affinity allows only ${only.join(', ')}, and none that reaches its objects has ${need}`;
}
