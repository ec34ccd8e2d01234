// Checks the files of a component while it is open, by their names. The component itself would not notice that they were
// deleted or damaged until it is opened again, perhaps after a year.

import type { HoldfastError } from '../../../model/errors.ts';
import { DiskError, type LocalDisk } from '../../../ports/disk.ts';
import { isDamage } from '../../block/messages.ts';
import { damaged } from '../damage.ts';
import { withFiles } from '../files.ts';
import type { ComponentHeader } from '../header.ts';
import { dataPath, headerPath } from '../layout.ts';
import type { LoggedTable } from '../table/logged-table.ts';
import { isBefore } from '../table/replay.ts';
import { examine } from './examine.ts';

/** Null: nothing is wrong, or the header has changed meanwhile. Rejects with the error of the device. */
export async function recheck(
  disk: LocalDisk,
  header: ComponentHeader,
  table: LoggedTable | null,
): Promise<HoldfastError | null> {
  const { component } = header.meta;
  const check = async (): Promise<HoldfastError | null> => {
    await header.changes.idle();
    const { sequence } = header;
    const logged = table?.durable.end;
    const damage = await withFiles(disk, component, async (files) => {
      const { log, damage: found } = await examine(disk, files, true);
      if (found !== null) return found;
      if (files.sequence < sequence) return damaged(headerPath(component), 'it has lost a write');
      const isShort = logged !== undefined && log !== null && isBefore(log.end, logged);
      return isShort ? damaged(dataPath(component), 'it has lost the end of its log') : null;
    }).catch((error: unknown) => {
      if (isDamage(error)) return error;
      if (!(error instanceof DiskError) || error.kind !== 'missing') throw error;
      return damaged(headerPath(component), 'it is missing');
    });
    await header.changes.idle();
    return header.sequence === sequence && !header.isSpent ? damage : null;
  };
  const found = await check();
  // A vouching can look like damage. It is only held up to be sure, because flushes may wait for it.
  return found === null || table === null ? found : table.vouching.run(check);
}
