// Asks placement groups for an object that does not exist. Only an active group with a responsive primary answers. The
// requests are asynchronous, so they need no threads, and they end with the connection's timeout at the latest.

import type { Connection } from './connection.ts';
import { errno, must } from './errors.ts';
import { type Handle, libraries } from './library.ts';
import type { PlacementGroup } from './pool-map.ts';

const longestPollMs = 50;

export class Pings {
  readonly #connection: Connection;
  readonly #open = new Map<Handle, (result: number) => void>();
  #pollMs = 1;
  #timer: NodeJS.Timeout | undefined;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Resolves when the group has answered. */
  async send({ id, io, object }: PlacementGroup): Promise<void> {
    const { rados } = libraries();
    const result = await this.#connection.use(() => {
      const made: [Handle | null] = [null];
      rados.newCompletion(null, null, made);
      must(rados.startStat(io, object, made[0], null, null), `read placement group ${id}`);
      if (this.#timer === undefined || this.#pollMs > 1) this.#pollIn(1);
      return new Promise<number>((resolve) => this.#open.set(made[0] as Handle, resolve));
    });
    if (result !== -errno.ENOENT) must(result, `read placement group ${id}`);
  }

  /** Polling costs less than a callback for each request, which would block a thread of librados on this one. */
  #pollIn(delayMs: number): void {
    clearTimeout(this.#timer);
    this.#pollMs = delayMs;
    this.#timer = setTimeout(() => this.#poll(), delayMs);
  }

  #poll(): void {
    const { rados } = libraries();
    this.#timer = undefined;
    for (const [completion, resolve] of this.#open) {
      if (rados.isComplete(completion) === 0) continue;
      this.#open.delete(completion);
      resolve(rados.resultOf(completion));
      rados.releaseCompletion(completion);
    }
    if (this.#open.size > 0) this.#pollIn(Math.min(longestPollMs, 2 * this.#pollMs));
  }
}
