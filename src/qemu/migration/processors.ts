// Lets the processors of a guest run that a migration has stopped, from any state in which it may have left QEMU.

import { ifRefused, type QmpClient, type QmpObject, textOf } from '../qmp/qmp.ts';

const ended: readonly string[] = ['none', 'completed', 'failed', 'cancelled'];

/** One attempt; resolves with false if QEMU is still ending the migration. A guest that has stopped for another reason,
 * such as a panic, stays stopped. The stream must be closed. `isFinishing`: QEMU was told to send the rest. */
export async function tryToRun(qmp: QmpClient, isFinishing: boolean): Promise<boolean> {
  // Sent together, because the guest waits.
  const queries = ['query-migrate', 'query-status'].map((query) => qmp.execute(query));
  const [migration, { status }] = (await Promise.all(queries)) as [QmpObject, QmpObject];
  const state = textOf(migration['status'], 'none');
  // A cancellation during the last phase can restart the guest on inactive disks, which aborts QEMU. That phase ends by
  // itself.
  const isCancellable = !isFinishing && !['device', 'cancelling', ...ended].includes(state);
  if (isCancellable) await qmp.execute('migrate_cancel');
  // A migration that is cancelled or fails just as it pauses before the switchover would wait there for ever.
  else if (status === 'finish-migrate')
    await qmp.execute('migrate-continue', { state }).catch(ifRefused);
  if (!ended.includes(state) || status === 'finish-migrate') return false;
  if (status === 'postmigrate' || status === 'paused' || status === 'prelaunch')
    await qmp.execute('cont');
  return true;
}
