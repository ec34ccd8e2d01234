// Infers how a migration has ended whose source does not report it: the source has failed, its daemon was restarted, or
// the order never arrived. The hosts' VM lists show where the guest is.

import { readRestartReason, restartKey } from '../../model/ha/restart.ts';
import { runnerService } from '../../model/vm/vm.ts';
import { instanceOf, type MigrationContext } from './context.ts';
import { isQueued, type MigrationOrder, withMigration } from './order.ts';

/** `silence`: why there is no report, if it is not the source's fault. */
export function inferOutcome(
  context: MigrationContext,
  order: MigrationOrder,
  silence?: string,
): MigrationOrder {
  const { vm, from, to } = order.migration;
  const report = context.membership.vms.report(vm);
  const ended = { endedAt: context.clock.wallTime(), progress: null };
  // The lock shows a lock transfer between hosts that only the storage network reaches.
  const lock = context.storage.vm(vm)?.lock;
  const isOnTarget =
    report === null ? lock?.holder === to : report.host === to && report.row.state !== 'starting';
  if (isOnTarget && !isQueued(order) && !wasRestarted(context, order)) {
    return { ...withMigration(order, { ...ended, phase: 'completed' }), isInferred: true };
  }
  const instance = instanceOf(context, from);
  const isCutOff = instance === null && context.storage.reachableHosts().includes(from);
  const isOnSource = report?.host === from && report.row.epoch === order.epoch;
  const phase = isOnSource || isCutOff || isQueued(order) ? 'failed' : 'lost';
  let error = silence ?? `${from} did not report the migration`;
  if (instance !== order.instance) error = `the daemon on ${from} was restarted`;
  if (instance === null) error = `${from} stopped responding`;
  if (isCutOff) {
    error = `${context.self} no longer reaches ${from} on the HA network; the migration may still complete`;
  }
  return { ...withMigration(order, { ...ended, phase, error, subjects: [] }), isInferred: true };
}

/** Whether HA has restarted the VM since the migration was queued. It may have chosen the migration's target. */
function wasRestarted({ storage }: MigrationContext, order: MigrationOrder): boolean {
  const { values } = storage.getMetadata(runnerService, restartKey, [order.migration.vm]);
  const restart = readRestartReason(values[0]?.value);
  return restart !== null && restart.epoch >= order.epoch;
}
