// The parts of the storage benchmark at real sizes, in the order in which they run. fio is the client of every system.

import { printRatios } from './ratios.ts';
import { benchReopen } from './reopen.ts';
import { benchBusyResync, benchRebuild, benchResync } from './repairs.ts';
import { benchSteady } from './steady.ts';
import { removeStores } from './stores.ts';
import { benchDegraded, benchFull, benchThin } from './writes.ts';

export const realSizeParts = {
  full: benchFull,
  resync: benchResync,
  busy: benchBusyResync,
  rebuild: benchRebuild,
  degraded: benchDegraded,
  thin: benchThin,
  reopen: benchReopen,
  steady: benchSteady,
};

export async function endRealSizes(): Promise<void> {
  await removeStores();
  printRatios();
}
