// Connects the cards of a VM with the cluster's settings: its project's filter, and the firewall groups.

import type { VmSpec } from '../../model/vm/vm.ts';
import type { HostContext } from '../context/host.ts';
import { groupIds } from '../firewall/group-copies.ts';
import type { CardSetting } from './security.ts';

export function cardSetting(
  { settings }: Pick<HostContext, 'settings'>,
  vm: Pick<VmSpec, 'project' | 'firewallGroups'>,
  ip: CardSetting['ip'],
): CardSetting {
  return {
    required: settings.get('project', vm.project ?? '')?.filter,
    ip,
    groupIds: (names) => groupIds('firewall', names, vm, settings),
  };
}
