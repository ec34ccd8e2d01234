// Lists and removes RBD snapshots. With an object map, librbd passes a removal to the guest that owns the exclusive lock, where it waits
// like a write while the pool is full. The steps of librbd that free the space are then taken here: the snapshot goes to
// the image's trash, where it can get no further clone, and its id is released, so that the OSDs delete its data.

import { HoldfastError } from '../../../model/errors.ts';
import type { Connection } from './connection.ts';
import type { Session } from './connector.ts';
import { errno, hasErrno, must } from './errors.ts';
import { changeHeader, encoded, headerOf, lockersOf } from './header.ts';
import { watchersOf, withImage, withRoom } from './images.ts';
import { type Handle, libraries, stringAt } from './library.ts';

/** sizeof(rbd_snap_info_t), and the offset of its name. */
const snapshotInfo = { bytes: 24, name: 16 };
/** RBD_SNAP_NAMESPACE_TYPE_* */
const namespaces = { user: 0, trash: 2 };

interface Snapshot {
  readonly id: bigint;
  readonly name: string;
  readonly namespace: number;
}

export async function snapshotNames(image: Handle): Promise<string[]> {
  const all = await snapshotsOf(image);
  return all.filter(({ namespace }) => namespace === namespaces.user).map(({ name }) => name);
}

export async function removeSnapshot(
  { connection, map }: Session,
  name: string,
  snapshot: string,
): Promise<void> {
  const { rados, rbd } = libraries();
  const action = `remove snapshot ${name}@${snapshot}`;
  const check = (result: number): void => {
    if (result === -errno.EBUSY) {
      throw new HoldfastError('conflict', `snapshot ${name}@${snapshot} is protected`);
    }
    if (result !== -errno.ENOENT && result !== -errno.EEXIST) must(result, action);
  };
  const remove = async (image: Handle): Promise<void> => {
    const header = await headerOf(connection, name);
    const all = await snapshotsOf(image);
    const named = all.find((one) => one.namespace === namespaces.user && one.name === snapshot);
    const trashed = all.filter(({ namespace }) => namespace === namespaces.trash);
    const isStalled =
      (await hasLiveOwner(connection, header, image)) && (await map.state(0)).full !== null;
    if (named !== undefined && isStalled) {
      check(await changeHeader(connection, header, 'snapshot_trash_add', [named.id]));
      trashed.push(named);
    } else if (named !== undefined) check(await rbd.removeSnapshot(image, snapshot));
    for (const { id } of trashed) {
      if (await hasClones(connection, header, id)) continue;
      if (isStalled) check(await rados.releaseSnapshotId(await dataPoolOf(connection, image), id));
      else check(await rbd.removeSnapshotById(image, id));
    }
  };
  await withImage(connection, name, 'write', remove).catch((error: unknown) => {
    if (!hasErrno(error, errno.ENOENT)) throw error;
  });
}

async function hasLiveOwner(
  connection: Connection,
  header: string,
  image: Handle,
): Promise<boolean> {
  const lockers = await lockersOf(connection, header);
  const watchers = lockers.length === 0 ? [] : await watchersOf(image);
  return lockers.some(({ address }) => watchers.includes(address));
}

async function dataPoolOf(connection: Connection, image: Handle): Promise<Handle> {
  const id = must(await libraries().rbd.dataPoolId(image), "read an image's data pool");
  return await connection.poolById(id);
}

export async function snapshotsOf(image: Handle): Promise<Snapshot[]> {
  const { rbd } = libraries();
  const action = 'list the snapshots of an image';
  const listed = await withRoom(action, async (bytes) => {
    const list = Buffer.alloc(bytes);
    const count = await rbd.snapshots(image, list, [Math.floor(bytes / snapshotInfo.bytes)]);
    const read = (): Omit<Snapshot, 'namespace'>[] => {
      const found = Array.from({ length: count }, (_, index) => ({
        id: list.readBigUInt64LE(index * snapshotInfo.bytes),
        name: stringAt(list.readBigUInt64LE(index * snapshotInfo.bytes + snapshotInfo.name)),
      }));
      rbd.freeSnapshots(list);
      return found;
    };
    return [count, read];
  });
  const snapshots: Snapshot[] = [];
  for (const one of listed) {
    const namespace: [number] = [0];
    const result = await rbd.snapshotNamespace(image, one.id, namespace);
    if (result === -errno.ENOENT) continue;
    must(result, action);
    snapshots.push({ ...one, namespace: namespace[0] });
  }
  return snapshots;
}

async function hasClones({ io }: Connection, header: string, id: bigint): Promise<boolean> {
  const [input, count] = [encoded(id), Buffer.alloc(4)];
  const buffers = [input, input.length, count, count.length];
  const result = await libraries().rados.exec(io, header, 'rbd', 'children_list', ...buffers);
  // The answer is the number of clones, and then their names, for which there is no room.
  if (result === -errno.ERANGE) return true;
  if (result === -errno.ENOENT) return false;
  must(result, 'list the clones of a snapshot');
  return count.readUInt32LE() > 0;
}
