// What depends on an image's object map, the table of its objects that exist. See docs/internals/protocols/ceph.md,
// "The object map".

import { metadataPrefix } from '../../../model/storage/image-metadata.ts';
import type { Connection } from './connection.ts';
import { errno, must } from './errors.ts';
import { headerOf, lockersOf, setMetadata } from './header.ts';
import { features, hasFeature, imageIdOf, metadataOf, withImage } from './images.ts';
import { type Handle, libraries, withProgress } from './library.ts';

/** In the image's metadata while a rollback is under way. */
const rollBackKey = `${metadataPrefix}rollback`;

/**
 * librbd first replaces the object map by the snapshot's, and then skips each object that neither map has. After an
 * interruption the map therefore lacks the objects that were created since the snapshot. A second attempt would leave their
 * data in the image, and a removal would leave it in the pool.
 */
async function isMapIncomplete(image: Handle): Promise<boolean> {
  const isInterrupted = rollBackKey in (await metadataOf(image, rollBackKey));
  return isInterrupted && (await hasFeature(image, features.objectMap));
}

async function rebuildMap(image: Handle): Promise<void> {
  const result = await withProgress(
    () => 0,
    (ignore) => libraries().rbd.rebuildObjectMap(image, ignore, null),
  );
  must(result, 'rebuild the object map of an image');
}

export async function rollBack(
  connection: Connection,
  name: string,
  image: Handle,
  snapshot: string,
): Promise<void> {
  if (await isMapIncomplete(image)) await rebuildMap(image);
  await setMetadata(connection, name, { [rollBackKey]: snapshot });
  const result = await libraries().rbd.rollBack(image, snapshot);
  must(result, `restore snapshot ${snapshot} of image ${name}`);
  await setMetadata(connection, name, { [rollBackKey]: null });
}

export async function removeImage(connection: Connection, name: string): Promise<void> {
  // What an interrupted creation or removal has left cannot be opened, and is removed all the same.
  if (await withImage(connection, name, 'read', isMapIncomplete).catch(() => false)) {
    await withImage(connection, name, 'write', rebuildMap);
  }
  const result = await libraries().rbd.remove(connection.io, name);
  if (result !== -errno.ENOENT) must(result, `remove image ${name}`);
}

/** A client must own the exclusive lock to write, and locks the object map when it takes that. This gives the map's RADOS
 * object a new version. */
export async function stampOf(connection: Connection, name: string): Promise<string | null> {
  const hasMap = (image: Handle): Promise<boolean> => hasFeature(image, features.objectMap);
  if (!(await withImage(connection, name, 'read', hasMap))) return null;
  const id = await imageIdOf(connection, name);
  // The version is read first: an owner that is not found below raises it when it unlocks the map.
  const version = await versionOf(connection, `rbd_object_map.${id}`);
  const lockers = await lockersOf(connection, await headerOf(connection, name));
  return version === null || lockers.length > 0 ? null : `${connection.fsid}/${id}/${version}`;
}

async function versionOf({ io }: Connection, object: string): Promise<bigint | null> {
  const { rados } = libraries();
  const action = `read the version of ${object}`;
  const made: [Handle | null] = [null];
  must(rados.newCompletion(null, null, made), action);
  const [completion] = made;
  try {
    must(rados.startStat(io, object, completion, null, null), action);
    await rados.waitForCompletion(completion);
    const result = rados.resultOf(completion);
    if (result === -errno.ENOENT) return null;
    must(result, action);
    return BigInt(rados.versionOf(completion));
  } finally {
    rados.releaseCompletion(completion);
  }
}
