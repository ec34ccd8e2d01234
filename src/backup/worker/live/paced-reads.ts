// The reads of a fill from a remote store. It keeps only as much in flight as the link delivers in a fraction of a second, so
// that a pause frees the link for the guest. A whole read-ahead would occupy a slow link for many seconds.

import { Mutex } from '../../../model/primitives/mutex.ts';
import type { Job } from '../job.ts';
import type { Store } from '../store/store.ts';

const minWindowBytes = 128 * 1024;
const maxWindowBytes = 32 * 2 ** 20;
/** By how much a read may take longer than the quickest. */
const maxDelayMs = 250;

export class PacedReads implements Pick<Store, 'isRemote' | 'read'> {
  readonly isRemote = true;
  readonly #store: Pick<Store, 'read'>;
  readonly #job: Job;
  readonly #turns = new Mutex();
  #windowBytes = minWindowBytes;
  #inFlightBytes = 0;
  #quickestMs = Number.POSITIVE_INFINITY;
  #onRoom = (): void => {};

  constructor(store: Pick<Store, 'read'>, job: Job) {
    this.#store = store;
    this.#job = job;
  }

  async read(file: string, position: number, length: number, scratch?: Buffer): Promise<Buffer> {
    const slices: Promise<Buffer>[] = [];
    await this.#turns.run(async () => {
      for (let at = 0; at < length;) {
        while (this.#inFlightBytes >= this.#windowBytes)
          await new Promise<void>((resolve) => (this.#onRoom = resolve));
        await this.#job.step();
        const bytes = Math.min(length - at, Math.floor(this.#windowBytes / 2));
        const slice = this.#slice(
          file,
          position + at,
          bytes,
          bytes === length ? scratch : undefined,
        );
        slice.catch(() => undefined); // it is reported below
        slices.push(slice);
        at += bytes;
      }
    });
    const parts = await Promise.all(slices);
    return parts.length === 1 ? (parts[0] as Buffer) : Buffer.concat(parts);
  }

  async #slice(file: string, position: number, bytes: number, scratch?: Buffer): Promise<Buffer> {
    const beganAtMs = performance.now();
    this.#inFlightBytes += bytes;
    try {
      const data = await this.#store.read(file, position, bytes, scratch);
      const tookMs = performance.now() - beganAtMs;
      this.#quickestMs = Math.min(this.#quickestMs, tookMs);
      const change = tookMs - this.#quickestMs < maxDelayMs ? bytes / 2 : -bytes / 2;
      this.#windowBytes = Math.min(
        maxWindowBytes,
        Math.max(minWindowBytes, this.#windowBytes + change),
      );
      return data;
    } finally {
      this.#inFlightBytes -= bytes;
      this.#onRoom();
    }
  }
}
