// Lets a guest that has panicked write its crash dump. QEMU stops the guest at the report, so that no daemon misses it, but
// a kernel reports first and writes afterwards. A guest that announces its dump is never stopped, and does not come here.

import { isError } from '../../model/errors.ts';
import { type Clock, pause } from '../../ports/clock.ts';
import { blockActivity } from '../qmp/block-activity.ts';
import type { QmpClient } from '../qmp/qmp.ts';

const pollMs = 1000;
/** Polls are counted instead of time, so that a stalled host does not take its guest for idle. */
const quietPolls = 5;
const maxDumpMs = 30 * 60_000;

/** Continues the guest, and resolves when its disks are idle or its time is up. Rejects if QEMU has gone. */
export async function runUntilDumped(qmp: QmpClient, clock: Clock): Promise<void> {
  await qmp.execute('cont');
  const untilMs = clock.now() + maxDumpMs;
  let requests: number | undefined;
  for (let quiet = 0; quiet < quietPolls && clock.now() < untilMs; ) {
    await pause(clock, pollMs);
    const activity = await blockActivity(qmp).catch((error: unknown) => {
      if (isError(error, 'timeout')) return null;
      throw error;
    });
    quiet = activity !== null && activity.requests === requests ? quiet + 1 : 0;
    requests = activity?.requests;
  }
}
