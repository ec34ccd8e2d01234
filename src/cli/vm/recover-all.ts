// `holdfast vm recover --all`: copies each VM whose votes are lost, or shows what it would copy.

import { ApiError } from '../../api/client/client.ts';
import { counted } from '../../model/text/counted.ts';
import { nothingLost, outcomeLines } from '../../model/text/recovery-text.ts';
import type { RecoverAllRequestBody, RecoverAllResult } from '../../schema/vm/recover.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { tableOf, withNotes } from '../shell/tables.ts';
import { resultOrCancel } from '../tasks/wait-for-task.ts';

/** Fails if a VM has, so that a script notices an incomplete recovery. */
export async function recoverAll(session: Session, body: RecoverAllRequestBody): Promise<void> {
  const begun = await session.call('POST /v1/cluster/recover', { body });
  const result = await resultOrCancel(session, begun);
  session.print(result, () => outcomesText(session.io, result));
  const failed = result.vms.filter(({ outcome }) => outcome === 'failed').length;
  if (failed === 0) return;
  throw new ApiError({
    code: 'conflict',
    message: `${counted(failed, 'VM')} ${body.dryRun ? 'cannot' : 'could not'} be recovered`,
    todo: 'Remove the causes, and run the command again. It skips the VMs that have their copy.',
  });
}

function outcomesText(io: Io, { vms }: RecoverAllResult): string {
  if (vms.length === 0) return `${nothingLost}\n`;
  const table = tableOf(io, vms, ({ name, newName, outcome }) => ({
    VM: name,
    COPY: newName,
    RESULT: outcome === 'failed' ? io.style('red', outcome) : outcome,
  }));
  const notes = outcomeLines(vms);
  if (vms.some(({ outcome }) => outcome === 'recoverable'))
    notes.push('To create the copies: holdfast vm recover --all --accept-data-loss');
  if (vms.some(({ outcome }) => outcome === 'recovered')) {
    notes.push(
      'The copies are powered off, and the originals are unchanged. Start and check each copy.',
      'Then remove its original with `holdfast vm remove --purge`, and rename the copy with `holdfast vm set --name`.',
    );
  }
  return withNotes(table, notes);
}
