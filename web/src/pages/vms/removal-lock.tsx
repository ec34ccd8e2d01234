// The removal lock of a VM. It is a padlock and no coloured badge, so that nobody takes it for the protection by HA.

import { Lock } from 'lucide-preact';
import { isLocked } from '../../../../src/model/vm/settings/removal-lock.ts';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';

type Lockable = Pick<VmReply, 'name' | 'spec'>;

const label = 'Locked against removal';
const meaning = `${label}: nobody can remove the VM, or remove or replace its disks. This is not about failover.`;

/** For the buttons of what the lock refuses. */
export const lockReason = (vm: Lockable): string | null =>
  isLocked(vm) ? `${vm.name} is locked against removal. Turn the lock off under Edit.` : null;

/** `isBrief`: only the padlock, for a row of a table. */
export function RemovalLock({ vm, isBrief = false }: { vm: Lockable; isBrief?: boolean }) {
  if (!isLocked(vm)) return null;
  return (
    <span class="removal-lock" title={meaning} role="img" aria-label={label}>
      <Lock size={14} aria-hidden="true" />
      {!isBrief && label}
    </span>
  );
}
