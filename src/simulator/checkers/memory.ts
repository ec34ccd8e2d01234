// The memory and the free devices of hosts, from the guests that truly exist and the committed definitions, without the
// product's planner.

import { protectionOf } from '../../model/ha/protection.ts';
import type { VmId } from '../../model/ids.ts';
import { requestsOf } from '../../model/passthrough/requests.ts';
import type { NamespaceRecord } from '../../model/record.ts';
import { specOf, type VmSpec } from '../../model/vm/vm.ts';
import type { Machine } from '../world/machine.ts';
import type { Ledger } from './ledger.ts';
import { isGivenUp } from './restart-limits.ts';

/** Negative if the host is overcommitted. */
export function freeBytesOf({ memoryBytes, guests }: Machine): number {
  const living = [...guests.values()].filter(({ state }) => state !== 'exited');
  return living.reduce((free, guest) => free - guest.memoryBytes, memoryBytes);
}

export function hasRoomFor(machine: Machine, specs: readonly Partial<VmSpec>[]): boolean {
  const pools = specs
    .flatMap(requestsOf)
    .flatMap(({ pool, isOptional }) => (isOptional ? [] : pool));
  const isFree = (pool: string) =>
    machine.passthrough.free(pool).length >= pools.filter((it) => it === pool).length;
  const bytes = specs.reduce((sum, { memoryBytes = 0 }) => sum + memoryBytes, 0);
  return freeBytesOf(machine) >= bytes && pools.every(isFree);
}

/** What a host must have room for to start the VM. A group of which no member runs is restarted as a whole. */
export function startedWith(
  vm: VmId,
  ledger: Ledger,
  machines: readonly Machine[],
): Partial<VmSpec>[] {
  const { together } = specOf(ledger.namespace(vm) ?? { files: {} });
  const group = ledger
    .namespaces()
    .filter((it) => it.vm === vm || (together !== undefined && specOf(it).together === together));
  const isPlaced = group.some((it) =>
    machines.some(({ guests }) => guests.get(it.vm)?.state === 'running'),
  );
  const isWanted = (it: NamespaceRecord) => protectionOf(it)?.protected === true && !isGivenUp(it);
  return group.filter((it) => it.vm === vm || (!isPlaced && isWanted(it))).map((it) => specOf(it));
}
