// Reserved space for the run files of guests. Thin disks may fill the run directory's device to the last byte, and then
// no guest could start, not even to free some space. So the run directory holds a ballast file, which is shrunk when a
// write fails with ENOSPC, and refilled when there is space again.

import { appendFile, stat, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { HoldfastError } from '../model/errors.ts';

const wholeBytes = 4 * 1024 * 1024;
/** Enough for one start, which needs a folder and a small file. */
const pieceBytes = 32 * 1024;

const spareIn = (runDir: string) => join(runDir, '.spare');

/** Runs `work`; on ENOSPC releases a piece of the reserve and retries. Failed work must leave nothing behind. Rejects
 * with `disk-full` when the reserve is used up. */
export async function withReservedSpace<T>(runDir: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
    if (await givePiece(runDir)) return withReservedSpace(runDir, work);
    const text = `${runDir} has no space for the files of another guest`;
    throw new HoldfastError('disk-full', text, { cause: error });
  }
}

/** Releases only one piece, because guests that wait for space take whatever is free. */
async function givePiece(runDir: string): Promise<boolean> {
  const bytes = await sizeOf(spareIn(runDir));
  if (bytes === 0) return false;
  await truncate(spareIn(runDir), Math.max(0, bytes - pieceBytes));
  return true;
}

/** Refills the reserve, as far as the device has space. */
export async function refillReservedSpace(runDir: string): Promise<void> {
  const missing = wholeBytes - (await sizeOf(spareIn(runDir)));
  if (missing > 0) await appendFile(spareIn(runDir), Buffer.alloc(missing), { mode: 0o600 });
}

/** 0 if there is no such file. */
export async function sizeOf(path: string): Promise<number> {
  return (await stat(path).catch(() => null))?.size ?? 0;
}
