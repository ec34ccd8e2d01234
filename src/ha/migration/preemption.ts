// Failovers win over migrations: a running migration is cancelled if its target holds memory for it that a VM lacks for
// its restart. Each waiting VM is considered once, when it begins to wait. If it does not use the memory then,
// something else is in its way, and later migrations are left alone.

import { vmSubject } from '../../model/facts/subject.ts';
import { footprintOf, freed, less } from '../../model/ha/footprint.ts';
import { restartFacts } from '../../model/ha/protection.ts';
import type { VmId } from '../../model/ids.ts';
import type { Waiting } from '../api.ts';
import { fits, placeable } from '../placement/placement.ts';
import type { MigrationContext } from './context.ts';
import type { MigrationOrder } from './order.ts';
import type { MigrationQueue } from './queue.ts';

/** `waiting`: the VMs that wait for capacity. */
export type Preempt = (
  waiting: readonly Pick<Waiting, 'vm' | 'name'>[],
  running: readonly MigrationOrder[],
) => void;

export function preemption(context: MigrationContext, queue: MigrationQueue): Preempt {
  let considered = new Set<VmId>();

  /** The fewest migrations to one host without which the VM fits there. */
  function inTheWayOf(vm: VmId, orders: readonly MigrationOrder[]): MigrationOrder[] {
    const { storage, membership, targets } = context;
    const view = storage.vm(vm);
    if (view === null) return [];
    const need = placeable(restartFacts(view.spec, view.needs), membership);
    const rules = queue.planner().rules(vm);
    for (const target of targets()) {
      if (fits(need, target) || rules.startRefusal(vm, target.host) !== null) continue;
      const incoming = orders.filter(({ migration }) => migration.to === target.host);
      incoming.sort((a, b) => b.memoryBytes - a.memoryBytes);
      for (let count = 1; count <= incoming.length; count += 1) {
        const victims = incoming.slice(0, count);
        if (fits(need, less(target, freed(footprintOf(victims, target.offer))))) return victims;
      }
    }
    return [];
  }

  return (waiting, running) => {
    const before = considered;
    considered = new Set(waiting.map(({ vm }) => vm));
    let orders = running.filter(({ migration }) => migration.phase !== 'switching');
    for (const { vm, name } of waiting) {
      if (orders.length === 0) return;
      if (before.has(vm)) continue;
      const victims = inTheWayOf(vm, orders);
      for (const order of victims) queue.preempt(order, vmSubject({ vm, name }));
      orders = orders.filter((order) => !victims.includes(order));
    }
  };
}
