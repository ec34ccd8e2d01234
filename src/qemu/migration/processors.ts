// Lets the processors of a guest run that a migration has stopped, from any state in which it may have left QEMU.

import { type QmpClient, type QmpObject, textOf } from '../qmp/qmp.ts';

const ended: readonly string[] = ['none', 'completed', 'failed', 'cancelled'];

/** One attempt; resolves with false if QEMU is still ending the migration. A guest that has stopped for another reason,
 * such as a panic, stays stopped. */
export async function tryToRun(qmp: QmpClient): Promise<boolean> {
  // Sent together, because the guest waits.
  const queries = ['query-migrate', 'query-status'].map((query) => qmp.execute(query));
  const [migration, { status }] = (await Promise.all(queries)) as [QmpObject, QmpObject];
  if (!ended.includes(textOf(migration['status'], 'none'))) {
    await qmp.execute('migrate_cancel');
    return false;
  }
  if (status === 'finish-migrate') return false;
  if (status === 'postmigrate' || status === 'paused' || status === 'prelaunch')
    await qmp.execute('cont');
  return true;
}
