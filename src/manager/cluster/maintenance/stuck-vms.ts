// Says beforehand which VMs would find no target if their hosts were emptied, by the planner that the evacuation uses.

import type { HostId } from '../../../model/ids.ts';
import type { StuckVm } from '../../../schema/cluster/maintenance.ts';
import type { HostContext } from '../../context/host.ts';
import { byName } from '../../name-order.ts';
import type { Origins } from './origins.ts';

/** VMs that PCI or USB devices tie to their host are left to restart-forecast.ts. */
export async function stuckVms(
  { ha }: HostContext,
  origins: Origins,
  hosts: readonly HostId[],
  leavesSite?: true,
): Promise<StuckVm[]> {
  const vms = ha
    .hosts()
    .flatMap(({ host, running }) => (hosts.includes(host) ? running : []))
    .filter(({ state, migratingTo }) => ['running', 'paused'].includes(state) && !migratingTo)
    .flatMap(({ vm }) => (origins.isTied(vm) ? [] : vm));
  return (await ha.migrations.stuck(vms, leavesSite)).sort(byName);
}
