// Neighbouring chunks travel over NBD together, as a run, and several runs are in flight at once.

import type { Job } from './job.ts';
import { chunksPerRun, newRunBuffer } from './threads/run-buffer.ts';

const runsInFlight = 8;
/** In each of the two steps, so that a thread has its next task when it ends one. */
const runsPerThread = 2;

export function* runsOf(wanted: readonly boolean[]): Generator<{ first: number; chunks: number }> {
  for (let first = wanted.indexOf(true); first >= 0;) {
    let chunks = 1;
    while (chunks < chunksPerRun && wanted[first + chunks] === true) chunks += 1;
    yield { first, chunks };
    first = wanted.indexOf(true, first + chunks);
  }
}

type Step = () => unknown;

/** The requests in flight. Each has a buffer, and they are completed in their order. */
export class RunWindow {
  readonly #threads: Job['threads'];
  readonly #spare: Buffer[] = [];
  readonly #requested: { readonly buffer: Buffer; readonly begin: () => Promise<Step> }[] = [];
  readonly #begun: { readonly buffer: Buffer; readonly complete: Step }[] = [];
  #next: Buffer | undefined;

  constructor(threads: Job['threads']) {
    this.#threads = threads;
  }

  /** Waits until one more request may be added, and returns its buffer. */
  async take(bytes: number): Promise<Buffer> {
    const ahead = runsPerThread * (this.#threads?.size ?? 0);
    await this.#advance(runsInFlight + ahead - 1, ahead);
    this.#next ??= this.#spare.pop() ?? newRunBuffer();
    return this.#next.subarray(0, bytes);
  }

  add<Result>(request: Promise<Result>, complete: (result: Result) => unknown): void {
    this.addInTwoSteps(request, async (result) => () => complete(result));
  }

  /** `begin` gives the threads more work, and returns the step that waits for it. Later requests begin meanwhile. */
  addInTwoSteps<Result>(request: Promise<Result>, begin: (result: Result) => Promise<Step>): void {
    request.catch(() => undefined); // `take` or `drain` reports it
    this.#requested.push({ buffer: this.#next as Buffer, begin: () => request.then(begin) });
    this.#next = undefined;
  }

  /** Of the requests that have begun. */
  async completeOldest(): Promise<void> {
    const oldest = this.#begun.shift();
    if (oldest === undefined) throw new Error('No request has begun');
    await oldest.complete();
    this.#spare.push(oldest.buffer);
  }

  drain(): Promise<void> {
    return this.#advance(0, 0);
  }

  async #advance(maxRequested: number, maxBegun: number): Promise<void> {
    for (const { buffer, begin } of this.#requested.splice(
      0,
      this.#requested.length - maxRequested,
    )) {
      const complete = await begin();
      this.#begun.push({ buffer, complete });
      while (this.#begun.length > runsPerThread * (this.#threads?.size ?? 0))
        await this.completeOldest();
    }
    while (this.#begun.length > maxBegun) await this.completeOldest();
  }
}
