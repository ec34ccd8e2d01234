// Spare room for the files of guests on a full device. Guests' thin disks may fill the device of the run directory to
// the last byte. Then no guest could be started any more, not even to delete something in it. So the run directory
// holds a file of zeros, which is shortened when there is no room for something, and filled up again when there is.

import { appendFile, stat, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { HoldfastError } from '../model/errors.ts';

const wholeBytes = 4 * 1024 * 1024;
/** Enough for one start, which needs a folder and a small file. */
const pieceBytes = 32 * 1024;

const spareIn = (runDir: string) => join(runDir, '.spare');

/** Does the work, and on a full device repeats it after each piece of spare room that is given up. Work that fails
 * must leave nothing behind. Rejects with `disk-full` if all of the spare room is not enough. */
export async function withSpareRoom<T>(runDir: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
    if (await givePiece(runDir)) return withSpareRoom(runDir, work);
    const text = `${runDir} has no room for the files of one more guest`;
    throw new HoldfastError('disk-full', text, { cause: error });
  }
}

/** Gives up one piece only, because guests that wait for room take whatever is free. */
async function givePiece(runDir: string): Promise<boolean> {
  const bytes = await spareBytes(runDir);
  if (bytes === 0) return false;
  await truncate(spareIn(runDir), Math.max(0, bytes - pieceBytes));
  return true;
}

/** Fills the spare room up again, as far as the device has room. */
export async function keepSpareRoom(runDir: string): Promise<void> {
  const missing = wholeBytes - (await spareBytes(runDir));
  if (missing > 0) await appendFile(spareIn(runDir), Buffer.alloc(missing), { mode: 0o600 });
}

async function spareBytes(runDir: string): Promise<number> {
  return (await stat(spareIn(runDir)).catch(() => null))?.size ?? 0;
}
