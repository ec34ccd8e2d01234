// The memory of hosts, from the guests that truly exist and the committed definitions, without the product's planner.

import { protectionOf } from '../../model/ha/protection.ts';
import type { VmId } from '../../model/ids.ts';
import type { NamespaceRecord } from '../../model/record.ts';
import { specOf } from '../../model/vm/vm.ts';
import type { Machine } from '../world/machine.ts';
import type { Ledger } from './ledger.ts';
import { isGivenUp } from './restart-limits.ts';

/** Negative if the host is overcommitted. */
export function freeBytesOf({ memoryBytes, guests }: Machine): number {
  const living = [...guests.values()].filter(({ state }) => state !== 'exited');
  return living.reduce((free, guest) => free - guest.memoryBytes, memoryBytes);
}

/** What a host must have free to start the VM. A group of which no member runs is restarted as a whole. */
export function neededBytesOf(vm: VmId, ledger: Ledger, machines: readonly Machine[]): number {
  const { together } = specOf(ledger.namespace(vm) ?? { files: {} });
  const group = ledger
    .namespaces()
    .filter((it) => it.vm === vm || (together !== undefined && specOf(it).together === together));
  const isPlaced = group.some((it) =>
    machines.some(({ guests }) => guests.get(it.vm)?.state === 'running'),
  );
  const isWanted = (it: NamespaceRecord) => protectionOf(it)?.protected === true && !isGivenUp(it);
  return group
    .filter((it) => it.vm === vm || (!isPlaced && isWanted(it)))
    .reduce((sum, it) => sum + (specOf(it).memoryBytes ?? 0), 0);
}
