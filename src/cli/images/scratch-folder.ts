// A temporary folder for unpacked files. It is made when it is first needed, and removed even if this process is killed.

import { mkdtemp, rm, statfs } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { roundSize } from '../../model/quantities.ts';
import { isEncryptedOrInMemory } from '../../platform/encryption/folders.ts';
import { UsageError } from '../shell/failure.ts';
import { type Reaper, startReaper } from '../shell/process/reaper.ts';
import type { Session } from '../shell/session.ts';

const removal = "require('node:fs').rmSync(process.argv[1], { recursive: true, force: true })";
/** Stays free for the other users of the file system. */
const spareBytes = 64 * 2 ** 20;

interface Asking {
  readonly session: Session;
  readonly isDryRun?: boolean;
}

export class ScratchFolder {
  readonly #parent: string;
  readonly #elsewhere: string;
  readonly #asking: Asking | undefined;
  #made: { readonly path: string; readonly reaper: Reaper } | null = null;

  /** With `asking`, a host of a cluster that requires encrypted devices unpacks only into an encrypted folder. */
  constructor(parent: string, asking?: Asking, setting = '--temp-dir') {
    this.#asking = asking;
    this.#elsewhere = `Name another folder with ${setting}.`;
    this.#parent = resolve(parent);
  }

  async path(): Promise<string> {
    if (this.#made !== null) return this.#made.path;
    await this.#assertAllowed();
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

  async #assertAllowed(): Promise<void> {
    if (this.#asking === undefined || !(await requiresEncryptionHere(this.#asking))) return;
    if (await isEncryptedOrInMemory(this.#parent)) return;
    const text = `The cluster requires encrypted devices, and ${this.#parent} is not known to be encrypted.`;
    throw new UsageError(text, this.#elsewhere);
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

  [Symbol.asyncDispose](): Promise<void> {
    return this.remove();
  }
}

/** The drives of a workstation are not the cluster's. A dry run may have no cluster. */
async function requiresEncryptionHere({ session, isDryRun }: Asking): Promise<boolean> {
  try {
    return (
      !(await session.isRemote()) && (await session.call('GET /v1/cluster/encryption')).required
    );
  } catch (error) {
    if (isDryRun === true) return false;
    throw error;
  }
}

/** For a command without `--temp-dir`. /tmp is often in memory. */
export function defaultScratchFolder(session?: Session): ScratchFolder {
  return new ScratchFolder(process.env['TMPDIR'] || '/var/tmp', session && { session }, '$TMPDIR');
}
