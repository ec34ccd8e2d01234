// Neighbouring chunks travel over NBD together, as a run, and several runs are in flight at once.

import { chunkBytes } from '../../model/backup/backup.ts';

export const chunksPerRun = 16;
const runsInFlight = 8;

export function* runsOf(wanted: readonly boolean[]): Generator<{ first: number; chunks: number }> {
  for (let first = wanted.indexOf(true); first >= 0; ) {
    let chunks = 1;
    while (chunks < chunksPerRun && wanted[first + chunks] === true) chunks += 1;
    yield { first, chunks };
    first = wanted.indexOf(true, first + chunks);
  }
}

/** The requests in flight. Each has a buffer, and they are completed in their order. */
export class RunWindow {
  readonly #buffers: Buffer[] = [];
  readonly #pending: { readonly request: Promise<void>; readonly complete: () => unknown }[] = [];
  #added = 0;

  /** Waits until one more request may be added, and returns its buffer. */
  async take(bytes: number): Promise<Buffer> {
    await this.drain(runsInFlight - 1);
    const slot = this.#added % runsInFlight;
    this.#buffers[slot] ??= Buffer.allocUnsafe(chunksPerRun * chunkBytes);
    return this.#buffers[slot].subarray(0, bytes);
  }

  add(request: Promise<void>, complete: () => unknown): void {
    request.catch(() => undefined); // `drain` reports it
    this.#pending.push({ request, complete });
    this.#added += 1;
  }

  async drain(left = 0): Promise<void> {
    while (this.#pending.length > left) {
      const oldest = this.#pending.shift();
      await oldest?.request;
      await oldest?.complete();
    }
  }
}
