// Changes the firmware or the TPM of a VM that is off, together with the objects that hold their state. It holds the
// VM's lock, so no guest starts in between.

import { HoldfastError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import { assertNotReverting } from '../../model/snapshots/chain.ts';
import { withObject } from '../../model/snapshots/edits.ts';
import type { FirmwareEdit } from '../api.ts';
import type { RunnerContext } from '../context.ts';
import type { DiskSets } from './disk-set.ts';

export async function changeFirmware(
  { storage, log }: RunnerContext,
  diskSets: DiskSets,
  vm: VmId,
  { objects, edit }: FirmwareEdit,
): Promise<void> {
  const epoch = await storage.lock(vm, { use: 'serve' });
  try {
    const view = storage.vm(vm);
    if (view === null) throw new HoldfastError('unknown-vm', `VM ${vm} was removed`);
    assertNotReverting(view.spec);
    const isOver = (): boolean => storage.vm(vm)?.lock.epoch !== epoch;
    const held = { vm, name: view.name, epoch, isOver };
    const preferred = storage.objects(vm).find(({ kind }) => kind === 'namespace')?.voters ?? [];
    const wanted = objects(view.spec);
    if (wanted.length === 0) return await storage.changeSpec(vm, edit);
    // The settings change with the last object. Until then a new object is unused.
    for (const create of wanted) {
      const isLast = create === wanted.at(-1);
      await diskSets.change(held, {
        ...{ create, placement: { preferred } },
        edit: (spec) => withObject(isLast ? edit(spec) : spec, create),
      });
    }
    await diskSets.collect(held);
  } finally {
    await storage.unlock(vm, epoch).catch((error: unknown) => {
      log.warn(`the lock of a VM will be released later: ${String(error)}`, { vm });
    });
  }
}
