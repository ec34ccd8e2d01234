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
 * interruption it would therefore skip the objects that were created since the snapshot, and their data would stay. So the
 * map is rebuilt from the objects before a second attempt.
 */
export async function rollBack(
  connection: Connection,
  name: string,
  image: Handle,
  snapshot: string,
): Promise<void> {
  const { rbd } = libraries();
  const hasMap = await hasFeature(image, features.objectMap);
  if (hasMap && rollBackKey in (await metadataOf(image, rollBackKey))) {
    const result = await withProgress(
      () => 0,
      (ignore) => rbd.rebuildObjectMap(image, ignore, null),
    );
    must(result, `rebuild the object map of image ${name}`);
  }
  if (hasMap) await setMetadata(connection, name, { [rollBackKey]: snapshot });
  must(await rbd.rollBack(image, snapshot), `restore snapshot ${snapshot} of image ${name}`);
  if (hasMap) await setMetadata(connection, name, { [rollBackKey]: null });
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
