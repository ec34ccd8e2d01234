// `holdfast sim run FILE`: runs one scenario on virtual time and prints its trace and check results.

import { crc32 } from 'node:zlib';
import type { Command } from '@commander-js/extra-typings';
import { inOwnTurn, settlePromises } from '../../platform/promises.ts';
import type { ScenarioResult } from '../../scenario/scenario.ts';
import { runScenario, type ScenarioRun } from '../../simulator/run/run.ts';
import { wholeNumber } from '../shell/arguments.ts';
import { AlreadyReported } from '../shell/failure.ts';
import { recordText } from '../shell/formats.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { readScenarioFile } from './scenario-file.ts';

export function addRun(sim: Command, session: Session): void {
  sim
    .command('run')
    .description('Run a scenario in the simulator')
    .argument('<file>', 'Scenario file')
    .option(
      '--seed <number>',
      'Random seed (default: the seed in the file)',
      wholeNumber(0, 2 ** 53 - 1),
    )
    .option('--no-trace', 'Print only the check results, not the trace of events')
    .option('--json', 'Print the result as one line of JSON')
    .examples(
      'holdfast sim run scenarios/failover/3-failover-a-host-dies.yaml',
      'holdfast sim run scenarios/locks/clock-drift.yaml --seed 7 --no-trace',
    )
    .action(async (file, options) => {
      const json = session.json || options.json === true;
      const { io } = session;
      const scenario = await readScenarioFile(io, file);
      const run = await inOwnTurn(() =>
        runScenario(scenario, {
          settle: settlePromises(),
          crc32,
          realTime: () => performance.now(),
          log: options.trace && !json ? (line) => io.out(`${line}\n`) : null,
          ...(options.seed === undefined ? {} : { seed: options.seed }),
        }),
      );
      for (const { atMs, invariant, text } of run.violations) {
        io.err(`${(atMs / 1000).toFixed(3)}s ${invariant}: ${text}\n`);
      }
      if (json) io.out(recordText(session.format, run.result));
      else io.out(report(io, run));
      if (!run.result.ok) throw new AlreadyReported();
    });
}

function report(io: Io, { result }: ScenarioRun): string {
  const lines = ['', ...resultLines(result, (format, text) => io.style(format, text))];
  const speed = result.simulatedMs / Math.max(1, result.wallMs);
  lines.push(
    `${(result.wallMs / 1000).toFixed(1)} s, ${speed.toFixed(0)} times faster than real time`,
  );
  return `${lines.join('\n')}\n`;
}

type Style = (format: 'green' | 'red' | 'yellow', text: string) => string;

/** The lines for checks, invariants, restarts, counters and the verdict, with which a golden log ends. */
export function resultLines(result: ScenarioResult, style: Style = (_, text) => text): string[] {
  const lines = result.checks.map(({ check, ok, saw, pending }) => {
    const word = ok
      ? style('green', 'ok')
      : pending
        ? style('yellow', 'pending')
        : style('red', 'FAILED');
    const why = pending === undefined ? '' : ` (waits for: ${pending})`;
    return `check ${word}: ${check}: saw ${saw}${why}`;
  });
  for (const { name, violations } of result.invariants) {
    if (violations > 0)
      lines.push(`invariant ${style('red', 'BROKEN')}: ${name}: ${violations} times`);
  }
  const kept = result.invariants.filter((one) => one.violations === 0).map((one) => one.name);
  lines.push(`invariants kept: ${kept.join(', ')}`);
  for (const one of result.recoveries) {
    const took =
      one.startedAtMs === null ? 'never' : `${(one.startedAtMs - one.failedAtMs) / 1000} s`;
    lines.push(`restart: ${one.vm}: ${one.from ?? '?'} -> ${one.to ?? '?'}, after ${took}`);
  }
  const counters = Object.entries(result.counters).map(([name, value]) => `${name} ${value}`);
  lines.push(`counters: ${counters.join(', ')}`);
  lines.push(`${verdict(result, style)}: ${result.name} (seed ${result.seed}, ${seconds(result)})`);
  return lines;
}

function verdict(result: ScenarioResult, style: Style): string {
  if (!result.ok) return style('red', 'failed');
  const isPending = result.checks.some((check) => check.pending !== undefined);
  return isPending ? style('yellow', 'pending') : style('green', 'ok');
}

function seconds({ simulatedMs }: ScenarioResult): string {
  return `${simulatedMs / 1000} s`;
}
