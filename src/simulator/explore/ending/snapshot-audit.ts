// Checks the snapshots that are left at the end of a run. Only a revert shows what a snapshot holds: the guest then boots,
// and compares every block with what the oracle noted at the snapshot's instant.

import { specOf } from '../../../model/vm/vm.ts';
import type { Ledger } from '../../checkers/ledger.ts';
import { applyUnannounced } from '../../run/steps.ts';
import type { World } from '../../world/world.ts';

export class SnapshotAudit {
  readonly #asked = new Set<string>();

  /** Reverts each running VM to its newest snapshot that is not checked yet. False: there is none. */
  revertNext(world: World, ledger: Ledger): boolean {
    const before = this.#asked.size;
    for (const record of ledger.namespaces()) {
      const keyOf = (id: number) => `${record.vm}/${id}`;
      const next = specOf(record).snapshots?.findLast(
        ({ id, state }) => state === 'ready' && !this.#asked.has(keyOf(id)),
      );
      const host = world.machines.find(({ guests }) => guests.get(record.vm)?.state === 'running');
      if (next === undefined || host === undefined) continue;
      this.#asked.add(keyOf(next.id));
      world.tell(`a user reverts ${record.name} to snapshot ${next.name}, to check it`);
      // Without `purge`, the recycle bin could refuse it.
      const step = {
        kind: 'revertSnapshot',
        snapshot: next.name,
        purge: true,
        via: host.name,
      } as const;
      world.notify('stepApplied', { ...step, vm: record.name });
      void applyUnannounced(world, { ...step, vm: record.vm });
    }
    return this.#asked.size > before;
  }
}
