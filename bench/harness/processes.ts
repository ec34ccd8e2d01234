// The processes and the temporary folder of a benchmark. Both go when it exits, also after a failure or Ctrl-C.

import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import {
  listPids,
  mentions,
  readArguments,
  readOrNull,
  signal,
} from '../../src/lab/infra/processes.ts';
import { waitUntil } from '../../src/lab/waiting.ts';

export const root = join(import.meta.dirname, '../..');
export const program = join(root, 'bin/holdfast');
const ticksPerSecond = Number(execFileSync('getconf', ['CLK_TCK']));
const endTimeoutMs = 5000;

export interface Process {
  readonly pid?: number | undefined;
}

export interface Child extends ChildProcess {
  /** Its reason has the last lines of the log. */
  readonly exited: AbortSignal;
}

const children = new Set<Child>();
for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(name, () => process.exit(130));

/** Kills the children at the benchmark's exit, and all that they have started in `folder`. */
export function endWithBenchmark(folder: string): void {
  process.once('exit', () => {
    for (const child of children) child.kill('SIGKILL');
    // A guest outlives its daemon.
    for (const pid of listPids()) if (mentions(readArguments(pid), folder)) signal(pid, 'SIGKILL');
  });
}

/** Returns the function that gives paths in a new folder. `parent` chooses the device that is measured. */
export function makeFolder(parent = tmpdir()): (...names: string[]) => string {
  // Short, because the paths of Unix sockets begin with it.
  const folder = mkdtempSync(resolve(parent, 'hfb-'));
  endWithBenchmark(folder);
  process.once('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
  return (...names) => join(folder, ...names);
}

/** Starts a program whose output goes to the file `log`. */
export function start(
  [file = '', ...args]: string[],
  log: string,
  { env = {}, ipc = false, cwd = root } = {},
): Child {
  const fd = openSync(log, 'a');
  const exit = new AbortController();
  const spawned = spawn(file, args, {
    stdio: ipc ? ['ignore', fd, fd, 'ipc'] : ['ignore', fd, fd],
    serialization: 'advanced',
    detached: true,
    cwd,
    env: { ...process.env, ...env },
  });
  closeSync(fd);
  const child = Object.assign(spawned, { exited: exit.signal });
  children.add(child);
  child.once('error', (error) => exit.abort(error));
  child.once('exit', (code, name) => {
    children.delete(child);
    const last = readOrNull(log)?.trim().split('\n').slice(-3).join(' | ');
    exit.abort(new Error(`${basename(file)} ended (${name ?? code}): ${last}`));
  });
  return child;
}

export async function end(child: Child): Promise<void> {
  if (child.exited.aborted) return;
  child.kill('SIGTERM');
  const timer = setTimeout(() => child.kill('SIGKILL'), endTimeoutMs);
  await once(child, 'exit');
  clearTimeout(timer);
}

export const endAll = () => Promise.all([...children].map(end));

/** Fails at once if `child` exits. A daemon that does not answer yet is waited for. */
export function waitFor(
  what: string,
  condition: () => boolean | Promise<boolean>,
  child: Child | null = null,
  everyMs = 20,
  timeoutMs = 120_000,
): Promise<void> {
  const signal = child?.exited ?? new AbortController().signal;
  const missing = async () => ((await condition()) ? null : what);
  return waitUntil('waiting', missing, { timeoutMs, signal, everyMs });
}

export async function inParallel<Item>(
  items: readonly Item[],
  atOnce: number,
  act: (item: Item) => Promise<void>,
): Promise<void> {
  const queue = items.values();
  const work = async () => {
    for (const item of queue) await act(item);
  };
  await Promise.all(Array.from({ length: atOnce }, work));
}

/** Processor time of a process since its start, threads included. */
export const cpuUs = ({ pid }: Process) => timeIn(`/proc/${pid}/stat`);

export const mainThreadCpuUs = ({ pid }: Process) => timeIn(`/proc/${pid}/task/${pid}/stat`);

function timeIn(statFile: string): number {
  const text = readFileSync(statFile, 'utf8');
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  return ((Number(fields[11]) + Number(fields[12])) / ticksPerSecond) * 1e6;
}

export const childrenOf = ({ pid }: Process): number[] =>
  readOrNull(`/proc/${pid}/task/${pid}/children`)?.match(/\d+/g)?.map(Number) ?? [];

/** The resident memory now, or at its peak; 0 if the process has exited. */
export function memoryMiB({ pid }: Process, field: 'VmRSS' | 'VmHWM'): number {
  return Number(readOrNull(`/proc/${pid}/status`)?.match(`${field}:\\s+(\\d+)`)?.[1] ?? 0) / 1024;
}

/** Processor time of a process and of all its descendants, also those that have ended. */
export function familyCpuUs({ pid }: Process): number {
  const text = readOrNull(`/proc/${pid}/stat`) ?? '';
  const ticks = text
    .slice(text.lastIndexOf(')') + 2)
    .split(' ')
    .slice(11, 15);
  const ownUs = (ticks.reduce((sum, one) => sum + Number(one), 0) / ticksPerSecond) * 1e6;
  return childrenOf({ pid }).reduce((sum, child) => sum + familyCpuUs({ pid: child }), ownUs);
}
