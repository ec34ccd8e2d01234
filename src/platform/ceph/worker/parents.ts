// The parent of a linked clone, which may be in another pool or namespace, or in Ceph's trash.

import type { Connection } from './connection.ts';
import { errno, must } from './errors.ts';
import { silentOwner } from './header.ts';
import { type Handle, libraries, stringAt } from './library.ts';

/** Sizes of rbd_linked_image_spec_t and rbd_snap_spec_t, and the offsets of the former's fields. */
const parentSpec = { bytes: 48, snapshotBytes: 24, poolId: 0, namespace: 16, imageId: 24 };
const action = "read an image's parent";

interface OpenParent {
  readonly pool: number;
  readonly id: string;
  readonly io: Handle;
  readonly image: Handle;
}

/** Opens the parent for reading. Null: the image has none. */
export async function withParent<T>(
  connection: Connection,
  child: Handle,
  work: (parent: OpenParent) => Promise<T>,
): Promise<T | null> {
  const { rados, rbd } = libraries();
  const parent = await parentOf(child);
  if (parent === null) return null;
  const [io, opened]: [[Handle | null], [Handle | null]] = [[null], [null]];
  must(await rados.openPoolById(connection.cluster, parent.pool, io), action);
  try {
    rados.useNamespace(io[0], parent.namespace);
    must(await rbd.openReadOnlyById(io[0], parent.id, opened, null), action);
    return await work({ ...parent, io: io[0] as Handle, image: opened[0] as Handle });
  } finally {
    if (opened[0] !== null) await rbd.close(opened[0]);
    rados.closePool(io[0]);
  }
}

export function silentParentOwner(connection: Connection, child: Handle): Promise<string | null> {
  return withParent(connection, child, ({ id, io, image }) =>
    silentOwner({ io }, `rbd_header.${id}`, image),
  );
}

async function parentOf(
  image: Handle,
): Promise<{ pool: number; namespace: string; id: string } | null> {
  const { rbd } = libraries();
  const [spec, snapshot] = [Buffer.alloc(parentSpec.bytes), Buffer.alloc(parentSpec.snapshotBytes)];
  const result = await rbd.parent(image, spec, snapshot);
  if (result === -errno.ENOENT) return null;
  must(result, "read an image's parent");
  const parent = {
    pool: Number(spec.readBigInt64LE(parentSpec.poolId)),
    namespace: stringAt(spec.readBigUInt64LE(parentSpec.namespace)),
    id: stringAt(spec.readBigUInt64LE(parentSpec.imageId)),
  };
  rbd.freeParent(spec);
  rbd.freeSnapshot(snapshot);
  return parent;
}
