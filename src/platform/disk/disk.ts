// The `LocalDisk` port on a directory of the file system. Names are validated here, so that no name, wherever it comes
// from, escapes the directory. When a file is created, renamed or removed, its directory is synced too: syncing the
// file alone does not make its name durable.

import { closeSync, constants, open as openDescriptor, statfsSync } from 'node:fs';
import { open, readdir, rename, stat, unlink } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { crc32 } from 'node:zlib';
import { HoldfastError } from '../../model/errors.ts';
import { identityFile } from '../../ports/device.ts';
import { DiskError, type LocalDisk, type SharedDevice } from '../../ports/disk.ts';
import { type BlockDeviceInfo, blockDeviceOf } from '../linux/block-device-info.ts';
import { bootId } from '../linux/boot-id.ts';
import { DeviceLimiters } from '../linux/call-limiter.ts';
import { duplicate } from '../linux/descriptors.ts';
import { disableCopyOnWrite } from '../linux/nocow.ts';
import { isOnZfs } from '../linux/zfs.ts';
import { loadBlockCrcs } from './block-crc.ts';
import { openDiskFile, toDiskError } from './disk-file.ts';
import { syncFolder } from './durable-file.ts';
import { makeFolder } from './mkdir.ts';
import { lockStore } from './store-lock.ts';
import { SyncFailureMarks } from './sync-failure-marks.ts';

const lockName = '.lock';
const blockCrcs = loadBlockCrcs();

export interface NodeDisk extends LocalDisk {
  /** Releases the store, so that another daemon may use it. Close its files first. */
  close(): void;
}

/** Opens the store in this folder exclusively, creating it if needed; rejects with `conflict` while another process has
 * it open.
 *
 * Names are resolved relative to a descriptor of the folder. If its device is unmounted later (`umount --lazy`), a new
 * file still goes to the device, and not to the bare mount point, where no later daemon would find it. Data devices are
 * resolved by path each time instead, to notice when one is unplugged. */
export async function openLocalDisk(folder: string): Promise<NodeDisk> {
  try {
    const outermost = await makeFolder(resolve(folder));
    let parent = dirname(resolve(folder));
    await syncFolder(parent);
    while (outermost !== null && parent.length >= outermost.length) {
      parent = dirname(parent);
      await syncFolder(parent);
    }
  } catch (error) {
    // On a read-only device nothing was made. The host starts without a store, and says why.
    if ((error as NodeJS.ErrnoException).code !== 'EROFS') {
      throw toDiskError(error, `opening the store ${folder}`);
    }
  }
  return locked(folder, () => promisify(openDescriptor)(folder, constants.O_DIRECTORY));
}

/** Opens a data device: a folder that was initialised as one. If it was not, rejects with `missing` and creates
 * nothing, not even a lock, so that an empty mount point stays empty. Otherwise rejects like `openLocalDisk`. */
export async function openDeviceFolder(folder: string): Promise<NodeDisk> {
  try {
    await stat(join(folder, identityFile));
  } catch (error) {
    throw toDiskError(error, `opening the device ${folder}`);
  }
  return openExistingFolder(folder);
}

/** Opens an existing folder for this process alone. */
export async function openExistingFolder(folder: string): Promise<NodeDisk> {
  try {
    return await locked(folder);
  } catch (error) {
    if (error instanceof HoldfastError) throw error;
    throw toDiskError(error, `opening the device ${folder}`);
  }
}

/** Locks and opens the folder. `hold` opens a descriptor of it, if its path must not be looked up again. */
async function locked(folder: string, hold?: () => Promise<number>): Promise<NodeDisk> {
  const lock = await lockStore(join(folder, lockName));
  try {
    await disableCopyOnWrite(folder);
    const device = await blockDeviceOf(folder);
    const boot = await incarnationOf(folder, device);
    const place = await stat(folder); // a device may have several stores
    const marks = new SyncFailureMarks(`${boot}/${place.ino}`, folder);
    const isSeekCheap = !(await isOnZfs(folder));
    const held = (await hold?.()) ?? null;
    const where = { folder, held, place: { dev: place.dev, ino: place.ino }, boot, isSeekCheap };
    return makeDisk(where, marks, marks.losses(), device, () => lock.release());
  } catch (error) {
    lock.release();
    throw toDiskError(error, `opening ${folder}`);
  }
}

/** Identifies how long un-synced writes live: in the page cache of this boot, and for this mount of their file system.
 * A file system that gave up, or whose device was taken out, has lost them when it is mounted again. */
async function incarnationOf(folder: string, device: BlockDeviceInfo | null): Promise<string> {
  const { dev } = await stat(folder);
  const mounting = device?.mountId ?? '';
  return `${bootId()}/${dev.toString(16)}${mounting === '' ? '' : `/${mounting}`}`;
}

interface Location {
  readonly folder: string;
  /** A descriptor of the folder, if its path must not be looked up again. */
  readonly held: number | null;
  readonly place: { readonly dev: number; readonly ino: number };
  readonly boot: string;
  readonly isSeekCheap: boolean;
}

interface SharedFolder extends Location {
  readonly marks: SharedArrayBuffer;
}

/** Opens, in another thread, a folder that this process has locked. Its `incarnation` is not final: only the thread with
 * the lock finds out about losses. */
export function openSharedDevice(shared: SharedDevice): NodeDisk {
  const where = shared as SharedFolder;
  const { folder, boot, place } = where;
  const marks = new SyncFailureMarks(`${boot}/${place.ino}`, folder, where.marks);
  let device: BlockDeviceInfo | null = null;
  blockDeviceOf(folder).then(
    (found) => (device = found),
    () => null,
  );
  const counter = { completedWrites: () => device?.completedWrites() ?? null };
  return makeDisk(where, marks, Promise.resolve(0), counter, () => {});
}

function makeDisk(
  where: Location,
  marks: SyncFailureMarks,
  lossCount: Promise<number>,
  device: Pick<BlockDeviceInfo, 'completedWrites'> | null,
  release: () => void,
): NodeDisk {
  const { folder, held, place, boot, isSeekCheap } = where;
  /** One set of limiters per folder: register writes are small and urgent, while components have gigabytes to write. */
  const limiters = new Map<string, DeviceLimiters>();
  const root = held === null ? folder : `/proc/self/fd/${held}`;
  let incarnation = boot;
  const settled = lossCount.then((losses) => {
    if (losses > 0) incarnation = `${boot}/lost ${losses}`;
  });
  let calls = 0;
  let isClosed = false;

  /** Closes the folder's descriptor after the last call. If it was closed earlier, a call that still waits for the
   * device would go to whatever folder gets the same number next. */
  function closeAfterCalls(): void {
    if (isClosed && calls === 0 && held !== null) closeSync(held);
  }

  function explained(error: unknown, what: string): DiskError {
    const { kind, message } = toDiskError(error, what);
    return new DiskError(kind, message.replaceAll(root, folder), { cause: error });
  }

  /** Throws if the folder is not the one that was opened. A copy of the device that is mounted in its place, or over
   * it, has the same files, but files that are open would go on in the old one. */
  async function assertInPlace(): Promise<void> {
    if (held !== null) return;
    const { dev, ino } = await stat(folder);
    if (dev === place.dev && ino === place.ino) return;
    await stat(join(folder, identityFile)); // rejects where it was only unmounted
    throw new DiskError('failed', `another device, or a copy of it, has been mounted at ${folder}`);
  }

  /** Makes a file's name durable, and those of all folders from the root to it. */
  async function syncPath(name: string): Promise<void> {
    for (let folder = dirname(name); folder !== '.'; folder = dirname(folder)) {
      await syncFolder(join(root, folder));
    }
    await syncFolder(root);
  }

  function limitersOf(name: string): DeviceLimiters {
    const of = dirname(name);
    const known = limiters.get(of) ?? new DeviceLimiters(() => marks.syncBegan());
    limiters.set(of, known);
    return known;
  }

  async function attempt<T>(what: string, name: string, action: () => Promise<T>): Promise<T> {
    if (isClosed) throw new DiskError('failed', `${what}: ${folder} is closed`);
    calls += 1;
    try {
      return await limitersOf(name).calls.runAsync(action);
    } catch (error) {
      throw explained(error, what);
    } finally {
      calls -= 1;
      closeAfterCalls();
    }
  }

  return {
    crc32,
    blockCrcs,
    get incarnation() {
      return incarnation;
    },
    suspects: marks,
    settled,
    close() {
      if (isClosed) return;
      isClosed = true;
      release();
      closeAfterCalls();
    },
    open: (name, options) =>
      attempt(`opening ${name}`, name, async () => {
        const path = join(root, checked(name));
        await assertInPlace();
        let flags = constants.O_RDWR | constants.O_NOFOLLOW;
        if (options.create) {
          flags |= constants.O_CREAT;
          await makeFolder(dirname(path));
        }
        const handle = await open(path, flags, 0o600);
        try {
          // Also if the file exists: whoever made it may have been killed before this point.
          if (options.create) await syncPath(name);
          return await openDiskFile(handle, name, limitersOf(name), isSeekCheap);
        } catch (error) {
          await handle.close();
          throw error;
        }
      }),
    list: (folder) =>
      attempt(`listing ${folder}`, folder, async () => {
        const names = await namesBelow(root, folder === '' ? '' : checked(folder));
        return names.sort();
      }),
    // Removing a file takes as long as discarding all of its data, so it shares the limiter of discards.
    remove: (name) =>
      limitersOf(name).discards.runAsync(() =>
        attempt(`removing ${name}`, name, async () => {
          const path = join(root, checked(name));
          try {
            await unlink(path);
          } catch (error) {
            if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
          }
          try {
            await syncFolder(dirname(path)); // also if an earlier removal was not made durable
          } catch (error) {
            if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
          }
        }),
      ),
    rename: (from, to) =>
      attempt(`renaming ${from} to ${to}`, to, async () => {
        const source = join(root, checked(from));
        const target = join(root, checked(to));
        await makeFolder(dirname(target));
        await rename(source, target);
        await syncPath(to);
        if (dirname(source) !== dirname(target)) await syncFolder(dirname(source));
      }),
    space() {
      try {
        if (isClosed) throw new Error(`${folder} is closed`);
        const { bsize, blocks, bfree, bavail, files, ffree } = statfsSync(root);
        // Without a free inode no file can be created; some file systems do not count inodes.
        const hasInodes = files === 0 || ffree > 0;
        // Counted like `df` does: space that is reserved for root or by a quota cannot be used.
        return {
          totalBytes: bsize * (blocks - bfree + bavail),
          freeBytes: hasInodes ? bsize * bavail : 0,
        };
      } catch (error) {
        throw explained(error, 'reading the free space');
      }
    },
    completedWrites: () => device?.completedWrites() ?? null,
    share: (): SharedFolder => ({
      ...where,
      held: held === null ? null : duplicate(held),
      marks: marks.memory,
    }),
  };
}

/** The full names of the files below a folder, without those that begin with a dot, which are internal. */
async function namesBelow(root: string, folder: string): Promise<string[]> {
  const names: string[] = [];
  try {
    for (const entry of await readdir(join(root, folder), { withFileTypes: true })) {
      if (entry.name.startsWith('.') || entry.name === 'lost+found') continue;
      const name = folder === '' ? entry.name : `${folder}/${entry.name}`;
      if (entry.isDirectory()) names.push(...(await namesBelow(root, name)));
      else if (entry.isFile()) names.push(name);
    }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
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
