// `vm import --try`: tries the VMs in the order given. Each copy goes before the next is made, unless they are to run
// together. One that fails does not stop the others.

import { setTimeout as sleep } from 'node:timers/promises';
import { formatDuration } from '../../../model/quantities.ts';
import { printable } from '../../../model/text/printable.ts';
import { describeError } from '../../shell/failure.ts';
import { defined } from '../../shell/settings.ts';
import { maxHoldMs, printOutcomes, type ShownOutcome } from '../../tasks/outcomes.ts';
import type { ImportContext } from '../importer.ts';
import type { TrialFlags } from './options.ts';
import { type Trial, tryOne } from './trial.ts';

export async function tryImports(
  files: readonly string[],
  flags: TrialFlags,
  given: ImportContext,
): Promise<void> {
  const { session, stop } = given;
  const { hold = 0, timeout: timeoutMs, check: checks, screenshots = '.' } = flags;
  const context = {
    ...given,
    options: { ...given.options, isTrial: true },
    settings: { ...given.settings, ...defined({ checks }) },
  };
  const isTogether = hold > 0 || flags.privateNetwork === true;
  const socket = await (await session.client()).answeringSocket();
  const over = new AbortController();
  const untilOver = (): AbortSignal => AbortSignal.any([stop.signal, over.signal]);
  const held = new Set<Trial>();
  const vms: ShownOutcome[] = [];

  async function tryNext(file: string, isLast: boolean): Promise<ShownOutcome> {
    const holdMs = isTogether && !isLast ? maxHoldMs : hold;
    const beside = [...held].at(-1)?.record.vm;
    const { converts: convert, staticIp } = context;
    const options = defined({ timeoutMs, holdMs, beside, convert, staticIp });
    const trial = await tryOne(
      file,
      { socket, options, screenshots, signal: untilOver() },
      context,
    );
    held.add(trial);
    const gone = trial.ended.then(() => held.delete(trial));
    if (holdMs === 0) await gone;
    return trial.record;
  }

  try {
    for (const [index, file] of files.entries()) {
      if (stop.signal.aborted) break;
      if (files.length > 1) session.tell(`Trying ${printable(file)}:`);
      try {
        vms.push(await tryNext(file, index === files.length - 1));
      } catch (error) {
        if (files.length === 1) throw error;
        if (stop.signal.aborted) break;
        vms.push({ name: file, elapsedMs: 0, error: describeError(error), notes: [] });
      }
    }
    if (vms.length > 0) printOutcomes(session, { vms }, 'passed');
    if (vms.length < files.length) stop.signal.throwIfAborted();
  } finally {
    const ended = Promise.all([...held].map((trial) => trial.ended));
    if (hold > 0 && held.size > 0 && !stop.signal.aborted) {
      session.tell(holdText([...held], hold));
      await Promise.race([ended, sleep(hold, null, { signal: untilOver() }).catch(() => null)]);
    }
    over.abort();
    await ended;
  }
}

function holdText(trials: readonly Trial[], holdMs: number): string {
  return [
    `Keeping the ${trials.length === 1 ? 'copy' : 'copies'} for ${formatDuration(holdMs)}, or until Ctrl-C. Use the web UI, or another terminal:`,
    ...trials.map(({ record }) => `  holdfast vm console ${record.copy}`),
  ].join('\n');
}
