// Infers how a move has ended whose source does not report it: the source has failed, its daemon was restarted, or the
// order never arrived. The hosts' VM lists show where the guest is.

import { readRestartReason, restartKey } from '../../model/ha/restart.ts';
import { runnerService } from '../../model/vm/vm.ts';
import { instanceOf, type MoveContext } from './context.ts';
import { isQueued, type Move, withMigration } from './move.ts';

/** `silence`: why there is no report, if it is not the source's fault. */
export function inferOutcome(context: MoveContext, move: Move, silence?: string): Move {
  const { vm, from, to } = move.migration;
  const report = context.membership.vms.report(vm);
  const ended = { endedAt: context.clock.wallTime(), progress: null };
  // The lock shows a hand-over between hosts that only the storage network reaches.
  const lock = context.storage.vm(vm)?.lock;
  const isOnTarget =
    report === null ? lock?.holder === to : report.host === to && report.row.state !== 'starting';
  if (isOnTarget && !isQueued(move) && !wasRestarted(context, move)) {
    return { ...withMigration(move, { ...ended, phase: 'completed' }), isInferred: true };
  }
  const instance = instanceOf(context, from);
  const isCutOff = instance === null && context.storage.reachableHosts().includes(from);
  const isOnSource = report?.host === from && report.row.epoch === move.epoch;
  const phase = isOnSource || isCutOff || isQueued(move) ? 'failed' : 'lost';
  let error = silence ?? `${from} did not report the migration`;
  if (instance !== move.instance) error = `the daemon on ${from} was restarted`;
  if (instance === null) error = `${from} stopped responding`;
  if (isCutOff) {
    error = `${context.self} no longer reaches ${from} on the HA network; the migration may still complete`;
  }
  return { ...withMigration(move, { ...ended, phase, error }), isInferred: true };
}

/** Whether HA has restarted the VM since the move was queued. It may have chosen the move's target. */
function wasRestarted({ storage }: MoveContext, move: Move): boolean {
  const { values } = storage.getMetadata(runnerService, restartKey, [move.migration.vm]);
  const restart = readRestartReason(values[0]?.value);
  return restart !== null && restart.epoch >= move.epoch;
}
