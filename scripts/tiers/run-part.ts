// Runs the parts of a check one after the other, until a signal interrupts them.

import { execFileSync, spawn } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';
import type { Part } from './parts.ts';
import { judge, type Run } from './results.ts';

/** It only ends a hang. */
const maxPartMs = 4 * 3_600_000;

export const git = (...args: string[]): string =>
  execFileSync('git', args, { encoding: 'utf8', maxBuffer: 2 ** 28 }).trim();

/** Each commit has seeds of its own, and always the same ones. */
export const seedOf = (commit: string): number =>
  1000 * (Number.parseInt(commit.slice(0, 5), 16) + 1);

const interruption = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
  process.on(signal, () => interruption.abort());
export const isInterrupted = (): boolean => interruption.signal.aborted;

/** These would narrow a part down, or change its effort. */
const settings =
  /^(MAKEFLAGS|MAKELEVEL|MFLAGS|ARGS|SUITE|SEEDS?|FROM|RUNS|ROUNDS|CUTS|ALSO|OPERATIONS|HOURS|HOSTS|STEPS|ADDRESS_SEEDS|DEBIAN_RELEASE|PAGES|PROGRAMS|QEMUS|UPDATE_GOLDEN)$/;

/** Writes the part's output to `log`. */
export async function runPart(part: Part, log: string): Promise<Omit<Run, 'commit'>> {
  const words = part.make.map((word) => (word.includes(' ') ? `'${word}'` : word));
  console.log(`${part.name}: make ${words.join(' ')} >${log}`);
  const beganMs = performance.now();
  const output = openSync(log, 'w');
  const inherited = Object.entries(process.env).filter(([name]) => !settings.test(name));
  const child = spawn('make', ['--no-print-directory', ...part.make], {
    env: { ...Object.fromEntries(inherited), NO_COLOR: '1' },
    stdio: ['ignore', output, output],
    detached: true,
  });
  closeSync(output);
  const stop = (): void => void (child.pid && process.kill(-child.pid, 'SIGTERM'));
  const limit = setTimeout(stop, maxPartMs);
  interruption.signal.addEventListener('abort', stop);
  const status = await new Promise<number | null>((resolve) => {
    child.on('error', () => resolve(null)).on('exit', resolve);
  });
  clearTimeout(limit);
  interruption.signal.removeEventListener('abort', stop);
  const outcome = isInterrupted()
    ? ({ verdict: 'interrupted', detail: '' } as const)
    : judge(part, status, readFileSync(log, 'utf8'));
  const seconds = Math.round((performance.now() - beganMs) / 1000);
  console.log(
    `${part.name}: ${[outcome.verdict, outcome.detail, `${seconds} s`].filter(Boolean).join('; ')}`,
  );
  return { make: part.make, ...outcome, seconds };
}
