// Operations on RBD images. Wherever it can be, an image is opened read-only: such a client is no watcher, so nobody
// takes it for a guest, and it never asks for the exclusive lock.

import { HoldfastError } from '../../../model/errors.ts';
import type { ImageDescription } from '../../../ports/disk-provider.ts';
import { type Connection, plainAddress } from './connection.ts';
import { errno, must } from './errors.ts';
import { type Handle, libraries, stringAt, stringsIn } from './library.ts';

/** sizeof(rbd_image_watcher_t): the address, an id and a cookie. */
const watcherBytes = 24;
const metadataPage = 64;
export const features = {
  layering: 1,
  exclusiveLock: 4,
  objectMap: 8,
  fastDiff: 16,
  deepFlatten: 32,
};
/** Ceph's default features. The object map needs the exclusive lock. */
export const newFeatures =
  features.layering |
  features.deepFlatten |
  features.exclusiveLock |
  features.objectMap |
  features.fastDiff;
/** sizeof(rbd_linked_image_spec_t) and sizeof(rbd_snap_spec_t) */
const parentBytes = { image: 48, snapshot: 24 };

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

export function assertName(name: string): void {
  if (/^[^\0/@]+$/.test(name)) return;
  throw new HoldfastError('bad-request', `${JSON.stringify(name)} is no name for an image`);
}

export async function createImage(
  { io }: Connection,
  name: string,
  sizeBytes: number,
): Promise<void> {
  assertSize(sizeBytes);
  assertName(name);
  must(await libraries().rbd.create(io, name, sizeBytes, newFeatures, [0]), `create image ${name}`);
}

export async function sizeOf(image: Handle): Promise<number> {
  const bytes = [0];
  must(await libraries().rbd.size(image, bytes), 'read the size of an image');
  return Number(bytes[0]);
}

export async function hasFeature(image: Handle, feature: number): Promise<boolean> {
  const bits = [0];
  must(await libraries().rbd.features(image, bits), 'read the features of an image');
  return (Number(bits[0]) & feature) !== 0;
}

export async function hasParent(image: Handle): Promise<boolean> {
  const { rbd } = libraries();
  const [parent, snapshot] = [Buffer.alloc(parentBytes.image), Buffer.alloc(parentBytes.snapshot)];
  const result = await rbd.parent(image, parent, snapshot);
  if (result === -errno.ENOENT) return false;
  must(result, "read an image's parent");
  rbd.freeParent(parent);
  rbd.freeSnapshot(snapshot);
  return true;
}

async function snapshotCountOf(image: Handle): Promise<number> {
  // Without room for the list, librbd says how many entries it needs: one for each snapshot, and one for the end.
  const entries: [number] = [0];
  const result = await libraries().rbd.snapshots(image, Buffer.alloc(1), entries);
  if (result !== -errno.ERANGE) must(result, 'count the snapshots of an image');
  return Math.max(0, entries[0] - 1);
}

export async function describeImage(image: Handle): Promise<ImageDescription> {
  return {
    sizeBytes: await sizeOf(image),
    hasExclusiveLock: await hasFeature(image, features.exclusiveLock),
    isLinked: await hasParent(image),
    snapshotCount: await snapshotCountOf(image),
  };
}

/** Calls a function that fills buffers, with larger ones until they suffice. */
export async function withRoom<T>(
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
  for (let after = ''; ;) {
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
