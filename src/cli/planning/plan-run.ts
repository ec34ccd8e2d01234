// Reads the exports, makes the plan, rehearses its cluster, and prints the results.

import type { RehearsedCase } from '../../model/ha/rehearsal.ts';
import { type Planned, type PlanOptions, planMove } from '../../planning/plan.ts';
import { isQuick, withoutCures, worstCase } from '../../planning/rehearsal.ts';
import { readInventory } from '../../planning/rvtools/inventory.ts';
import type { ClusterModel } from '../../schema/cluster/model.ts';
import { chooseCases } from '../../simulator/rehearsal/cases.ts';
import { rehearseAll } from '../rehearsal/pool.ts';
import { plannedRehearsalText } from '../rehearsal/rehearsal-text.ts';
import { UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { counted } from '../shell/texts.ts';
import { exportFiles } from './export-files.ts';
import { planText } from './plan-text.ts';

interface RunOptions extends PlanOptions {
  /** Absent: the worst case, if that is quick. */
  readonly cases: readonly string[] | undefined;
  readonly details: boolean;
}

export async function runPlan(
  session: Session,
  paths: readonly string[],
  options: RunOptions,
): Promise<void> {
  const { io } = session;
  const files = await exportFiles(paths);
  const planned = await session.during(
    'planning',
    readInventory(files).then((it) => planMove(it, options)),
  );
  const { plan, model } = planned;
  const wanted = options.cases ?? (model && isQuick(model) ? [worstCase(model)] : []);
  const ids = model && wanted.length > 0 ? chooseCases(model, wanted).map(({ id }) => id) : [];
  // The rehearsal takes far longer than the plan.
  if (!session.json) io.out(planText(io, plan, options.details));
  const rehearsal = model && ids.length > 0 ? await rehearsed(session, model, ids) : [];
  session.print({ ...plan, rehearsal }, () =>
    rehearsal.length > 0
      ? `\n${plannedRehearsalText(io, rehearsal, options.details)}`
      : whyNoRehearsal(planned, options),
  );
}

async function rehearsed(
  session: Session,
  model: ClusterModel,
  ids: readonly string[],
): Promise<RehearsedCase[]> {
  let done = 0;
  const work = rehearseAll(model, ids, () => (done += 1)).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ERR_WORKER_OUT_OF_MEMORY') throw error;
    throw new UsageError(
      `The rehearsal of ${model.hosts.length} hosts with ${model.vms.length} VMs ran out of memory.`,
      'Choose fewer VMs with --cluster, or give --rehearse none.',
    );
  });
  const all = await session.during(
    `rehearsing ${counted(ids.length, 'case')}`,
    work,
    () => `${done} done,`,
  );
  return all.map(({ result }) => withoutCures(result));
}

function whyNoRehearsal({ plan, model }: Planned, { design, cases }: RunOptions): string {
  if (plan.vms.length === 0) return '';
  if (design === undefined)
    return '\nTo size and rehearse a cluster, add --host-cpus and --host-memory.\n';
  if (plan.size === null) return '\nNo VM is left to size a cluster for.\n';
  if (cases?.length === 0) return '';
  if (model === null) return '\nThere is no cluster with running VMs to rehearse.\n';
  return `\nRehearsing so large a cluster can take many minutes. To do it, add --rehearse ${worstCase(model)}\n`;
}
