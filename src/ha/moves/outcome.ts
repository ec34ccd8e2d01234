// Infers how a move has ended whose source does not report it: the source has failed, its daemon was restarted, or the
// order never arrived. The hosts' VM lists show where the guest is.

import { readRestartReason, restartKey } from '../../model/restart.ts';
import { runnerService } from '../../model/vm/vm.ts';
import { instanceOf, type MoveContext } from './context.ts';
import { isQueued, type Move, withMigration } from './move.ts';

/** `silence`: why there is no report, if it is not the source's fault. */
export function inferOutcome(context: MoveContext, move: Move, silence?: string): Move {
  const { vm, from, to } = move.migration;
  const report = context.membership.vms.report(vm);
  const ended = { endedAt: context.clock.wallTime(), progress: null };
  const hasArrived = report?.host === to && !isQueued(move) && !wasRestarted(context, move);
  if (hasArrived) {
    return { ...withMigration(move, { ...ended, phase: 'completed' }), isInferred: true };
  }
  const instance = instanceOf(context, from);
  const why =
    instance === null
      ? `${from} stopped responding`
      : instance !== move.instance
        ? `the daemon on ${from} was restarted`
        : (silence ?? `${from} did not report the migration`);
  // A source that only the HA network does not reach still runs the guest.
  const isAlive = instance === null && context.storage.reachableHosts().includes(from);
  const phase = report?.host === from || isAlive || isQueued(move) ? 'failed' : 'lost';
  return { ...withMigration(move, { ...ended, phase, error: why }), isInferred: true };
}

/** Whether HA has restarted the VM since the move was queued. It may have chosen the move's target. */
function wasRestarted({ storage }: MoveContext, move: Move): boolean {
  const { values } = storage.getMetadata(runnerService, restartKey, [move.migration.vm]);
  const restart = readRestartReason(values[0]?.value);
  return restart !== null && restart.epoch >= move.epoch;
}
