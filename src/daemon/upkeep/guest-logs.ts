// Limits the size of guest logs (`serial.log` and `guest.log` in a VM's run directory). A guest may write to its
// console for years, and a VM that was removed or moved leaves its directory behind.
//
// QEMU and the guard keep the logs open and remember offsets in them, so a live log is never truncated or rotated. Its
// old part is replaced by a hole, which takes no space and reads as zeros.

import { existsSync } from 'node:fs';
import { open, readdir, stat, statfs } from 'node:fs/promises';
import { basename } from 'node:path';
import { ifMissing } from '../../model/errors.ts';
import { vmId } from '../../model/ids.ts';
import { punchHole } from '../../platform/linux/fallocate.ts';
import type { Log } from '../../ports/log.ts';
import { deletedLogs, vmsWithProcesses } from '../../qemu/processes.ts';
import { refillReservedSpace } from '../../qemu/reserved-space.ts';
import { isPlainWord, type RunFiles, removeIdleFolder, runFiles } from '../../qemu/run-files.ts';

const mebibyte = 1024 * 1024;
/** At least this much of each log is kept, and at most twice as much. */
const keptBytes = { onDisk: 16 * mebibyte, inMemory: mebibyte };
/** TMPFS_MAGIC of statfs(2) */
const tmpfs = 0x01021994;
/** Limits for the VMs that do not run here, all together. */
const idleBytes = { onDisk: 512 * mebibyte, inMemory: 64 * mebibyte };
const maxIdleFolders = 500;
const keptMs = 30 * 24 * 3_600_000;
const checkIntervalMs = 60_000;

async function folders(runDir: string): Promise<RunFiles[]> {
  const names = await readdir(runDir).catch(ifMissing([]));
  return names.filter(isPlainWord).map((name) => runFiles(runDir, vmId(name)));
}

/** The folders of the VMs that do not run here. Their age counts from when this daemon first saw them so, on the
 * monotonic clock: a wall clock that jumps must neither remove the log of a crash nor keep it forever. */
export class IdleFolders {
  readonly #runDir: string;
  #idleSinceMs = new Map<string, number>();

  constructor(runDir: string) {
    this.#runDir = runDir;
  }

  /** Removes those that are too old, and the oldest of those that are too many or too large. */
  async prune(nowMs = performance.now()): Promise<void> {
    const idle = [];
    for (const files of await folders(this.#runDir)) {
      const logs = existsSync(files.launch) ? null : await logsIn(files);
      const sinceMs = this.#idleSinceMs.get(files.dir) ?? nowMs;
      if (logs !== null) idle.push({ files, sinceMs, ...logs });
    }
    this.#idleSinceMs = new Map(idle.map(({ files, sinceMs }) => [files.dir, sinceMs]));
    if (idle.length === 0) return;
    idle.sort((a, b) => b.sinceMs - a.sinceMs || b.writtenMs - a.writtenMs);
    let leftBytes = idleBytes[await placeOf(this.#runDir)];
    const unwanted = idle.filter(({ sinceMs, bytes }, index) => {
      leftBytes -= bytes;
      return nowMs - sinceMs > keptMs || index >= maxIdleFolders || leftBytes < 0;
    });
    if (unwanted.length === 0) return;
    const alive = await vmsWithProcesses(this.#runDir); // somebody may have deleted a launch record
    for (const { files } of unwanted) {
      if (!alive.has(vmId(basename(files.dir)))) await removeIdleFolder(files);
    }
  }
}

/** The space that the logs take, after trimming. Null if the folder is not that of a VM. */
async function logsIn({ dir, guestLog, serialLog }: RunFiles) {
  const logs = [guestLog, serialLog].filter((path) => existsSync(path));
  if (logs.length === 0 && !/^[0-9a-f]{32}$/.test(basename(dir))) return null;
  const found = { bytes: 0, writtenMs: 0 };
  for (const path of logs) {
    await trim(path).catch(() => {}); // it counts in full then
    const { blocks, mtimeMs } = await stat(path);
    found.bytes += blocks * 512;
    found.writtenMs = Math.max(found.writtenMs, mtimeMs);
  }
  return found;
}

async function placeOf(path: string): Promise<'inMemory' | 'onDisk'> {
  return (await statfs(path)).type === tmpfs ? 'inMemory' : 'onDisk';
}

/** Bounds the logs of the guests that run. */
export async function trimLogs(runDir: string): Promise<void> {
  for (const files of await folders(runDir)) {
    if (!existsSync(files.launch)) continue;
    const logs = [files.guestLog, files.serialLog].filter((path) => existsSync(path));
    if (logs.length < 2) logs.push(...(await deletedLogs(files)));
    for (const path of logs) await trim(path);
  }
}

async function trim(path: string): Promise<void> {
  const kept = keptBytes[await placeOf(path)];
  const { size, blocks } = await stat(path);
  if (blocks * 512 <= 2 * kept) return;
  await using file = await open(path, 'r+');
  await new Promise<void>((resolve, reject) => {
    punchHole(file.fd, 0, size - kept, (outcome) => {
      if (outcome === 'punched') resolve();
      else
        reject(
          outcome === 'unsupported'
            ? new Error(`the file system of ${path} does not support holes`)
            : outcome,
        );
    });
  });
}

/** Bounds the logs and reserves space for starting guests, until stopped. A failure is harmless and is logged once. */
export function keepRunDir(runDir: string, log: Log): { stop(): void } {
  let reported = new Set<string>();
  let isChecking = false;
  const idle = new IdleFolders(runDir);
  const report = (error: unknown): void => {
    if (!reported.has(String(error))) log.warn('cannot trim guest logs', { error: String(error) });
    reported = new Set([...reported, String(error)].slice(-2));
  };
  const check = async () => {
    if (isChecking) return; // on a device that hangs, each check would block another thread
    isChecking = true;
    await refillReservedSpace(runDir).catch(() => {}); // others report a full device
    await trimLogs(runDir).catch(report);
    await idle.prune().catch(report);
    isChecking = false;
  };
  const timer = setInterval(() => void check(), checkIntervalMs).unref();
  void check();
  return { stop: () => clearInterval(timer) };
}
