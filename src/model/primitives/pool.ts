// A worker pool: bounded concurrency over a list, or over a stream that is read only as fast as workers become free.

import type { Cancellation } from './semaphore.ts';

export interface PoolOptions {
  /** Rejects at the first failure, and leaves running work to the caller. By default that work is awaited. */
  readonly failFast?: boolean;
  /** Counts as a failure. */
  readonly cancellation?: Cancellation;
}

/** Begins the items in order, at most `limit` at a time, and returns the results in that order. After a failure no
 * further item begins, and the first failure is thrown. */
export async function mapInPool<Item, Result>(
  items: Iterable<Item> | AsyncIterable<Item>,
  limit: number,
  work: (item: Item, index: number) => Promise<Result>,
  { failFast = false, cancellation }: PoolOptions = {},
): Promise<Result[]> {
  const queue = Symbol.iterator in items ? items[Symbol.iterator]() : items[Symbol.asyncIterator]();
  const results: Result[] = [];
  const failures: unknown[] = [];
  let begun = 0;
  await new Promise((end) => {
    const fail = (error: unknown): void => {
      failures.push(error);
      if (failFast) end(null);
    };
    const worker = async (): Promise<void> => {
      while (failures.length === 0) {
        const taken = queue.next();
        const next = 'then' in taken ? await taken : taken;
        if (next.done === true || failures.length > 0) return;
        const index = begun++;
        results[index] = await work(next.value, index);
      }
    };
    cancellation?.onCancel(fail);
    void Promise.all(Array.from({ length: limit }, () => worker().catch(fail))).then(end);
  });
  if (failures.length > 0) throw failures[0];
  return results;
}
