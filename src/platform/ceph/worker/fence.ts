// Shuts former writers out of a pool: blocklists them, carries the new osdmap to every placement group, and breaks their
// locks. The safety argument is in docs/internals/protocols/ceph.md.

import { HoldfastError } from '../../../model/errors.ts';
import { batched } from '../../../model/primitives/mutex.ts';
import type { FenceRequest } from '../../../ports/disk-provider.ts';
import { type Connection, plainAddress } from './connection.ts';
import { errno, hasErrno, must } from './errors.ts';
import { headerOf, lockersOf, lockName } from './header.ts';
import { libraries } from './library.ts';
import type { Pings } from './pings.ts';
import type { PoolMap } from './pool-map.ts';

/** An entry that ends sooner is no use against a frozen process. By default Ceph keeps one for an hour. */
const shortestEntryMs = 24 * 60 * 60 * 1000;

export async function blocklist(
  connection: Connection,
  addr: string,
  forMs: number,
): Promise<void> {
  // Without a nonce, Ceph would blocklist every client at that IP address.
  if (!/^[\da-f.:[\]]+:\d+\/[1-9]\d*$/i.test(addr)) {
    throw new HoldfastError(
      'bad-request',
      `${JSON.stringify(addr)} is not the address of a Ceph client`,
    );
  }
  const command = { prefix: 'osd blocklist', blocklistop: 'add', addr };
  // A monitor ignores a number that has no fraction.
  await connection.command(
    { ...command, expire: Math.ceil(forMs / 1000) + 0.5 },
    `blocklist ${addr}`,
  );
}

export class Fencer {
  readonly #connection: Connection;
  /** When a host dies, the fences of all its VMs share a few runs. */
  readonly #spreadOsdmap: () => Promise<void>;

  constructor(connection: Connection, map: PoolMap, pings: Pings) {
    this.#connection = connection;
    // A request carries its sender's epoch, and a placement group answers only when it has reached that epoch.
    this.#spreadOsdmap = batched(async () => {
      must(await libraries().rados.waitForLatestOsdmap(connection.cluster), 'read the osdmap');
      const { groups } = await map.state(0);
      await Promise.all(groups.map((group) => pings.send(group)));
    });
  }

  async fence({ disks, clients, forMs }: FenceRequest): Promise<void> {
    if (clients.length === 0) return;
    const connection = this.#connection;
    // At the same time, so that the monitors can put them into one osdmap.
    await Promise.all(clients.map((client) => blocklist(connection, client, forMs)));
    if (forMs >= 2 * shortestEntryMs) await this.#assertLasting(clients, forMs);
    await this.#spreadOsdmap();
    for (const image of disks) {
      await this.#breakLocks(image, clients).catch((error: unknown) => {
        if (!hasErrno(error, errno.ENOENT)) throw error;
      });
    }
  }

  /** This machine's clock may be wrong. The monitors have dated the osdmap when they added the entries. */
  async #monitorTime(): Promise<number> {
    const { modified } = await this.#connection.query<{ modified: string }>(
      { prefix: 'osd dump' },
      'read the osdmap',
    );
    return Date.parse(modified);
  }

  /** Ceph accepts a second entry for an address, but keeps the expiry of the first. */
  async #assertLasting(clients: readonly string[], forMs: number): Promise<void> {
    const listed = await this.#connection.command(
      { prefix: 'osd blocklist ls' },
      'read the blocklist',
    );
    // Some releases print two JSON documents.
    for (const [, client = '', until = ''] of listed.matchAll(
      /"addr":"([^"]+)","until":"([^"]+)"/g,
    )) {
      if (!clients.includes(plainAddress(client))) continue;
      const endsAt = Date.parse(until);
      const isAsAsked = Math.abs(endsAt - Date.now() - forMs) < shortestEntryMs;
      if (isAsAsked || endsAt - (await this.#monitorTime()) >= shortestEntryMs) continue;
      const text = `${client} is already on Ceph's blocklist, but only until ${until}, and Ceph cannot extend that`;
      throw new HoldfastError('conflict', `${text}; run \`ceph osd blocklist rm ${client}\``);
    }
  }

  /** Through librados, because librbd would wait for the owner, and would blocklist it again. */
  async #breakLocks(image: string, clients: readonly string[]): Promise<void> {
    const connection = this.#connection;
    const header = await headerOf(connection, image);
    for (const { address, client, cookie } of await lockersOf(connection, header)) {
      if (!clients.includes(address)) continue;
      const result = await libraries().rados.breakLock(
        connection.io,
        header,
        lockName,
        client,
        cookie,
      );
      must(result, `break the lock of image ${image}`);
    }
  }
}
