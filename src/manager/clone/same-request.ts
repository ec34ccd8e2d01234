// What every VM that is made from the definition of another takes over: a clone, a restored or standby VM, and a
// recovered one. The callers add disks, cards and cloud-init, in which these differ.

import { cpuChoiceOf } from '../../model/cpu/cpu.ts';
import { copiedSettings } from '../../model/vm/settings/values.ts';
import { type VmSpec } from '../../model/vm/vm.ts';
import { importedCopies } from '../firewall/copies.ts';
import type { VmRequest } from '../requests.ts';

export function sameRequest(
  spec: VmSpec,
  identity: 'keep' | 'new',
): Omit<VmRequest, 'name' | 'disks'> {
  const { hardware } = spec;
  // The boot order may name devices that the new VM does not get.
  const { bootOrder: _, ...settings } = copiedSettings(spec, identity);
  const firewallGroups = importedCopies(spec);
  return {
    ...settings,
    ...(Object.keys(firewallGroups).length > 0 && { firewallGroups }),
    ...(hardware && { machineType: hardware.machineType, ...cpuChoiceOf(hardware) }),
  };
}
