// The last resort when a guard is dead or unresponsive: finds and kills a guest's processes through /proc. A guest dies
// with its guard, but not instantly, and `kill` and `recover` promise that none of its processes is left.

import { existsSync } from 'node:fs';
import { open, readdir, readFile, readlink } from 'node:fs/promises';
import { ifMissing, isShortage } from '../model/errors.ts';
import type { VmId } from '../model/ids.ts';
import { mapInPool } from '../model/primitives/pool.ts';
import { flock } from '../platform/linux/flock.ts';
import { readProcFile } from '../platform/linux/proc-file.ts';
import { outlastingShortage } from '../platform/linux/shortage.ts';
import { type Clock, pause } from '../ports/clock.ts';
import { qmpChardev, vmOfQmpChardev } from './command-line.ts';
import { isJailUid } from './jail/uids.ts';
import type { RunFiles } from './run-files.ts';

/** Time limit for reading a process's arguments. While a process maps a file on storage that hangs, the kernel blocks
 * whoever reads them. */
const answerMs = 1000;
/** Added to that limit: if this process itself was stopped, the answer has arrived but has not been read yet. */
const readMs = 100;
/** How many processes are read in parallel, so that many that block cost no more time than one. */
const askedAtOnce = 64;
/** Reads that have not been answered yet, by path. Each occupies one of this process's file threads, so none is
 * repeated. */
const asked = new Map<string, Promise<string | null>>();

/** Rejects if the daemon has no file descriptor for the call: the process may well be there. */
function orIfGone<T>(call: () => Promise<T>, gone: T): Promise<T> {
  return outlastingShortage(call, (waitedMs) => waitedMs < answerMs / 2).catch((error: unknown) => {
    if (isShortage(error)) throw error;
    return gone;
  });
}

/** The text of the file, empty if it cannot be read; null if there is no answer in time. */
function read(path: string, readText = readProcFile): Promise<string | null> {
  const before = asked.get(path);
  if (before !== undefined) return before;
  const answer = orIfGone(() => readText(path), '').finally(() => asked.delete(path));
  const inTime = new Promise<string | null>((resolve, reject) => {
    let timer = setTimeout(() => {
      timer = setTimeout(() => resolve(null), readMs);
    }, answerMs);
    void answer.then(resolve, reject).finally(() => clearTimeout(timer));
  });
  asked.set(path, inTime);
  return inTime;
}

/** The mapped files of a process; empty if it is gone, and null if they cannot be read in time. */
export const mapsOf = (pid: number): Promise<string | null> =>
  read(`/proc/${pid}/maps`, (path) => readFile(path, 'utf8'));

/** The arguments of a process; empty if it is gone, only waits to be reaped, or cannot be read in time. */
async function argumentsOf(pid: string): Promise<string[]> {
  let argv = await read(`/proc/${pid}/cmdline`);
  if (argv !== '') return argv?.split('\0') ?? [];
  // The first thread of a dying process may be gone while others still run.
  const threads = await orIfGone(() => readdir(`/proc/${pid}/task`), []);
  for (const thread of threads.length > 1 ? threads : []) {
    argv ||= await read(`/proc/${pid}/task/${thread}/cmdline`);
  }
  return argv?.split('\0') ?? [];
}

/** All processes of this machine with their arguments. */
async function processes(): Promise<{ readonly pid: number; readonly argv: string[] }[]> {
  const ask = async (pid: string) => ({ pid: Number(pid), argv: await argumentsOf(pid) });
  return outlastingShortage(async () => {
    const pids = (await readdir('/proc')).filter((entry) => /^\d+$/.test(entry));
    return mapInPool(pids, askedAtOnce, ask);
  });
}

let ownNamespace: string | null = null;

/** True if the process is of this daemon's user or is a jailed guest, and not in a container: there the same path is
 * another folder. Any user can start processes that have the arguments of a guest, and restart them whenever they are
 * killed. (The owner of `/proc/PID` does not tell: a process can make it root.) */
async function isOurs(pid: number): Promise<boolean> {
  ownNamespace ??= await pidNamespaceOf('self');
  const theirs = await pidNamespaceOf(pid);
  if (theirs !== null && theirs !== ownNamespace) return false;
  const status = await outlastingShortage(() => readProcFile(`/proc/${pid}/status`)).catch(
    () => '',
  );
  const startedBy = /^Uid:\s+(\d+)/m.exec(status)?.[1];
  if (startedBy === undefined) return true;
  const uid = process.getuid?.();
  return Number(startedBy) === uid || (uid === 0 && isJailUid(Number(startedBy), pid));
}

const pidNamespaceOf = (pid: number | string): Promise<string | null> =>
  readlink(`/proc/${pid}/ns/pid`).catch(() => null);

/** The guard and the guest both carry the guest's QMP argument, and nothing else of ours does. */
async function processesOf(files: RunFiles): Promise<number[]> {
  const mark = qmpChardev(files);
  const found: number[] = [];
  for (const { pid, argv } of await processes()) {
    if (argv.includes(mark) && (await isOurs(pid))) found.push(pid);
  }
  return found;
}

/** VMs that have a running guest or guard, even if their files are gone. */
export async function vmsWithProcesses(runDir: string): Promise<Set<VmId>> {
  const found = new Set<VmId>();
  for (const { pid, argv } of await processes()) {
    for (const argument of argv) {
      const vm = vmOfQmpChardev(argument, runDir);
      if (vm !== null && !found.has(vm) && (await isOurs(pid))) found.add(vm);
    }
  }
  return found;
}

/** Whether a process of the guest or its guard still has the log locked. A dying process loses its arguments before
 * its writes under way are done. It closes its files only after that, and with them the lock on the log, which the
 * guard shares with all of the guest. */
async function isLogInUse(files: RunFiles): Promise<boolean> {
  if (!existsSync(files.launch)) return false; // the files were removed after all of the guest had ended
  await using log = await outlastingShortage(() => open(files.guestLog)).catch(ifMissing(null)); // no guard was ever started
  return log !== null && !flock(log.fd, files.guestLog);
}

/** Paths of logs that somebody has deleted, but that are still open in the guest or its guard, and grow. */
export async function deletedLogs(files: RunFiles): Promise<string[]> {
  const gone = new Map<string, string>();
  for (const pid of await processesOf(files)) {
    const folder = `/proc/${pid}/fd`;
    for (const name of await readdir(folder).catch(() => [])) {
      const place = await readlink(`${folder}/${name}`).catch(() => '');
      if ([files.guestLog, files.serialLog].some((log) => place === `${log} (deleted)`))
        gone.set(place, `${folder}/${name}`);
    }
  }
  return [...gone.values()];
}

/** Sends SIGSTOP to this process, if it belongs to the guest. */
export async function stopProcess(
  files: RunFiles,
  pid: number,
  isWanted: () => boolean,
): Promise<void> {
  const argv = await outlastingShortage(() => argumentsOf(String(pid)));
  if (argv.includes(qmpChardev(files)) && isWanted()) signal(pid, 'SIGSTOP');
}

/** Kills the guard of this process, and with it the guest. That starts the stoppers of its PCI devices. */
export async function killGuardOf(
  files: RunFiles,
  pid: number,
  isWanted: () => boolean,
): Promise<void> {
  const guard = /^PPid:\s+(\d+)/m.exec((await read(`/proc/${pid}/status`)) ?? '')?.[1];
  if (guard === undefined) return;
  const argv = await outlastingShortage(() => argumentsOf(guard));
  if (argv.includes(qmpChardev(files)) && isWanted()) signal(Number(guard), 'SIGKILL');
}

function signal(pid: number, name: 'SIGSTOP' | 'SIGKILL'): void {
  try {
    process.kill(pid, name);
  } catch {
    // It has ended meanwhile.
  }
}

export const killTimeoutMs = 10_000;

/** Kills the guest and its guard, whatever state they are in. Resolves to false if a process is left after `timeoutMs`.
 * `mayHaveSome` is false if the caller has already searched all processes and found none of this guest: with many
 * guests each search counts. */
export async function killProcessesOf(
  files: RunFiles,
  clock: Clock,
  mayHaveSome = true,
  timeoutMs: number = killTimeoutMs,
): Promise<boolean> {
  const giveUpAtMs = clock.now() + timeoutMs;
  for (let pids = mayHaveSome ? await processesOf(files) : []; ; pids = await processesOf(files)) {
    if (pids.length === 0 && !(await isLogInUse(files))) return true;
    if (clock.now() > giveUpAtMs) return false;
    for (const pid of pids) signal(pid, 'SIGKILL');
    await pause(clock, 20);
  }
}
