// The firewall groups that `apply` writes before its VMs. The checks of a VM find a group that does not exist yet among
// the VM's own copies of groups.

import { asHoldfastError } from '../../model/errors.ts';
import { mayUse, type StoredGroup } from '../../model/network/firewall-group.ts';
import type { VmSpec } from '../../model/vm/vm.ts';
import type { FirewallGroupRequest } from '../../schema/network/firewall.ts';
import type { HostContext } from '../context/host.ts';
import { assertCreatable } from '../network/firewall/editor.ts';
import { checkedRules } from '../network/firewall/rules.ts';
import { refused } from '../refused.ts';

/** By a provisional id. */
export type NewGroups = ReadonlyMap<string, StoredGroup>;

/** Throws unless each group can be created or changed. */
export function planGroups(
  context: HostContext,
  wanted: readonly FirewallGroupRequest[],
): NewGroups {
  const present = [...context.settings.all('firewallGroup').values()];
  const added = new Map<string, StoredGroup>();
  for (const [at, request] of wanted.entries()) {
    try {
      const group = { ...request, rules: checkedRules('rules', request.rules ?? []) };
      const namesake = present.find(({ name }) => name === group.name);
      if (namesake === undefined) {
        assertCreatable(context, group, [...present, ...added.values()]);
        added.set(context.random.id(), group);
      } else if (group.project !== undefined && group.project !== namesake.project) {
        throw refused(
          'name',
          `a group outside project ${group.project} has it`,
          'A group cannot move to another project. Choose another name.',
        );
      }
    } catch (error) {
      const { message, hint } = asHoldfastError(error);
      throw refused(`firewallGroups[${at}]`, message, hint);
    }
  }
  return added;
}

export function withNewGroups<Vm extends { readonly firewallGroups?: VmSpec['firewallGroups'] }>(
  vm: Vm,
  project: string | undefined,
  groups: NewGroups,
): Vm {
  const own = Object.values(vm.firewallGroups ?? {}).map(({ name }) => name);
  const copies = [...groups]
    .filter(([, group]) => mayUse(group, project) && !own.includes(group.name))
    .map(([id, { name, rules }]) => [id, { name, rules, version: [0, ''] }]);
  if (copies.length === 0) return vm;
  return { ...vm, firewallGroups: { ...vm.firewallGroups, ...Object.fromEntries(copies) } };
}
