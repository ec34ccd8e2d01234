// The setting `removalLock`, with which nobody deletes or replaces a VM's disks by mistake. Each check also runs in the
// edit of the VM's record, so a lock that is set while a task waits or copies still holds.

import { HoldfastError } from '../../errors.ts';
import { action, advise } from '../../facts/action.ts';

interface Lockable {
  readonly name: string;
  readonly removalLock?: boolean;
}

/** The lock of a standby VM or a half-imported one has no effect yet. */
export const isLocked = (vm: {
  readonly spec: { readonly removalLock?: boolean; readonly standby?: unknown };
  readonly importing?: unknown;
}): boolean =>
  vm.spec.removalLock === true && vm.spec.standby === undefined && vm.importing === undefined;

function assertUnlocked({ name, removalLock }: Lockable, consequence: string): void {
  if (removalLock !== true) return;
  const text = `VM ${name} is locked against removal${consequence}`;
  const unlock = action('PATCH /v1/vms/:vm', { vm: name, body: { removalLock: false } });
  throw new HoldfastError('conflict', text, { hint: advise`Unlock it first: ${unlock}.` });
}

export function assertRemovable(vm: Lockable, disk?: string): void {
  assertUnlocked(vm, disk ? `, and so is its ${disk}` : '');
}

/** `by` names what would replace the content of the disks, such as "a restore". */
export function assertReplaceable(vm: Lockable, by: string): void {
  assertUnlocked(vm, `, and ${by} would replace its data`);
}

export function assertWritable(vm: Lockable): void {
  assertUnlocked(vm, ', so its disks are served only read-only');
}

/** The built-in guest writes its count over the first disk. */
export function assertMayBoot(vm: Lockable & { readonly boot: string }, boot: string): void {
  if (boot === 'counter' && vm.boot !== boot) assertReplaceable(vm, 'the built-in guest `counter`');
}
