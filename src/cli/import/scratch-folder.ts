// A temporary folder for unpacked files. It is made when it is first needed, and removed even if this process is killed.

import { mkdtemp, rm, statfs } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { roundSize } from '../../model/quantities.ts';
import { UsageError } from '../shell/failure.ts';
import { type Reaper, startReaper } from '../shell/process/reaper.ts';

const removal = "require('node:fs').rmSync(process.argv[1], { recursive: true, force: true })";
/** Stays free for the other users of the file system. */
const spareBytes = 64 * 2 ** 20;

export class ScratchFolder {
  readonly #parent: string;
  readonly #elsewhere: string;
  #made: { readonly path: string; readonly reaper: Reaper } | null = null;

  constructor(parent: string, setting = '--temp-dir') {
    this.#elsewhere = `Name another folder with ${setting}.`;
    this.#parent = resolve(parent);
  }

  async path(): Promise<string> {
    if (this.#made !== null) return this.#made.path;
    const path = await mkdtemp(join(this.#parent, 'holdfast-import-')).catch(
      (error: NodeJS.ErrnoException) => {
        throw new UsageError(
          `No folder can be made in ${this.#parent} (${error.code}).`,
          this.#elsewhere,
        );
      },
    );
    this.#made = { path, reaper: startReaper('-e', [removal, path]) };
    return path;
  }

  async freeBytes(): Promise<number> {
    const { bavail, bsize } = await statfs(await this.path());
    return Math.max(0, bavail * bsize - spareBytes);
  }

  tooSmall(name: string, freeBytes: number): UsageError {
    const text = `${name} does not fit into ${this.#parent}, which has ${roundSize(freeBytes)} free.`;
    return new UsageError(text, this.#elsewhere);
  }

  async remove(): Promise<void> {
    if (this.#made === null) return;
    await rm(this.#made.path, { recursive: true, force: true });
    await this.#made.reaper.dismiss();
  }
}

/** For a command without `--temp-dir`. /tmp is often in memory. */
export function defaultScratchFolder(): ScratchFolder {
  return new ScratchFolder(process.env['TMPDIR'] || '/var/tmp', '$TMPDIR');
}
