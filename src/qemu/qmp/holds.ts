// Whether the daemon relies on a guest's processors being stopped: for a snapshot or a capture, or for the end of a block job.

import type { LaunchRecord } from '../run-files.ts';
import { type QmpClient, type QmpObject, textOf } from './qmp.ts';

/** The processors are stopped for a job only once it has caught up. */
const finalStates: readonly string[] = ['ready', 'standby', 'waiting', 'pending'];

export async function isHeld(qmp: QmpClient, record: () => LaunchRecord | null): Promise<boolean> {
  const hasJob = record()?.layerWork?.kind === 'merge' || record()?.mirror?.isSettled === false;
  const jobs = hasJob ? ((await qmp.execute('query-jobs')) as readonly QmpObject[]) : [];
  const isEnding = jobs.some(({ status }) => finalStates.includes(textOf(status, '')));
  return isEnding || record()?.layerWork?.kind === 'hold';
}
