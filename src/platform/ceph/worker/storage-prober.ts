// Probes all that a storage's images depend on: its own pools, and each other pool with their data or a parent. A problem
// of another pool concerns only the images that use it.

import type { StorageProblem } from '../../../model/storage-problem.ts';
import type { ProbeResult } from '../../../ports/disk-provider.ts';
import { monotonicMs, type ProbeRequest } from '../calls.ts';
import type { Connection } from './connection.ts';
import { errno, hasErrno, isDenied, StorageError } from './errors.ts';
import type { ImagePools } from './image-pools.ts';
import type { Pings } from './pings.ts';
import { type PlacementGroup, PoolMap, poolIdOf } from './pool-map.ts';
import { Prober } from './prober.ts';

const namespaceAgeMs = 10_000;

interface Finding {
  readonly problem: StorageProblem;
  readonly images: readonly string[];
}

/** The images that use a pool. */
interface Users {
  readonly all: string[];
  readonly writers: string[];
}

export class StorageProber {
  readonly #connection: Connection;
  readonly #pings: Pings;
  readonly #images: ImagePools;
  readonly #own: Prober;
  /** By the pool's id. */
  readonly #others = new Map<number, Prober>();
  #noNamespace: StorageProblem | null = null;
  #namespaceAskedAtMs = 0;

  constructor(connection: Connection, map: PoolMap, pings: Pings, images: ImagePools) {
    this.#connection = connection;
    this.#pings = pings;
    this.#images = images;
    this.#own = new Prober(connection, map, pings);
  }

  /** Rejects if a request is refused. */
  async probe({ images, inFullFor }: ProbeRequest, deadlineMs: number): Promise<ProbeResult> {
    const isInFull = inFullFor !== undefined;
    this.#images.follow(this.#connection, images);
    this.#askForNamespace();
    const [problem, found] = await Promise.all([
      this.#own.probe(deadlineMs, isInFull),
      this.#connection.use(() => this.#probeOthers(inFullFor, deadlineMs)),
    ]);
    if (problem !== null) {
      const { reachesOsds, ...rest } = problem;
      const isServed = reachesOsds && found.every((one) => one.problem.reachesOsds);
      return { problem: isServed ? problem : rest, unaffected: [] };
    }
    if (this.#noNamespace !== null) return { problem: this.#noNamespace, unaffected: [] };
    const [first] = found;
    if (first === undefined) return { problem: null, unaffected: [] };
    const affected = [...new Set(found.flatMap((one) => one.images))].sort();
    return { problem: first.problem, unaffected: [], affected };
  }

  /** Beside the probes, which report whatever keeps Ceph from answering this. */
  #askForNamespace(): void {
    if (monotonicMs() - this.#namespaceAskedAtMs < namespaceAgeMs) return;
    this.#namespaceAskedAtMs = monotonicMs();
    this.#connection.assertNamespace().then(
      () => (this.#noNamespace = null),
      (error: unknown) => {
        if (error instanceof StorageError) this.#noNamespace = error.problem;
      },
    );
  }

  async #probeOthers(inFullFor: readonly string[] | undefined, deadlineMs: number) {
    // The pools that are found need the rest of the time.
    await this.#images.require(this.#connection, inFullFor ?? [], deadlineMs - 1000);
    const used = this.#otherPools();
    for (const id of this.#others.keys()) if (!used.has(id)) this.#others.delete(id);
    const found = await Promise.all(
      [...used].map(([id, users]) => this.#probeOther(id, users, deadlineMs, !!inFullFor)),
    );
    const images = this.#images.silent();
    const detail = `Ceph does not answer the opening of image ${images[0]}, or of its parent`;
    const unopened: Finding = { problem: { kind: 'unresponsive', detail }, images };
    return [...found.flatMap((one) => one ?? []), ...(images.length === 0 ? [] : [unopened])];
  }

  #otherPools(): Map<number, Users> {
    const own = [...this.#connection.pools.values()].map(poolIdOf);
    const used = new Map<number, Users>();
    for (const [image, { data, parents }] of this.#images.known()) {
      for (const id of new Set([data, ...parents])) {
        if (own.includes(id)) continue;
        const users = used.getOrInsert(id, { all: [], writers: [] });
        users.all.push(image);
        if (id === data) users.writers.push(image);
      }
    }
    return used;
  }

  async #probeOther(
    id: number,
    { all, writers }: Users,
    deadlineMs: number,
    isInFull: boolean,
  ): Promise<Finding | null> {
    try {
      const problem = await (await this.#proberOf(id)).probe(deadlineMs, isInFull);
      const images = problem?.kind === 'full' ? writers : all;
      return problem === null || images.length === 0 ? null : { problem, images };
    } catch (error) {
      const isGone = error instanceof StorageError && error.problem.kind === 'no-pool';
      if (!isGone && !hasErrno(error, errno.ENOENT)) throw error;
      this.#images.forget(all);
      return null;
    }
  }

  async #proberOf(id: number): Promise<Prober> {
    const known = this.#others.get(id);
    if (known !== undefined) return known;
    const connection = this.#connection;
    const map = new PoolMap(connection, new Map([[String(id), await connection.poolById(id)]]));
    // The key may have rights only to the namespace of a parent in this pool. A refusal is an answer of the placement group too.
    const send = (group: PlacementGroup): Promise<void> =>
      this.#pings.send(group).catch((error: unknown) => {
        if (!isDenied(error)) throw error;
      });
    const prober = new Prober(connection, map, { send });
    this.#others.set(id, prober);
    return prober;
  }
}
