// The processes of this machine as `/proc` shows them.

import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { HoldfastError } from '../../model/errors.ts';
import { valueOr } from '../../model/primitives/value-or.ts';

export interface ProcessStat {
  readonly pid: number;
  readonly parent: number;
  /** As ps(1) shows it: `R`, `S`, `D`, `T` (stopped), `t` (traced), `Z` (ended, not yet waited for). */
  readonly state: string;
  /** The kernel is ending the process: it executes no instruction of its own any more. */
  readonly exiting: boolean;
  /** When the process started, in clock ticks since boot; together with the pid it identifies a process uniquely. */
  readonly startTime: string;
}

/** PF_EXITING of linux/sched.h. */
const exitingFlag = 0x4;

/** Null if the process is gone. */
export function readStat(pid: number, root = '/proc'): ProcessStat | null {
  const text = readOrNull(`${root}/${pid}/stat`);
  if (text === null) return null;
  // The second field, the name, is in parentheses and may itself contain spaces and parentheses.
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  const [state = '', parent = ''] = fields;
  return {
    pid,
    state,
    parent: Number(parent),
    exiting: (Number(fields[6]) & exitingFlag) !== 0,
    startTime: fields[19] ?? '',
  };
}

/** Whether SIGKILL is pending. A stopped process is shown as running from then on until it is gone, but does nothing
 * any more. */
export function isBeingKilled(pid: number, root = '/proc'): boolean {
  const pending = readOrNull(`${root}/${pid}/status`)?.matchAll(
    /^(?:Sig|Shd)Pnd:\s*([0-9a-f]+)$/gm,
  );
  return [...(pending ?? [])].some(([, mask]) => (Number.parseInt(mask ?? '', 16) & 0x100) !== 0);
}

/** The command line, one argument after the other; empty for kernel threads and gone processes. */
export function readArguments(pid: number, root = '/proc'): string[] {
  const text = readOrNull(`${root}/${pid}/cmdline`);
  return text === null ? [] : text.split('\0').filter((part) => part !== '');
}

/** The inode of the process's network namespace; null if the process is gone. */
export function networkOf(pid: number): number | null {
  return valueOr(() => Number(/\d+/.exec(readlinkSync(`/proc/${pid}/ns/net`))?.[0]), null);
}

export function listPids(root = '/proc'): number[] {
  const pids: number[] = [];
  for (const name of readdirSync(root)) {
    const first = name.charCodeAt(0);
    if (first >= 49 && first <= 57) pids.push(Number(name));
  }
  return pids;
}

/** Whether one of the arguments names the folder or something in it. A longer path that only ends like the folder's
 * does not count. */
export function mentions(args: readonly string[], folder: string): boolean {
  return args.some((arg) => {
    for (let at = arg.indexOf(folder); at >= 0; at = arg.indexOf(folder, at + 1)) {
      const isWhole = at === 0 || /[=:,]/.test(arg.charAt(at - 1));
      if (isWhole && /^(\/|$)/.test(arg.slice(at + folder.length))) return true;
    }
    return false;
  });
}

/** Whether the process is alive. A stopped process is; one that has ended and only waits to be reaped is not. */
export function isAlive(stat: ProcessStat | null): stat is ProcessStat {
  return stat !== null && !['Z', 'X', 'x'].includes(stat.state);
}

export function signal(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}

export function ownAncestors(): Set<number> {
  const found = new Set<number>();
  for (let pid = process.pid; pid > 0 && !found.has(pid);) {
    found.add(pid);
    pid = readStat(pid)?.parent ?? 0;
  }
  return found;
}

export function readOrNull(path: string): string | null {
  return valueOr(() => readFileSync(path, 'utf8'), null); // gone, or somebody else's
}

/** There is no log if the lab is being removed. */
export function lastLine(logFile: string): string {
  return readOrNull(logFile)?.trim().split('\n').at(-1) || 'no output';
}

/** Repeats until nothing is found any more: a process may just have been forked. `owner` is for the error. */
export async function killAll(
  find: () => number[],
  owner: string,
  giveUpAtMs: number,
): Promise<void> {
  for (let left = find(); left.length > 0; left = find()) {
    if (Date.now() > giveUpAtMs) {
      throw new HoldfastError('timeout', `Processes ${left.join(', ')} of ${owner} do not exit`);
    }
    for (const pid of left) signal(pid, 'SIGKILL');
    await delay(2);
  }
}
