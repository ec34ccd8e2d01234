// Tells from a VM's committed record whether HA was right to give it up.

import { haService, protectionOf } from '../../model/ha/protection.ts';
import { attemptsKey, isInForce, readAttempts } from '../../model/ha/restart.ts';
import type { NamespaceRecord } from '../../model/record.ts';
import { specOf } from '../../model/vm/vm.ts';

/** True if the VM is in the error state and has used up its limit. The error state alone excuses no VM from running. */
export function isGivenUp(record: NamespaceRecord): boolean {
  const { error, spent = 0 } = readAttempts(record.metadata[haService]?.[attemptsKey]);
  const { maxRestarts = Number.POSITIVE_INFINITY } = specOf(record);
  const protection = protectionOf(record);
  return protection !== null && isInForce(error, protection) && spent >= maxRestarts;
}
