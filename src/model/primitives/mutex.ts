// Mutual exclusion for asynchronous work. A mutex is not re-entrant: work that awaits its own mutex waits for ever.

import { type Cancellation, Semaphore } from './semaphore.ts';

export class Mutex extends Semaphore {
  constructor() {
    super(1);
  }

  /** Resolves when the work queued so far has finished or failed. */
  idle(): Promise<void> {
    return this.run(async () => {});
  }
}

/** One mutex for each key, kept only while it has work. */
export class KeyedMutex<Key> {
  readonly #mutexes = new Map<Key, Mutex>();

  run<Result>(key: Key, work: () => Promise<Result>, cancellation?: Cancellation): Promise<Result> {
    const mutex = this.#mutexes.getOrInsertComputed(key, () => new Mutex());
    const result = mutex.run(work, cancellation);
    const forget = () => this.#mutexes.get(key)?.pending === 0 && this.#mutexes.delete(key);
    result.then(forget, forget);
    return result;
  }
}

/** Runs never overlap. Each caller gets a run that begins after its call, and shares it with all who call until then. */
export function batched<Result>(work: () => Promise<Result>): () => Promise<Result> {
  const mutex = new Mutex();
  let next: Promise<Result> | null = null;
  return () =>
    (next ??= mutex.run(() => {
      next = null;
      return work();
    }));
}

/** Calls that come while the work is running share that run. */
export function joined<Result>(work: () => Promise<Result>): () => Promise<Result> {
  let running: Promise<Result> | null = null;
  return () => (running ??= work().finally(() => (running = null)));
}
