// Batches the small reads, or small writes, that one file receives in one turn of the event loop, and hands them to a
// thread together. This pays off because requests come in groups: a client's requests arrive in one read of its socket,
// and those that complete together are answered together.
//
// Reads and writes are batched separately, and so are files: a read does not wait behind a blocked write, nor one
// device behind another.

import type { FileHandle } from 'node:fs/promises';
import { type FileCall, maxBatch, runBatch } from '../linux/aio.ts';
import type { CallLimiter } from '../linux/call-limiter.ts';
import { atEndOfTurn } from '../turn.ts';

interface Gathered extends FileCall {
  readonly done: (isWhole: boolean) => void;
}

/** If none of the file's batches is running, this many calls do not wait for the end of the turn. The thread then works
 * on them while the event loop prepares the others. */
const earlyBatch = 8;

export class CallBatcher {
  readonly #kind: 'read' | 'write';
  readonly #handle: FileHandle;
  readonly #limiter: CallLimiter;
  #gathered: Gathered[] = [];
  #running = 0;
  /** The kernel does not support batches for this file. */
  #isRefused = false;

  constructor(kind: 'read' | 'write', handle: FileHandle, limiter: CallLimiter) {
    this.#kind = kind;
    this.#handle = handle;
    this.#limiter = limiter;
  }

  /** Adds one call. If it was not done whole, nothing is known of its outcome, and it must be done in the usual way.
   * `bytes` must not be used by others until `done` is called. */
  add(offset: number, bytes: Uint8Array, done: (isWhole: boolean) => void): void {
    if (this.#isRefused) return done(false);
    this.#gathered.push({ offset, bytes, done });
    const { length } = this.#gathered;
    if (length === 1) atEndOfTurn(() => this.#submit());
    else if (length === earlyBatch && this.#running === 0) this.#submit();
  }

  #submit(): void {
    const calls = this.#gathered;
    this.#gathered = [];
    if (calls.length === 1) return (calls[0] as Gathered).done(false);
    for (let from = 0; from < calls.length; from += maxBatch) {
      const batch = calls.slice(from, from + maxBatch);
      if (batch.length > 1) this.#run(batch);
      else for (const { done } of batch) done(false);
    }
  }

  #run(batch: readonly Gathered[]): void {
    this.#running += 1;
    this.#limiter.run((release) => {
      const ended = () => {
        this.#running -= 1;
        release();
      };
      const isTaken = runBatch(this.#kind, this.#handle.fd, batch, (whole) => {
        ended();
        if (whole === null) this.#isRefused = true;
        for (const [index, { done }] of batch.entries()) done(whole?.[index] ?? false);
      });
      if (isTaken) return;
      ended();
      for (const { done } of batch) done(false);
    });
  }
}
