// Limits the size of guest logs (`serial.log` and `guest.log` in a VM's run directory). A guest may write to its
// console for years, and a VM that was removed or moved leaves its directory behind.
//
// QEMU and the guard keep the logs open and remember offsets in them, so a live log is never truncated or rotated. Its
// old part is replaced by a hole, which takes no space and reads as zeros.

import { existsSync } from 'node:fs';
import { open, readdir, rmdir, stat, statfs, unlink } from 'node:fs/promises';
import { vmId } from '../model/ids.ts';
import { punchHole } from '../platform/linux/fallocate.ts';
import type { Log } from '../ports/log.ts';
import { deletedLogs } from '../qemu/processes.ts';
import { refillReservedSpace } from '../qemu/reserved-space.ts';
import { isPlainWord, type RunFiles, runFiles } from '../qemu/run-files.ts';

const mebibyte = 1024 * 1024;
/** At least this much of each log is kept, and at most twice as much. */
const keptBytes = { onDisk: 16 * mebibyte, inMemory: mebibyte };
/** TMPFS_MAGIC of statfs(2) */
const tmpfs = 0x01021994;
const keptMs = 30 * 24 * 3_600_000;
const checkIntervalMs = 60_000;

async function folders(runDir: string): Promise<RunFiles[]> {
  const names = await readdir(runDir).catch(() => []);
  return names.filter(isPlainWord).map((name) => runFiles(runDir, vmId(name)));
}

/** Removes the folders of VMs that have not run here for a month. Must be called before guests can be started. */
export async function removeOldLogs(runDir: string, nowMs = Date.now()): Promise<void> {
  for (const { dir, launch, guestLog, serialLog } of await folders(runDir)) {
    const logs = [guestLog, serialLog].filter((path) => existsSync(path));
    if (logs.length === 0 || existsSync(launch)) continue;
    const writtenMs = await Promise.all(logs.map(async (path) => (await stat(path)).mtimeMs));
    if (Math.max(...writtenMs) > nowMs - keptMs) continue;
    for (const path of logs) await unlink(path);
    await rmdir(dir).catch(() => {}); // somebody else's files are in it
  }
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
  const { type } = await statfs(path);
  const kept = type === tmpfs ? keptBytes.inMemory : keptBytes.onDisk;
  const { size, blocks } = await stat(path);
  if (blocks * 512 <= 2 * kept) return;
  const file = await open(path, 'r+');
  try {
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
  } finally {
    await file.close();
  }
}

/** Trims the logs and reserves space for starting guests, until stopped. A failure is harmless and is logged once. */
export function keepRunDir(runDir: string, log: Log): { stop(): void } {
  let lastError = '';
  let isChecking = false;
  const check = async () => {
    if (isChecking) return; // on a device that hangs, each check would block another thread
    isChecking = true;
    await refillReservedSpace(runDir).catch(() => {}); // others report a full device
    await trimLogs(runDir).catch((error: unknown) => {
      if (lastError !== String(error)) log.warn('cannot trim guest logs', { error: String(error) });
      lastError = String(error);
    });
    isChecking = false;
  };
  const timer = setInterval(() => void check(), checkIntervalMs).unref();
  void check();
  return { stop: () => clearInterval(timer) };
}
