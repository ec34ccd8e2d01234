// Finds the processes that belong to a demo. Everything the demo starts, from daemon to guest, inherits the demo's
// folder in its environment. A process that cleared its environment is recognised by its command line, but only if it
// is one of the demo's programs: a user's `tail -f` on a log in the folder must not be killed.

import { basename } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import {
  isAlive,
  listPids,
  mentions,
  ownAncestors,
  readArguments,
  readOrNull,
  readStat,
  signal,
} from '../../lab/infra/processes.ts';

export const demoMarker = 'HOLDFAST_DEMO';

/** Living processes that belong to the demo in `folder`, but never this process or its ancestors. */
export function processesOfDemo(folder: string): number[] {
  const above = ownAncestors();
  return listPids().filter((pid) => {
    if (above.has(pid)) return false;
    if (!isAlive(readStat(pid))) return false;
    const environment = readOrNull(`/proc/${pid}/environ`);
    if (environment?.split('\0').includes(`${demoMarker}=${folder}`)) return true;
    return isOurs(pid, folder);
  });
}

/** The demo's programs whose command line names the folder, and all descendants of them or of `root`. */
export function processesBelow(folder: string, root: number | null): number[] {
  const above = ownAncestors();
  const stats = listPids()
    .flatMap((pid) => readStat(pid) ?? [])
    .filter(({ pid, state }) => state !== 'Z' && !above.has(pid));
  const found = new Set<number>(root === null ? [] : [root]);
  for (const { pid } of stats) if (isOurs(pid, folder)) found.add(pid);
  // The loop also visits what it adds.
  for (const ancestor of found) {
    for (const { pid, parent } of stats) if (parent === ancestor) found.add(pid);
  }
  return [...found];
}

/** Ends all processes of the demo; rejects if some cannot be ended. */
export async function endDemoProcesses(folder: string): Promise<void> {
  const until = Date.now() + 10_000;
  const told = new Set<number>();
  for (;;) {
    const found = processesOfDemo(folder);
    for (const pid of found) {
      signal(pid, 'SIGKILL');
      told.add(pid);
    }
    // A process that is being killed has no environment any more, but still has its sockets. So it is waited for, but
    // not signalled again, because its pid may belong to another process by then.
    const left = [...told].filter((pid) => isAlive(readStat(pid)));
    if (found.length === 0 && left.length === 0) return;
    if (Date.now() > until) {
      const which = (found.length > 0 ? found : left).join(', ');
      throw new Error(`cannot kill processes ${which}`);
    }
    await delay(20);
  }
}

function isOurs(pid: number, folder: string): boolean {
  const args = readArguments(pid);
  return /^(node|qemu|holdfast|guard)/.test(basename(args[0] ?? '')) && mentions(args, folder);
}
