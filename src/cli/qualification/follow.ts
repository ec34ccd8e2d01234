// Follows a qualification to its end, and tells the user when to pull the plug.

import { ApiError } from '../../api/client/client.ts';
import { drillLimits } from '../../model/ha/drill.ts';
import { plugOrder } from '../../report/words.ts';
import type { Qualification, QualificationRequest } from '../../schema/cluster/qualification.ts';
import type { TaskReply } from '../../schema/tasks.ts';
import { interruption } from '../shell/process/signals.ts';
import type { Session } from '../shell/session.ts';
import { eraseLine } from '../shell/status-line.ts';
import { inline } from '../shell/terminal.ts';
import { waitForTask } from '../tasks/wait-for-task.ts';

/** Ctrl-C cancels the run, which still has a report. A second one ends the wait. The warnings are for the caller to
 * print after the report, which begins with its verdict. */
export async function follow(
  session: Session,
  begun: TaskReply,
  { pullPower, disruptive }: QualificationRequest,
): Promise<{ readonly run: Qualification; readonly warnings: readonly string[] }> {
  const { io } = session;
  const { id } = begun;
  const load = () => session.call('GET /v1/qualifications/:id', { id });
  function say(text: string): void {
    eraseLine(session);
    io.err(`${text}\n`);
  }
  let waitsFor: Qualification['waitsFor'] = null;
  function announce(now: Qualification['waitsFor']): void {
    const order = now === waitsFor ? null : plugOrder(pullPower ?? '', now, waitsFor);
    if (order !== null) say(`\n>>> ${inline(order)}\n`);
    waitsFor = now;
  }
  const stop = interruption('The command');
  stop.signal.addEventListener('abort', () => {
    stop.release();
    announce(null);
    if (!session.json) say('Cancelling the run, and cleaning up.');
  });
  let isCancelled = false;
  let seenProgress = '';
  async function poll({ progress }: TaskReply): Promise<void> {
    if (stop.signal.aborted && !isCancelled) {
      await session.call('POST /v1/tasks/:id/cancel', { id });
      isCancelled = true;
    }
    if (pullPower === undefined || progress.text === seenProgress) return;
    const run = await load();
    seenProgress = progress.text;
    if (!stop.signal.aborted) announce(run.waitsFor);
  }
  const warnings: string[] = [];
  // A drill cuts off the leader, too. What fails meanwhile is tried again at the next poll.
  const failure = await waitForTask(session, begun, Infinity, {
    outageMs: disruptive ? drillLimits.awayMs.max : undefined,
    quietAfter: stop.signal, // the last progress may still ask for the cut
    onPoll: (task) => poll(task).catch(() => {}),
    onWarning: (text) => warnings.push(text),
  }).then(
    ({ error }) => error && new ApiError(error),
    (error: unknown) => error as Error,
  );
  stop.release();
  announce(null);
  const run = await load().catch((error: unknown) => {
    session.tell(
      'If the leading host has died, the others remove the test VMs. When it is back, `holdfast cluster qualify show` has the report.',
    );
    throw failure ?? error;
  });
  if (failure !== null && run.report.outcome !== 'cancelled') warnings.push(failure.message);
  return { run, warnings };
}
