// The `LocalDisk` port on a directory of the file system: locks the directory, and shares it between threads.

import { hash, subtle } from 'node:crypto';
import { constants, open as openDescriptor } from 'node:fs';
import { stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { crc32 } from 'node:zlib';
import type { Encryption } from '../../model/device.ts';
import { HoldfastError } from '../../model/errors.ts';
import { identityFile } from '../../ports/device.ts';
import { type LocalDisk, type SharedDevice } from '../../ports/disk.ts';
import { watchEncryption } from '../encryption/folders.ts';
import { type BlockDeviceInfo, blockDeviceOf } from '../linux/block-device-info.ts';
import { bootId } from '../linux/boot-id.ts';
import { duplicate } from '../linux/descriptors.ts';
import { reservesAroundWrites, shredsScatteredWrites } from '../linux/fallocate.ts';
import { suitsRing } from '../linux/io-uring.ts';
import { disableCopyOnWrite } from '../linux/nocow.ts';
import { outlastingShortage } from '../linux/shortage.ts';
import { canWriteBack } from '../linux/sync-file-range.ts';
import { isOnZfs } from '../linux/zfs.ts';
import { loadBlockCrcs } from './block-crc.ts';
import { toDiskError } from './disk-file.ts';
import { syncFolder } from './durable-file.ts';
import { FolderFiles, type Location } from './folder-files.ts';
import { makeFolder } from './mkdir.ts';
import { lockName, lockStore } from './store-lock.ts';
import { SyncFailureMarks } from './sync-failure-marks.ts';

const blockCrcs = loadBlockCrcs();
/** `subtle` works in libuv's pool of threads. A few blocks are hashed faster than they are handed over. */
const strongHash = async (bytes: Uint8Array): Promise<Uint8Array> =>
  bytes.length <= 16 * 1024
    ? hash('sha256', bytes, 'buffer')
    : new Uint8Array(await subtle.digest('SHA-256', bytes as Uint8Array<ArrayBuffer>));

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
    return await outlastingShortage(() => locked(folder));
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
    const traits = {
      isSeekCheap: !(await isOnZfs(folder)),
      reservesAround: await reservesAroundWrites(folder),
      shreds: await shredsScatteredWrites(folder),
      suitsRing: await suitsRing(folder),
      canWriteBack: await canWriteBack(folder),
    };
    const encryption = await watchEncryption(folder);
    const held = (await hold?.()) ?? null;
    const where = { folder, held, place: { dev: place.dev, ino: place.ino }, boot, traits };
    return makeDisk(where, marks, marks.losses(), device, encryption, () => lock.release());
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
  return makeDisk(
    where,
    marks,
    Promise.resolve(0),
    counter,
    () => 'unknown',
    () => {},
  );
}

function makeDisk(
  where: Location,
  marks: SyncFailureMarks,
  lossCount: Promise<number>,
  device: Pick<BlockDeviceInfo, 'completedWrites'> | null,
  encryption: () => Encryption,
  release: () => void,
): NodeDisk {
  const { held, boot } = where;
  const files = new FolderFiles(where, marks);
  let incarnation = boot;
  const settled = lossCount.then((losses) => {
    if (losses > 0) incarnation = `${boot}/lost ${losses}`;
  });
  return {
    crc32,
    blockCrcs,
    strongHash,
    get incarnation() {
      return incarnation;
    },
    suspects: marks,
    settled,
    close: () => files.close(release),
    open: (name, options) => files.open(name, options),
    list: (folder) => files.list(folder),
    remove: (name) => files.remove(name),
    rename: (from, to) => files.rename(from, to),
    space: () => files.space(),
    allocation: (folder, isWanted) => files.allocation(folder, isWanted),
    shortages: () => files.shortages,
    completedWrites: () => device?.completedWrites() ?? null,
    encryption,
    share: (): SharedFolder => ({
      ...where,
      held: held === null ? null : duplicate(held),
      marks: marks.memory,
    }),
  };
}
