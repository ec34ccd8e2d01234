// Operations on RBD images. Wherever it can be, an image is opened read-only: such a client is no watcher, so nobody
// takes it for a guest, and it never asks for the exclusive lock.

import { HoldfastError } from '../../../model/errors.ts';
import type { ImageDescription } from '../../../ports/disk-provider.ts';
import { type Connection, plainAddress } from './connection.ts';
import { errno, hasErrno, must } from './errors.ts';
import { type Handle, libraries, stringAt, stringsIn } from './library.ts';

/** sizeof(rbd_image_watcher_t): the address, an id and a cookie. */
const watcherBytes = 24;
const metadataPage = 64;
const features = { layering: 1, exclusiveLock: 4, deepFlatten: 32 };
/** The VM's lock and the blocklist keep writers apart. RBD's own lock would add a fence to each live migration. */
const newFeatures = features.layering | features.deepFlatten;

export async function openImage(
  { io }: Connection,
  name: string,
  readOnly: boolean,
  snapshot: string | null = null,
): Promise<Handle> {
  const { rbd } = libraries();
  const image: [Handle | null] = [null];
  const action = `open image ${name}${snapshot === null ? '' : `@${snapshot}`}`;
  must(await (readOnly ? rbd.openReadOnly : rbd.open)(io, name, image, snapshot), action);
  return image[0] as Handle;
}

export async function withImage<T>(
  connection: Connection,
  name: string,
  mode: 'read' | 'write',
  work: (image: Handle) => Promise<T>,
): Promise<T> {
  const image = await openImage(connection, name, mode === 'read');
  try {
    return await work(image);
  } finally {
    await libraries().rbd.close(image);
  }
}

function assertSize(sizeBytes: number): void {
  if (Number.isSafeInteger(sizeBytes) && sizeBytes > 0) return;
  throw new HoldfastError('bad-request', `an image cannot have ${sizeBytes} bytes`);
}

export async function createImage(
  { io }: Connection,
  name: string,
  sizeBytes: number,
): Promise<void> {
  assertSize(sizeBytes);
  if (!/^[^\0/@]+$/.test(name)) {
    throw new HoldfastError('bad-request', `${JSON.stringify(name)} is no name for an image`);
  }
  must(await libraries().rbd.create(io, name, sizeBytes, newFeatures, [0]), `create image ${name}`);
}

export async function removeImage({ io }: Connection, name: string): Promise<void> {
  const result = await libraries().rbd.remove(io, name);
  if (result !== -errno.ENOENT) must(result, `remove image ${name}`);
}

export async function removeSnapshot(
  connection: Connection,
  name: string,
  snapshot: string,
): Promise<void> {
  try {
    await withImage(connection, name, 'write', async (image) => {
      const result = await libraries().rbd.removeSnapshot(image, snapshot);
      if (result === -errno.EBUSY) {
        throw new HoldfastError('conflict', `snapshot ${name}@${snapshot} is protected`);
      }
      must(result, `remove snapshot ${name}@${snapshot}`);
    });
  } catch (error) {
    if (!hasErrno(error, errno.ENOENT)) throw error;
  }
}

export async function sizeOf(image: Handle): Promise<number> {
  const bytes = [0];
  must(await libraries().rbd.size(image, bytes), 'read the size of an image');
  return Number(bytes[0]);
}

export async function describeImage(image: Handle): Promise<ImageDescription> {
  const bits = [0];
  must(await libraries().rbd.features(image, bits), 'read the features of an image');
  const hasExclusiveLock = (Number(bits[0]) & features.exclusiveLock) !== 0;
  return { sizeBytes: await sizeOf(image), hasExclusiveLock };
}

/** Calls a function that fills buffers, with larger ones until they suffice. */
async function withRoom<T>(
  action: string,
  call: (bytes: number) => Promise<readonly [result: number, read: () => T]>,
): Promise<T> {
  for (let bytes = 2 ** 14; ; bytes *= 8) {
    const [result, read] = await call(bytes);
    if (result === -errno.ERANGE) continue;
    must(result, action);
    return read();
  }
}

export function listImages({ io }: Connection): Promise<string[]> {
  return withRoom('list the images', async (bytes) => {
    const names = Buffer.alloc(bytes);
    const result = await libraries().rbd.list(io, names, [bytes]);
    return [result, () => stringsIn(names, result).filter((name) => name !== '')];
  });
}

export function watchersOf(image: Handle): Promise<string[]> {
  const { rbd } = libraries();
  return withRoom('list the clients of an image', async (bytes) => {
    const watchers = Buffer.alloc(bytes);
    const count: [number] = [Math.floor(bytes / watcherBytes)];
    const read = (): string[] => {
      const addresses = Array.from({ length: count[0] }, (_, index) =>
        stringAt(watchers.readBigUInt64LE(index * watcherBytes)),
      );
      rbd.freeWatchers(watchers, count[0]);
      return [...new Set(addresses.map(plainAddress))];
    };
    return [await rbd.watchers(image, watchers, count), read];
  });
}

export async function metadataOf(image: Handle, prefix: string): Promise<Record<string, string>> {
  const entries: [string, string][] = [];
  for (let after = ''; ; ) {
    const page = await withRoom('read the metadata of an image', async (bytes) => {
      const [keys, values] = [Buffer.alloc(bytes), Buffer.alloc(bytes)];
      const [keysBytes, valuesBytes]: [[number], [number]] = [[bytes], [bytes]];
      const buffers = [keys, keysBytes, values, valuesBytes];
      const read = (): [string, string][] => {
        const texts = stringsIn(values, valuesBytes[0]);
        return stringsIn(keys, keysBytes[0]).map((key, index) => [key, texts[index] ?? '']);
      };
      return [await libraries().rbd.metadata(image, after, metadataPage, ...buffers), read];
    });
    entries.push(...page.filter(([key]) => key.startsWith(prefix)));
    if (page.length < metadataPage) return Object.fromEntries(entries);
    after = page.at(-1)?.[0] ?? '';
  }
}

export function imageIdOf(connection: Connection, name: string): Promise<string> {
  return withImage(connection, name, 'read', async (image) => {
    const id = Buffer.alloc(256);
    must(libraries().rbd.id(image, id, id.length), `use image ${name}, which must have format 2`);
    return stringsIn(id, id.length)[0] ?? '';
  });
}

/** The object that holds an image's metadata, watchers and lock. */
export async function headerOf(connection: Connection, name: string): Promise<string> {
  return `rbd_header.${await imageIdOf(connection, name)}`;
}

/** Ceph's encoding of a number, or of a string with its length. */
function encoded(value: number | string): Buffer {
  if (typeof value === 'string') {
    return Buffer.concat([encoded(Buffer.byteLength(value)), Buffer.from(value)]);
  }
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(value);
  return bytes;
}

/**
 * Calls the methods of the OSDs' rbd class that `rbd_metadata_set` ends in. That function itself needs the exclusive lock
 * or its owner: it would wait for a paused guest, and blocklist it after half a minute.
 */
export async function setMetadata(
  connection: Connection,
  name: string,
  values: Readonly<Record<string, string | null>>,
): Promise<void> {
  const { rados } = libraries();
  const header = await headerOf(connection, name);
  for (const [key, value] of Object.entries(values)) {
    const input = Buffer.concat((value === null ? [key] : [1, key, value]).map(encoded));
    const write = rados.newWrite();
    rados.assertExists(write);
    const method = value === null ? 'metadata_remove' : 'metadata_set';
    rados.addExec(write, 'rbd', method, input, input.length, null);
    const result = await rados.operate(write, connection.io, header, null, 0);
    rados.releaseWrite(write);
    must(result, `write the metadata of image ${name}`);
  }
}

export interface Locker {
  readonly client: string;
  readonly cookie: string;
  readonly address: string;
}

export const lockName = 'rbd_lock';

export function lockersOf({ io }: Connection, header: string): Promise<Locker[]> {
  return withRoom('read the lock of an image', async (bytes) => {
    const lists = Array.from({ length: 4 }, () => [Buffer.alloc(bytes), [bytes]] as const);
    const result = await libraries().rados.listLockers(io, header, lockName, [0], ...lists.flat());
    const read = (): Locker[] => {
      const [, clients = [], cookies = [], addresses = []] = lists.map(([list]) =>
        stringsIn(list, bytes),
      );
      return clients.slice(0, result).map((client, index) => ({
        client,
        cookie: cookies[index] ?? '',
        address: plainAddress(addresses[index] ?? ''),
      }));
    };
    return [result, read];
  });
}
