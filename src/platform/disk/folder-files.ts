// The files below a locked directory. Names are validated here, so that no name, wherever it comes from, escapes the
// directory. When a file is created, renamed or removed, its directory is synced too: syncing the file alone does not
// make its name durable.

import { closeSync, constants, statfsSync } from 'node:fs';
import { open, readdir, realpath, rename, stat, unlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { ifMissing } from '../../model/errors.ts';
import { identityFile } from '../../ports/device.ts';
import { type Allocation, DiskError, type LocalDisk } from '../../ports/disk.ts';
import { DeviceLimiters } from '../linux/call-limiter.ts';
import { outlastingShortage } from '../linux/shortage.ts';
import { type FileSystemTraits, openDiskFile, toDiskError } from './disk-file.ts';
import { syncFolder } from './durable-file.ts';
import { makeFolder } from './mkdir.ts';
import type { SyncFailureMarks } from './sync-failure-marks.ts';

export interface Location {
  readonly folder: string;
  /** A descriptor of the folder, if its path must not be looked up again. */
  readonly held: number | null;
  readonly place: { readonly dev: number; readonly ino: number };
  readonly boot: string;
  readonly traits: FileSystemTraits;
}

export class FolderFiles {
  readonly #where: Location;
  readonly #marks: SyncFailureMarks;
  readonly #root: string;
  /** One set of limiters per folder: register writes are small and urgent, while components have gigabytes to write. */
  readonly #limiters = new Map<string, DeviceLimiters>();
  /** See `LocalDisk.shortages`. */
  shortages = 0;
  #calls = 0;
  #isClosed = false;

  constructor(where: Location, marks: SyncFailureMarks) {
    this.#where = where;
    this.#marks = marks;
    this.#root = where.held === null ? where.folder : `/proc/self/fd/${where.held}`;
  }

  open(name: string, options: Parameters<LocalDisk['open']>[1]) {
    return this.#attempt(`opening ${name}`, name, async () => {
      const path = join(this.#root, checked(name));
      await this.#assertInPlace();
      let flags = constants.O_RDWR | constants.O_NOFOLLOW;
      if (options.create) {
        flags |= constants.O_CREAT;
        await makeFolder(dirname(path));
      }
      const handle = await open(path, flags, 0o600);
      try {
        // Also if the file exists: whoever made it may have been killed before this point.
        if (options.create) await this.#syncPath(name);
        return await openDiskFile(handle, name, this.#limitersOf(name), this.#where.traits);
      } catch (error) {
        await handle.close();
        throw error;
      }
    });
  }

  list(folder: string): Promise<string[]> {
    return this.#attempt(`listing ${folder}`, folder, async () => {
      const names = await namesBelow(this.#root, folder === '' ? '' : checked(folder));
      return names.sort();
    });
  }

  // Removing a file takes as long as discarding all of its data, so it shares the limiter of discards.
  remove(name: string): Promise<void> {
    return this.#limitersOf(name).discards.runAsync(() =>
      this.#attempt(`removing ${name}`, name, async () => {
        const path = join(this.#root, checked(name));
        await unlink(path).catch(ifMissing(null));
        await syncFolder(dirname(path)).catch(ifMissing(null)); // also if an earlier removal was not made durable
      }),
    );
  }

  rename(from: string, to: string): Promise<void> {
    let isMoved = false; // the attempt may be repeated for the syncs
    return this.#attempt(`renaming ${from} to ${to}`, to, async () => {
      const source = join(this.#root, checked(from));
      const target = join(this.#root, checked(to));
      await makeFolder(dirname(target));
      if (!isMoved) await rename(source, target);
      isMoved = true;
      await this.#syncPath(to);
      if (dirname(source) !== dirname(target)) await syncFolder(dirname(source));
    });
  }

  space() {
    try {
      if (this.#isClosed) throw new Error(`${this.#where.folder} is closed`);
      const { bsize, blocks, bfree, bavail, files, ffree } = statfsSync(this.#root);
      // A new replica needs two inodes, and a probe of the device one. Some file systems do not count inodes.
      const hasInodes = files === 0 || ffree >= 3;
      // Counted like `df` does: space that is reserved for root or by a quota cannot be used.
      return {
        totalBytes: bsize * (blocks - bfree + bavail),
        freeBytes: hasInodes ? bsize * bavail : 0,
      };
    } catch (error) {
      throw this.#explained(error, 'reading the free space');
    }
  }

  /** It asks for one file at a time, so a device that hangs holds up only one thread. */
  allocation(folder: string, isWanted?: (name: string) => boolean): Promise<Allocation> {
    return this.#attempt(`measuring ${folder}`, folder, async () => {
      const files = new Map<string, number>();
      for (const name of await namesBelow(this.#root, checked(folder))) {
        if (isWanted?.(name) === false) continue;
        const found = await stat(join(this.#root, name)).catch(ifMissing(null));
        if (found !== null) files.set(name, found.blocks * 512);
      }
      return { files, mountPoint: await mountPointOf(this.#root).catch(() => null) };
    });
  }

  close(unlock: () => void): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    unlock();
    this.#closeAfterCalls();
  }

  /** Closes the folder's descriptor after the last call. If it was closed earlier, a call that still waits for the
   * device would go to whatever folder gets the same number next. */
  #closeAfterCalls(): void {
    if (this.#isClosed && this.#calls === 0 && this.#where.held !== null)
      closeSync(this.#where.held);
  }

  #explained(error: unknown, what: string): DiskError {
    const { kind, message } = toDiskError(error, what);
    return new DiskError(kind, message.replaceAll(this.#root, this.#where.folder), {
      cause: error,
    });
  }

  /** Throws if the folder is not the one that was opened. A copy of the device that is mounted in its place, or over
   * it, has the same files, but files that are open would go on in the old one. */
  async #assertInPlace(): Promise<void> {
    if (this.#where.held !== null) return;
    const { folder, place } = this.#where;
    const { dev, ino } = await stat(folder);
    if (dev === place.dev && ino === place.ino) return;
    await stat(join(folder, identityFile)); // rejects where it was only unmounted
    throw new DiskError('failed', `another device, or a copy of it, has been mounted at ${folder}`);
  }

  /** Makes a file's name durable, and those of all folders from the root to it. */
  async #syncPath(name: string): Promise<void> {
    for (let folder = dirname(name); folder !== '.'; folder = dirname(folder)) {
      await syncFolder(join(this.#root, folder));
    }
    await syncFolder(this.#root);
  }

  #limitersOf(name: string): DeviceLimiters {
    const of = dirname(name);
    return this.#limiters.getOrInsertComputed(
      of,
      () => new DeviceLimiters(() => this.#marks.syncBegan()),
    );
  }

  async #attempt<T>(what: string, name: string, action: () => Promise<T>): Promise<T> {
    if (this.#isClosed) throw new DiskError('failed', `${what}: ${this.#where.folder} is closed`);
    this.#calls += 1;
    try {
      // It waits outside the limiter, which the files that are open need.
      return await outlastingShortage(
        () => this.#limitersOf(name).calls.runAsync(action),
        () => {
          this.shortages += 1;
          return !this.#isClosed;
        },
      );
    } catch (error) {
      throw this.#explained(error, what);
    } finally {
      this.#calls -= 1;
      this.#closeAfterCalls();
    }
  }
}

async function mountPointOf(folder: string): Promise<string> {
  let path = await realpath(folder);
  const { dev } = await stat(path);
  while (path !== '/' && (await stat(dirname(path))).dev === dev) path = dirname(path);
  return path;
}

/** The full names of the files below a folder, without those that begin with a dot, which are internal. */
async function namesBelow(root: string, folder: string): Promise<string[]> {
  const names: string[] = [];
  const entries = await readdir(join(root, folder), { withFileTypes: true }).catch(ifMissing([]));
  for (const entry of entries) {
    if (entry.name.startsWith('.') || entry.name === 'lost+found') continue;
    const name = folder === '' ? entry.name : `${folder}/${entry.name}`;
    if (entry.isDirectory()) names.push(...(await namesBelow(root, name)));
    else if (entry.isFile()) names.push(name);
  }

  return names;
}

/** Returns the name if it can only lead to a place below the root, else throws. Parts that begin with a dot are
 * internal. */
function checked(name: string): string {
  const parts = name.split('/');
  if (parts.some((part) => !/^[A-Za-z0-9_@+=:,-][A-Za-z0-9_@+=:,.-]*$/.test(part))) {
    throw new DiskError('failed', `"${name}" is not a valid file name in the store`);
  }
  return name;
}
