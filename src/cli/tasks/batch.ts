// Runs a command for the VMs of `--select`, as one task of the cluster, and prints a result for each VM. The selection is resolved once,
// and the task gets the ids of the VMs that a confirmation has shown.

import { statesOf } from '../../api/client/tasks.ts';
import { hasTaskEnded } from '../../model/operations/task.ts';
import { mapInPool } from '../../model/primitives/pool.ts';
import {
  type BatchAction,
  batchTitle,
  removalObstacle,
  skipReason,
  stepsText,
} from '../../model/vm/batch.ts';
import type { TaskReply } from '../../schema/tasks.ts';
import type { BatchRequest } from '../../schema/vm/batches.ts';
import type { VmReply } from '../../schema/vm/vm.ts';
import { assertConfirmed, isInteractive } from '../shell/confirm.ts';
import { AlreadyReported, describeError } from '../shell/failure.ts';
import { interruption } from '../shell/process/signals.ts';
import type { Session } from '../shell/session.ts';
import { type Selection, selectedVms } from '../values/select-option.ts';
import { progressText, type ShownStep, stepTable } from './task-text.ts';
import { progressLine } from './wait-for-task.ts';

export interface Question {
  /** What follows from the action, in sentences. */
  readonly effect: string;
  /** Request options that make the server refuse a VM if `effect` is no longer true. */
  readonly promised?: Readonly<Record<string, unknown>>;
}

interface Hooks {
  /** Makes the question that a user at a terminal must confirm before the batch begins. */
  readonly question?: (() => Promise<Question>) | undefined;
  /** A VM for which this rejects fails, and is left out of the task. */
  readonly check?: (vm: VmReply) => Promise<void>;
  /** Runs after the task, for each VM that has succeeded. The VM fails if this rejects. */
  readonly finish?: ((vm: VmReply) => Promise<unknown>) | undefined;
}

const hooksAtOnce = 8;

export async function runBatch(
  session: Session,
  { select, isDryRun }: Selection,
  action: BatchAction,
  options: Readonly<Record<string, unknown>>,
  { question, check, finish }: Hooks = {},
): Promise<void> {
  const vms = await selectedVms(await session.client(), select);
  const steps = new Map<string, ShownStep>();
  for (const vm of vms) {
    const reason = skipReason(action, vm, options['to']);
    const obstacle = action === 'remove' && removalObstacle(vm);
    const text = reason || (obstacle ? `${obstacle}, so it will fail` : '');
    steps.set(vm.id, { vm: vm.id, name: vm.name, state: reason ? 'skipped' : 'selected', text });
  }
  const having = (state: string) => vms.filter(({ id }) => steps.get(id)?.state === state);
  const failUnless = (state: string, hook: Hooks['finish']) =>
    mapInPool(having(state), hooksAtOnce, async (vm) => {
      await hook?.(vm).catch((cause: unknown) => {
        const error = describeError(cause);
        steps.set(vm.id, { vm: vm.id, name: vm.name, state: 'failed', text: '', error });
      });
    });
  let task: string | null = null;
  const print = (summary: string) =>
    session.print(
      { task, steps: [...steps.values()] },
      (result) => `${stepTable(session.io, result.steps)}\n${summary}\n`,
    );

  await failUnless('selected', check);
  const ids = having('selected').map(({ id }) => id);
  const title = batchTitle(action, ids.length);
  if (isDryRun) return print(`Dry run of "${title}". Nothing was changed.`);
  const asked = ids.length > 0 && isInteractive(session.io) ? await question?.() : undefined;
  if (asked !== undefined) {
    const text = `${stepTable(session.io, [...steps.values()])}\n${title}? ${asked.effect}`;
    await assertConfirmed(session.io, text, 'The command', 'Nothing was changed.');
  }
  try {
    if (ids.length > 0) {
      await follow(
        session,
        { action, vms: ids, options: { ...options, ...asked?.promised } },
        (now) => {
          task = now.id;
          for (const step of now.steps ?? []) steps.set(step.vm, step);
        },
      );
    }
  } catch (error) {
    if (task === null) throw error;
    // The task may have begun any of these since it last answered.
    for (const step of steps.values()) {
      if (['queued', 'running'].includes(step.state))
        steps.set(step.vm, { ...step, state: 'unknown' });
    }
    print(`${stepsText([...steps.values()])}.`);
    throw error;
  }
  await failUnless('succeeded', finish);
  print(`${stepsText([...steps.values()])}.`);
  if (having('succeeded').length + having('skipped').length < vms.length)
    throw new AlreadyReported();
}

/** Ctrl-C cancels the task. A second one ends the wait. */
async function follow(
  session: Session,
  body: BatchRequest,
  onState: (task: TaskReply) => void,
): Promise<void> {
  using interrupt = interruption('The command');
  using line = progressLine(session);
  const begun = session.call('POST /v1/batches', { body });
  interrupt.promise
    .catch(async () => {
      interrupt.release();
      await session.call('POST /v1/tasks/:id/cancel', { id: (await begun).id });
    })
    .catch(() => undefined); // the steps show whether it was cancelled
  for await (const task of statesOf(await session.client(), await begun)) {
    onState(task);
    if (!hasTaskEnded(task)) line.show(`${task.title} (task ${task.id}) ... ${progressText(task)}`);
  }
}
