// Fences the former writers of a VM's RBD images: puts the clients that the VM's record lists on Ceph's blocklist. The
// caller holds the VM's lock. The safety argument is in docs/internals/protocols/ceph.md.

import { HoldfastError, isError } from '../../model/errors.ts';
import type { CephClient } from '../../model/storage/clients.ts';
import { type Clock, inTime } from '../../ports/clock.ts';
import type { CephPools } from '../ceph-pools.ts';
import { otherOwner } from './image-ownership.ts';

/** For a process that may be frozen, and wake up at any time. */
const aliveForMs = 365 * 24 * 3_600_000;
/** For a process that is gone. Its kernel stops retransmitting within minutes. */
const goneForMs = 3_600_000;
/** Short enough that the master gets an answer to its start order. */
const callTimeoutMs = 6000;

type Pools = Pick<CephPools, 'provider' | 'isUndefined'>;

export class ImageFence {
  readonly #cephPools: Pools;
  readonly #clock: Clock;

  constructor(cephPools: Pools, clock: Clock) {
    this.#cephPools = cephPools;
    this.#clock = clock;
  }

  /** The addresses of the clients that have the image open. */
  async watchers(storage: string, image: string): Promise<string[]> {
    const clients = this.#cephPools.provider(storage).clients(image);
    return await this.#inTime(clients, `image ${image} of storage ${storage} does not answer`);
  }

  /** See `ImageProvider.silentOwner`. */
  async silentOwner(storage: string, image: string): Promise<string | null> {
    const owner = this.#cephPools.provider(storage).silentOwner(image);
    return await this.#inTime(owner, `image ${image} of storage ${storage} does not answer`);
  }

  /** See `otherOwner`. */
  async otherOwner(
    storage: string,
    image: string,
    writer: Parameters<typeof otherOwner>[2],
    addresses: readonly string[],
  ): Promise<string | null> {
    const owner = otherOwner(this.#cephPools.provider(storage), image, writer, addresses);
    return await this.#inTime(owner, `image ${image} of storage ${storage} does not answer`);
  }

  /** Resolves when none of these clients can write any more, or holds a lock. Returns those that had to be blocklisted
   * for that. If it rejects, some of them may be. Pass the clients as the record lists them: their `state` decides how
   * long an entry lasts, and Ceph cannot extend it for the next attempt. `areIdle`: the caller knows more than the record. */
  async fence(clients: readonly CephClient[], areIdle = false): Promise<CephClient[]> {
    const isNeeded = await Promise.all(
      clients.map((client) => this.#isNeeded(areIdle ? { ...client, state: 'idle' } : client)),
    );
    const needed = clients.filter((_, index) => isNeeded[index]);
    const names = [...new Set(needed.map(({ storage }) => storage))];
    await Promise.all(
      names.map((name) =>
        this.#blocklist(
          name,
          needed.filter(({ storage }) => storage === name),
        ),
      ),
    );
    return needed;
  }

  /** An idle client that was killed is harmless, but its watch keeps its lock and its image in use for half a minute. */
  async #isNeeded({ storage, image, address, state }: CephClient): Promise<boolean> {
    if (state !== 'idle') return true;
    if (this.#cephPools.isUndefined(storage)) return false;
    try {
      return (await this.watchers(storage, image)).includes(address);
    } catch (error) {
      if (isError(error, 'unknown-object')) return false;
      throw error;
    }
  }

  /** One request for each duration: a client that is gone may have a short entry already, which Ceph cannot extend. They
   * are sent together, because each change of the osdmap can take a second. */
  async #blocklist(storage: string, clients: readonly CephClient[]): Promise<void> {
    // An address may be listed several times, and gets only one entry.
    const mayBeAlive = ({ address }: CephClient) =>
      clients.some((one) => one.address === address && one.state === undefined);
    const gone = clients.filter((one) => !mayBeAlive(one));
    await Promise.all([
      this.#request(storage, clients.filter(mayBeAlive), aliveForMs),
      this.#request(storage, gone, goneForMs),
    ]);
  }

  async #request(storage: string, clients: readonly CephClient[], forMs: number): Promise<void> {
    if (clients.length === 0) return;
    const fenced = this.#cephPools.provider(storage).fence({
      disks: [...new Set(clients.map(({ image }) => image))],
      clients: [...new Set(clients.map(({ address }) => address))],
      forMs,
    });
    await this.#inTime(fenced, `storage ${storage} has not confirmed the blocklist`);
  }

  #inTime<Result>(call: Promise<Result>, text: string): Promise<Result> {
    return inTime(this.#clock, callTimeoutMs, call, () => new HoldfastError('timeout', text));
  }
}
