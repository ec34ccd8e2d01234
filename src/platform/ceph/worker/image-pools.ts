// Finds out in which pools each image has objects: its data may be in another pool than its header, and so may its
// parents. Each answer takes an open of the image, so it is kept, and looked up beside the probes.

import { Semaphore } from '../../../model/primitives/semaphore.ts';
import { monotonicMs } from '../calls.ts';
import type { Connection } from './connection.ts';
import { errno, hasErrno, must } from './errors.ts';
import { withImage } from './images.ts';
import { type Handle, libraries } from './library.ts';
import { withParent } from './parents.ts';
import { until } from './waiting.ts';

/** Pools by their ids. */
export interface UsedPools {
  readonly data: number;
  /** Those with the headers and the data of its ancestors, which are only read. */
  readonly parents: readonly number[];
}

interface Entry {
  pools: UsedPools | null;
  dueAtMs: number;
  wantedAtMs: number;
  lookUp: Promise<void> | null;
  /** A full probe has waited in vain for the look-up, as it does if the pool of a parent is silent. */
  isOverdue: boolean;
}

/** An image may be flattened, or replaced by another of its name. */
const freshForMs = 10 * 60_000;
const retryAfterMs = 5000;
const forgetAfterMs = 60_000;
const backgroundLookUps = 4;

export class ImagePools {
  readonly #entries = new Map<string, Entry>();
  readonly #lane = new Semaphore(2 * backgroundLookUps);
  #underWay = 0;

  /** Starts look-ups for these images, and forgets those that have long not been named. */
  follow(connection: Connection, images: readonly string[]): void {
    const nowMs = monotonicMs();
    const wanted = images.map((image) => [image, this.#wanted(image)] as const);
    for (const [image, { wantedAtMs }] of this.#entries) {
      if (nowMs - wantedAtMs > forgetAfterMs) this.#entries.delete(image);
    }
    const due = wanted.filter(([, { dueAtMs }]) => dueAtMs <= nowMs);
    due.sort(([, a], [, b]) => b.dueAtMs - a.dueAtMs);
    const work = async (): Promise<void> => {
      for (let next = due.pop(); next !== undefined; next = due.pop()) {
        if (next[1].dueAtMs <= nowMs) await this.#lookUp(connection, ...next);
      }
    };
    while (this.#underWay < backgroundLookUps && due.length > 0) {
      this.#underWay += 1;
      void connection.use(work).finally(() => (this.#underWay -= 1));
    }
  }

  /** Resolves when the pools of these images are known, or at the deadline. */
  async require(connection: Connection, images: readonly string[], deadlineMs: number) {
    const unknown = images
      .map((image) => [image, this.#wanted(image)] as const)
      .filter(([, { pools }]) => pools === null);
    if (unknown.length === 0) return;
    const lookUps = unknown.map(([image, entry]) => this.#lookUp(connection, image, entry));
    await until(deadlineMs, Promise.all(lookUps));
    for (const [, entry] of unknown) entry.isOverdue ||= entry.lookUp !== null;
  }

  known(): (readonly [image: string, pools: UsedPools])[] {
    return [...this.#entries].flatMap(([image, { pools }]) => (pools ? [[image, pools]] : []));
  }

  /** The images whose pools are unknown because Ceph does not answer. */
  silent(): string[] {
    return [...this.#entries].flatMap(([image, { isOverdue }]) => (isOverdue ? [image] : []));
  }

  /** The pool has been removed, so what is known about its images is out of date. */
  forget(images: readonly string[]): void {
    for (const image of images) this.#entries.delete(image);
  }

  #wanted(image: string): Entry {
    const unknown = { pools: null, dueAtMs: 0, wantedAtMs: 0, lookUp: null, isOverdue: false };
    const entry = this.#entries.getOrInsert(image, unknown);
    entry.wantedAtMs = monotonicMs();
    return entry;
  }

  /** Never rejects. */
  #lookUp(connection: Connection, image: string, entry: Entry): Promise<void> {
    const read = async (): Promise<void> => {
      try {
        entry.pools = await withImage(connection, image, 'read', (it) => poolsOf(connection, it));
        entry.isOverdue = false;
        entry.dueAtMs = monotonicMs() + freshForMs;
      } catch (error) {
        // A refusal is an answer: no guest waits for an image that is missing or forbidden.
        entry.isOverdue = entry.pools === null && hasErrno(error, errno.ETIMEDOUT);
        entry.dueAtMs = monotonicMs() + retryAfterMs;
      }
      entry.lookUp = null;
    };
    return (entry.lookUp ??= connection.use(() => this.#lane.run(read)));
  }
}

async function poolsOf(connection: Connection, image: Handle): Promise<UsedPools> {
  const data = must(await libraries().rbd.dataPoolId(image), "read an image's data pool");
  const parents = await withParent(connection, image, async (parent) => {
    const above = await poolsOf(connection, parent.image);
    return [parent.pool, above.data, ...above.parents];
  });
  return { data, parents: parents ?? [] };
}
