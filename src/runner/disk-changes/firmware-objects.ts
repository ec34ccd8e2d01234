// Changes the firmware or the TPM of a VM that is off, together with the objects that hold their state. It holds the
// VM's lock, so no guest starts in between.

import { HoldfastError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import { Control } from '../../model/operations/control.ts';
import { assertNotReverting } from '../../model/snapshots/chain.ts';
import { withObject } from '../../model/snapshots/edits.ts';
import type { FirmwareEdit } from '../api.ts';
import type { RunnerContext } from '../context.ts';
import type { DiskParts } from './parts.ts';

export async function changeFirmware(
  { storage }: RunnerContext,
  { operations, diskSets }: Pick<DiskParts, 'operations' | 'diskSets'>,
  vm: VmId,
  { objects, edit }: FirmwareEdit,
): Promise<void> {
  await operations.run(vm, 'firmware', new Control(), async (held) => {
    const view = storage.vm(vm);
    if (view === null) throw new HoldfastError('unknown-vm', `VM ${vm} was removed`);
    assertNotReverting(view.spec);
    const wanted = objects(view.spec);
    if (wanted.length === 0) return storage.changeSpec(vm, edit);
    // The settings change with the last object. Until then a new object is unused.
    for (const create of wanted) {
      const isLast = create === wanted.at(-1);
      await diskSets.change(held, {
        create,
        edit: (spec) => withObject(isLast ? edit(spec) : spec, create),
      });
    }
    await diskSets.collect(held);
  });
}
