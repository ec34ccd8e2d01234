// Blocks the I/O of a VM's disks while its lease is not valid. Blocked requests resume when the lease is extended or
// regained, and are dropped when the lock is lost.

import type { VmId } from '../../model/ids.ts';
import { append } from '../../model/primitives/multimap.ts';
import type { LeaseHolder } from '../lock/holder.ts';
import type { Gate } from '../mirror/mirror.ts';

/** Returns a function that creates the gate of a VM. */
export function createLeaseGates(holder: LeaseHolder): (vm: VmId) => Gate {
  const blocked = new Map<VmId, (() => void)[]>();

  function resume(vm: VmId): void {
    if (blocked.size === 0) return; // the usual case, and this runs on every lease extension
    const requests = blocked.get(vm);
    blocked.delete(vm);
    for (const proceed of requests ?? []) proceed();
  }

  holder.onLease({
    extended: resume,
    regained: resume,
    lost: (vm) => blocked.delete(vm),
  });

  return (vm) => {
    const gate: Gate = {
      isOpen: () => holder.deadline(vm) !== null,
      pass(proceed) {
        if (gate.isOpen()) return proceed();
        append(blocked, vm, () => gate.pass(proceed));
      },
    };
    return gate;
  };
}
