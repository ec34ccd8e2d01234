// Runs the programs that do the installer's work, and takes back what they have set up.

import { runTool } from '../platform/tool.ts';

/** The limit only ends a hang: a search of a full drive, or a copy from a virtual CD-ROM, takes long. */
const timeoutMs = 3_600_000;

export function run(program: string, ...args: string[]): Promise<string> {
  return feed('', program, ...args);
}

/** Secrets go in as `input`, because any user can read a command line. */
export function feed(input: string, program: string, ...args: string[]): Promise<string> {
  return runTool(program, args, { input, timeoutMs, env: { DEBIAN_FRONTEND: 'noninteractive' } });
}

export type Defer = (undo: () => Promise<unknown>) => void;

/** Runs what `work` has deferred, in reverse order, however it ends. The first failure counts. */
export async function withUndo<Result>(work: (defer: Defer) => Promise<Result>): Promise<Result> {
  const steps: (() => Promise<unknown>)[] = [];
  const [outcome] = await Promise.allSettled([work((undo) => steps.unshift(undo))]);
  const failures: unknown[] = [];
  for (const undo of steps) await undo().catch((error: unknown) => failures.push(error));
  if (outcome.status === 'rejected') throw outcome.reason;
  if (failures.length > 0) throw failures[0];
  return outcome.value;
}

/** udev opens each device that has changed, and would keep it busy. */
export async function whenSettled(program: string, ...args: string[]): Promise<void> {
  await run('udevadm', 'settle');
  await run(program, ...args);
}
