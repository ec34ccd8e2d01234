// The header object of an RBD image, which holds its metadata, watchers and exclusive lock. These calls go to it through
// librados, because librbd would ask the lock's owner, and so wait for a guest that is paused.

import { type Connection, plainAddress } from './connection.ts';
import { must } from './errors.ts';
import { imageIdOf, watchersOf, withRoom } from './images.ts';
import { type Handle, libraries, stringsIn } from './library.ts';

export async function headerOf(connection: Connection, name: string): Promise<string> {
  return `rbd_header.${await imageIdOf(connection, name)}`;
}

type Argument = number | bigint | string;

/** Ceph's encoding of a number of 32 bits, of a bigint of 64, or of a string with its length. */
export function encoded(value: Argument): Buffer {
  if (typeof value === 'string') {
    return Buffer.concat([encoded(Buffer.byteLength(value)), Buffer.from(value)]);
  }
  const bytes = Buffer.alloc(typeof value === 'number' ? 4 : 8);
  if (typeof value === 'number') bytes.writeUInt32LE(value);
  else bytes.writeBigUInt64LE(value);
  return bytes;
}

/** Calls a method of the OSDs' rbd class that changes the header. Resolves with its result, which may be an error number. */
export async function changeHeader(
  { io }: Connection,
  header: string,
  method: string,
  args: readonly Argument[],
): Promise<number> {
  const { rados } = libraries();
  const input = Buffer.concat(args.map(encoded));
  const write = rados.newWrite();
  rados.assertExists(write);
  rados.addExec(write, 'rbd', method, input, input.length, null);
  const result = await rados.operate(write, io, header, null, 0);
  rados.releaseWrite(write);
  return result;
}

export async function setMetadata(
  connection: Connection,
  name: string,
  values: Readonly<Record<string, string | null>>,
): Promise<void> {
  const header = await headerOf(connection, name);
  for (const [key, value] of Object.entries(values)) {
    const result = await (value === null
      ? changeHeader(connection, header, 'metadata_remove', [key])
      : changeHeader(connection, header, 'metadata_set', [1, key, value]));
    must(result, `write the metadata of image ${name}`);
  }
}

/** Sets options for all clients of one of Holdfast's own images. They prevail even over `rbd config pool set`. */
export function pinOptions(connection: Connection, name: string): Promise<void> {
  return setMetadata(connection, name, {
    // A client that breaks the lock of an owner without a watch would blocklist that owner, which may be a guest that only waits.
    conf_rbd_blocklist_on_break_lock: 'false',
    // A failover would lose the writes in a host's cache.
    conf_rbd_cache: 'false',
    conf_rbd_persistent_cache_mode: 'disabled',
  });
}

export interface Locker {
  readonly client: string;
  readonly cookie: string;
  readonly address: string;
}

export const lockName = 'rbd_lock';

export function lockersOf({ io }: Pick<Connection, 'io'>, header: string): Promise<Locker[]> {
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

/** The address of the exclusive lock's owner, if that client has lost its watch. */
export async function silentOwner(
  pool: Pick<Connection, 'io'>,
  header: string,
  image: Handle,
): Promise<string | null> {
  // A lock from `rbd lock add` has the same name, but another cookie. It needs no watch, and librbd never breaks it.
  const read = async () =>
    (await lockersOf(pool, header)).find(({ cookie }) => cookie.startsWith('auto '))?.address;
  const owner = await read();
  if (owner === undefined || (await watchersOf(image)).includes(owner)) return null;
  // It may have closed the image meanwhile.
  return (await read()) === owner ? owner : null;
}
