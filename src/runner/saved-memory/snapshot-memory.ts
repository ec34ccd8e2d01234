// The guest's memory as a part of a snapshot. It is copied while the guest runs, and completed at the snapshot's instant.
// Each revert makes it the VM's saved memory again.

import { HoldfastError } from '../../model/errors.ts';
import { advise, option } from '../../model/facts/action.ts';
import { withHardwareOf } from '../../model/snapshots/chain.ts';
import { memoryName, memoryObject, newSavedMemory } from '../../model/snapshots/saved-memory.ts';
import { partName } from '../../model/vm/snapshot.ts';
import { hardDisks } from '../../model/vm/vm.ts';
import { namespaceOf, type RunnerContext } from '../context.ts';
import type { SnapshotParticipant, SnapshotVm } from '../snapshots/participant.ts';
import { assertMaySaveMemory, MemorySave } from './memory-save.ts';

export function memoryParticipant(context: RunnerContext): SnapshotParticipant {
  const saves = new WeakMap<SnapshotVm, MemorySave>();
  return {
    async prepare(held, snapshot) {
      if (snapshot.hasMemory !== true) return;
      const { objects, running, report } = held;
      if (running === null) {
        const hint = advise`Leave out ${option('memory', '`--memory`')}.`;
        throw new HoldfastError('not-running', 'it is not running, so it has no memory', { hint });
      }
      const name = partName(memoryName, snapshot.id);
      const active = withHardwareOf(objects.spec, snapshot);
      assertMaySaveMemory(active, 'snapshot');
      const object = memoryObject(name, active, namespaceOf(context, held.vm).policy);
      await objects.add(
        { ...object, snapshot: snapshot.id },
        hardDisks(active.disks)[0]?.name ?? '',
      );
      const save = new MemorySave(context, {
        ...running,
        report,
        obstacle: () => objects.obstacle,
      });
      saves.set(held, save);
      await save.copy(await objects.open(name));
    },
    capture: async (held) => saves.get(held)?.finish(),
    release: async (held) => saves.get(held)?.release(),
    async revert({ objects }, snapshot) {
      await objects.drop(objects.spec.disks.filter(({ name }) => name === memoryName));
      const name = partName(memoryName, snapshot.id);
      // Without its memory the guest boots from the snapshot's disks.
      if (snapshot.hasMemory !== true || objects.lossOf([name]) !== null) return;
      // The memory of a share has its former clients.
      if (objects.spec.share === true) return;
      await objects.edit((spec) => {
        const checkpoint = newSavedMemory(withHardwareOf(spec, snapshot), snapshot.createdAtMs);
        const disks = spec.disks.map((it) => (it.name === name ? { ...it, checkpoint } : it));
        return { ...spec, disks };
      });
    },
  };
}
