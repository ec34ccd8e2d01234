// Tries each thing that Holdfast will do with a key. A key may not read its own capabilities, so there is no other way.

import { randomUUID } from 'node:crypto';
import type { StorageCheck } from '../../../ports/disk-provider.ts';
import type { Connection } from './connection.ts';
import { isDenied } from './errors.ts';
import { blocklist } from './fence.ts';
import { createImage, listImages } from './images.ts';
import { libraries } from './library.ts';
import { removeImage } from './object-map.ts';
import { PoolMap } from './pool-map.ts';

/** The connection blocklists itself for a second, so it is of no use afterwards. */
export async function checkCapabilities(connection: Connection): Promise<StorageCheck> {
  const image = `holdfast-check-${randomUUID()}`;
  const attempts = {
    async read() {
      await new PoolMap(connection).state(0);
      await connection.assertNamespace();
      await listImages(connection);
    },
    async write() {
      // The admin may want removed disks in Ceph's trash, but not this image.
      libraries().rados.confSet(connection.cluster, 'rbd_move_to_trash_on_remove', 'false');
      await createImage(connection, image, 2 ** 20);
      await removeImage(connection, image);
    },
    blocklist: () => blocklist(connection, connection.address, 1000),
  };
  const denied: StorageCheck['denied'][number][] = [];
  for (const name of ['read', 'write', 'blocklist'] as const) {
    await attempts[name]().catch((error: unknown) => {
      if (!isDenied(error)) throw error;
      denied.push(name);
    });
  }
  return { fsid: connection.fsid, denied };
}
