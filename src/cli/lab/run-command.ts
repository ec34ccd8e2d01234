// `holdfast lab run FILE`: runs one scenario on real daemons and guests and prints its trace and check results. The lab
// is removed however the run ends.

import { copyFileSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { type Command, Option } from '@commander-js/extra-typings';
import { registerLab, remove } from '../../lab/labs.ts';
import { holdfast } from '../../lab/program.ts';
import { type LabOptions, type LabRun, runLab } from '../../lab/run.ts';
import type { Scenario } from '../../scenario/scenario.ts';
import { AlreadyReported } from '../shell/failure.ts';
import { recordText } from '../shell/formats.ts';
import type { Io } from '../shell/io.ts';
import { startReaper } from '../shell/process/reaper.ts';
import { interruption } from '../shell/process/signals.ts';
import type { Session } from '../shell/session.ts';
import { resultLines } from '../sim/run-command.ts';
import { millisecondsUpTo } from '../values/quantity-arguments.ts';
import { readLabScenario } from './lab-scenario.ts';

export function addRun(lab: Command, session: Session): void {
  lab
    .command('run')
    .description('Run a scenario on real daemons and guests on this machine')
    .argument('<file>', 'Scenario file')
    .option('--no-trace', 'Print only the check results, not the trace of events')
    .option('--json', 'Print the result as one line of JSON, and progress to standard error')
    .option(
      '--guest-interval <ms>',
      "Milliseconds between a guest's writes; 0 for no pause",
      millisecondsUpTo(3_600_000),
    )
    .option(
      '--expect-healthy',
      'Fail unless, at the end, all hosts are connected and all guests are writing',
    )
    .addOption(new Option('--ends-well').hideHelp())
    .option('--logs <dir>', 'Copy host and guest logs to this directory before the lab is removed')
    .examples('holdfast lab run scenarios/failover/3-failover-a-host-dies.yaml --logs lab-logs')
    .action(async (file, options) => {
      const json = session.json || options.json === true;
      const { io } = session;
      const scenario = await readLabScenario(io, file);
      const show = (run: LabRun): void =>
        io.out(json ? recordText(session.format, run.result) : report(io, run));
      const { result } = await runAndRemove(scenario, {
        guestIntervalMs: options.guestInterval ?? null,
        expectHealthy: options.expectHealthy === true || options.endsWell === true,
        say: (text) => (json ? io.err(`${text}\n`) : io.out(`${text}\n`)),
        trace: (line) => {
          if (options.trace && !json) io.out(`${line}\n`);
        },
        logs: options.logs ?? null,
        show,
      });
      if (!result.ok) throw new AlreadyReported();
    });
}

interface RunOptions extends Omit<LabOptions, 'lab' | 'scenario' | 'signal'> {
  readonly logs: string | null;
  /** Called before the lab is removed, because the removal may fail. */
  readonly show: (run: LabRun) => void;
}

async function runAndRemove(scenario: Scenario, options: RunOptions): Promise<LabRun> {
  const { logs, show, ...rest } = options;
  const hosts = scenario.cluster.hosts.map(({ name }) => name);
  const lab = registerLab({ kind: 'run', scenario: scenario.name, hosts });
  const reaper = startReaper(holdfast, ['lab', 'down', lab.id]);
  const stop = interruption('The lab');
  const running = runLab({ lab, scenario, signal: stop.signal, ...rest });
  try {
    const run = await Promise.race([running, stop.promise]);
    show(run);
    return run;
  } finally {
    stop.abort(new Error('the lab is shutting down'));
    await running.catch(() => undefined);
    if (logs !== null) saveLogs(lab.folder, logs);
    await remove(lab);
    stop.release();
    await reaper.dismiss();
  }
}

function report(io: Io, { result, violations, sampling }: LabRun): string {
  const lines = ['', ...resultLines(result, (format, text) => io.style(format, text))];
  for (const { text } of violations) lines.push(`broken: ${text}`);
  lines.push(
    `${(result.wallMs / 1000).toFixed(1)} s in total; guests were sampled ${sampling.rateHz.toFixed(0)} ` +
      `times a second, longest gap ${sampling.longestGapMs} ms`,
  );
  return `${lines.join('\n')}\n`;
}

/** Copies the logs of a lab's daemons, guards and guests out of the lab before it is removed. */
function saveLogs(folder: string, target: string): void {
  mkdirSync(target, { recursive: true });
  for (const name of readdirSync(folder, { recursive: true }) as string[]) {
    if (!name.endsWith('.log')) continue;
    copyFileSync(join(folder, name), join(target, name.replaceAll('/', '_')));
  }
}
