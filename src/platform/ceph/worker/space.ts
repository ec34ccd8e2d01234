// Counts the space of an image and its snapshots in their object maps, which have two bits for each RADOS object. librbd's own
// way would call back into this process once for each object.

import type { ImageSpace } from '../../../ports/disk-provider.ts';
import type { Connection } from './connection.ts';
import { encoded } from './header.ts';
import { features, hasFeature, imageIdOf, withImage, withRoom } from './images.ts';
import { libraries } from './library.ts';
import { snapshotsOf } from './snapshots.ts';

/** CEPH_NOSNAP, the id of the image's present state. */
const headId = 2n ** 64n - 2n;
/** Where an encoded map has its number of objects, and where their states begin. */
const mapOffsets = { count: 10, states: 18 };

/** For each byte of a map, how many of its four objects are in one of these states. */
const countsOf = (...states: number[]): Uint8Array =>
  Uint8Array.from(
    { length: 256 },
    (_, byte) => [0, 2, 4, 6].filter((shift) => states.includes((byte >> shift) & 3)).length,
  );
/** The states are 0: absent, 1: written since the previous snapshot, 2: being deleted, 3: unchanged since that snapshot. */
const counts = { existing: countsOf(1, 3), written: countsOf(1) };

export async function spaceOf(connection: Connection, name: string): Promise<ImageSpace | null> {
  const snapshots = await withImage(connection, name, 'read', async (image) =>
    (await hasFeature(image, features.fastDiff)) ? snapshotsOf(image) : null,
  );
  if (snapshots === null) return null;
  snapshots.sort((a, b) => Number(a.id - b.id));
  const imageId = await imageIdOf(connection, name);
  const ask = (object: string, method: string, input: Buffer): Promise<Buffer> =>
    withRoom(`measure image ${name}`, async (bytes) => {
      const output = Buffer.alloc(bytes);
      const buffers = [input, input.length, output, bytes];
      const result = await libraries().rados.exec(connection.io, object, 'rbd', method, ...buffers);
      return [result, () => output];
    });
  const header = `rbd_header.${imageId}`;
  const objectBytes = 2 ** (await ask(header, 'get_size', encoded(headId))).readUInt8();
  const sizes: number[] = [];
  for (const id of [...snapshots.map((one) => one.id), headId]) {
    // Each flag says that a map is invalid.
    if ((await ask(header, 'get_flags', encoded(id))).readBigUInt64LE() !== 0n) return null;
    const suffix = id === headId ? '' : `.${id.toString(16).padStart(16, '0')}`;
    const map = await ask(`rbd_object_map.${imageId}${suffix}`, 'object_map_load', Buffer.alloc(1));
    sizes.push(objectBytes * countIn(map, sizes.length === 0 ? counts.existing : counts.written));
  }
  return {
    totalBytes: sizes.reduce((total, bytes) => total + bytes),
    afterSnapshots: snapshots.map((one, index) => [one.name, sizes[index + 1] ?? 0]),
  };
}

function countIn(map: Buffer, perByte: Uint8Array): number {
  const objects = Number(map.readBigUInt64LE(mapOffsets.count));
  const end = mapOffsets.states + Math.ceil(objects / 4);
  let count = 0;
  for (let at = mapOffsets.states; at < end; at += 1) count += perByte[map[at] ?? 0] ?? 0;
  return count;
}
