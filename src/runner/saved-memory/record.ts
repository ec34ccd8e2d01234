// What suspends, resumes and snapshots with memory read and change in a VM's record.

import {
  isSuspendedByUser,
  savedMemoryOf,
  withoutMemoryObject,
  withoutSavedMemory,
} from '../../model/snapshots/saved-memory.ts';
import type { RunnerContext } from '../context.ts';
import type { DiskSets } from '../disk-changes/disk-set.ts';
import type { HeldVm } from '../operations/held.ts';

/** Once this has resolved, nobody resumes the saved memory. The VM's own object is garbage then; that of a snapshot stays. */
export async function consumeSavedMemory(
  { storage }: RunnerContext,
  diskSets: DiskSets,
  held: HeldVm,
): Promise<void> {
  const { vm, epoch } = held;
  if (isSuspendedByUser(storage.vm(vm)?.spec ?? {})) {
    return diskSets.change(held, { edit: withoutMemoryObject });
  }
  await storage.spareDisks.editSpec(vm, epoch, withoutSavedMemory).catch(async (error: unknown) => {
    await storage.spareDisks.abandon(vm);
    const view = storage.vm(vm);
    if (view?.lock.epoch !== epoch || savedMemoryOf(view.spec) !== null) throw error;
  });
}

/** For a restart by HA, which does not wait for saved memory that is inaccessible. */
export async function discardLostSavedMemory(
  context: RunnerContext,
  diskSets: DiskSets,
  held: HeldVm,
): Promise<void> {
  const { storage, emit } = context;
  const name = savedMemoryOf(storage.vm(held.vm)?.spec ?? {})?.name;
  const access = storage.objects(held.vm).find((object) => object.name === name)?.accessible;
  if (access?.accessible !== false) return;
  await consumeSavedMemory(context, diskSets, held);
  emit(
    'vm.checkpointDiscarded',
    `VM ${held.name} boots without its saved memory: ${access.text}`,
    held,
  );
}
