// Writes to a disk, and knows what each block may hold after a power cut.

import type { SeededRandom } from '../../../support/seeded-random.ts';
import type { NbdClient } from '../../crash/nbd-client.ts';

/** How many blocks a ledger covers by default. */
export const blocks = 4096;

/** Each sector of a block holds the number of its write, or 0 after a discard. */
export class Ledger {
  /** By block: the last flushed write, and those issued since. */
  readonly #allowed = new Map<number, number[]>();
  #writes = 0;
  flushes = 0;
  /** Blocks whose last write was acknowledged, not flushed, and is gone: the proof that the cuts are real. */
  lostUnflushed = 0;
  readonly #acknowledged = new Map<number, number>();
  /** Of the snapshot that is being taken. */
  #follower: Ledger | null = null;
  readonly #offsetOf: (block: number) => number;

  /** `placeOf` gives the offset in the disk for each MiB of the ledger. */
  constructor(placeOf = (index: number) => index * 2 ** 20) {
    this.#offsetOf = (block) => placeOf(Math.floor(block / 256)) + (block % 256) * 4096;
  }

  async batch(client: NbdClient, random: SeededRandom, range = blocks): Promise<void> {
    const chosen = [...new Set(Array.from({ length: 16 }, () => random.below(range)))];
    const number = (this.#writes += 1);
    const bytes = Buffer.from(new Uint32Array(1024).fill(number).buffer);
    const isFua = random.chance(0.1);
    for (const block of chosen) this.#allow(block, number);
    await Promise.all(chosen.map((block) => client.write(this.#offsetOf(block), bytes, isFua)));
    for (const block of chosen) this.#acknowledged.set(block, number);
    if (!isFua && random.chance(0.3)) return;
    if (!isFua) await client.flush();
    for (const block of isFua ? chosen : this.#acknowledged.keys()) {
      this.#allowed.set(block, [this.#acknowledged.get(block) as number]);
      this.#acknowledged.delete(block);
    }
    this.flushes += 1;
  }

  /** Writes all blocks, and flushes. */
  async fill(client: NbdClient, range: number): Promise<void> {
    const number = (this.#writes += 1);
    const bytes = Buffer.from(new Uint32Array(256 * 1024).fill(number).buffer);
    for (let first = 0; first < range; first += 256)
      await client.write(this.#offsetOf(first), bytes, false);
    await client.flush();
    for (let block = 0; block < range; block += 1) this.#allowed.set(block, [number]);
  }

  /** Writes enough in large requests to begin a write-back, and leaves the flush to a later batch. */
  async stream(client: NbdClient, random: SeededRandom): Promise<void> {
    const number = (this.#writes += 1);
    const bytes = Buffer.from(new Uint32Array(256 * 1024).fill(number).buffer);
    const first = 256 * random.below(blocks / 256 - 4);
    for (let from = first; from < first + 5 * 256; from += 256) {
      const written = Array.from({ length: 256 }, (_, at) => from + at);
      for (const block of written) this.#allow(block, number);
      await client.write(this.#offsetOf(from), bytes, false);
      for (const block of written) this.#acknowledged.set(block, number);
    }
  }

  /** Discards some adjacent blocks, and leaves the flush to a later batch. */
  async discard(client: NbdClient, random: SeededRandom, range: number): Promise<void> {
    const [first, count] = [16 * random.below(range / 16), 1 + random.below(16)];
    const discarded = Array.from({ length: count }, (_, at) => first + at);
    for (const block of discarded) this.#allow(block, 0);
    await client.zero(this.#offsetOf(first), count * 4096, 'trim');
    for (const block of discarded) this.#acknowledged.set(block, 0);
  }

  /** Returns the ledger of a snapshot whose instant lies between now and `endSnapshot`. */
  beginSnapshot(): Ledger {
    this.#follower = new Ledger();
    for (const [block, numbers] of this.#allowed) this.#follower.#allowed.set(block, numbers);
    return this.#follower;
  }

  endSnapshot(): void {
    this.#follower = null;
  }

  #allow(block: number, number: number): void {
    this.#allowed.set(block, [...(this.#allowed.get(block) ?? [0]), number]);
    if (this.#follower !== null) this.#follower.#allow(block, number);
  }

  /** Returns the blocks that have lost a flushed write, or cannot be read. With `isFinal`, later checks must find the same content. */
  async check(client: NbdClient, range = blocks, isFinal = false): Promise<string[]> {
    const wrong: string[] = [];
    for (let first = 0; first < range; first += 256) {
      const bytes = await client.read(this.#offsetOf(first), 256 * 4096).catch(String);
      if (typeof bytes === 'string') return [`blocks from ${first} on: ${bytes}`];
      for (let block = first; block < first + 256; block += 1) {
        const sectors = Array.from({ length: 8 }, (_, at) =>
          bytes.readUInt32LE((block - first) * 4096 + at * 512),
        );
        const allowed = this.#allowed.get(block) ?? [0];
        if (sectors.some((number) => !allowed.includes(number)))
          wrong.push(`block ${block} has ${sectors[0]}, and not one of ${allowed.join(', ')}`);
        if ((sectors[0] as number) < (this.#acknowledged.get(block) ?? 0)) this.lostUnflushed += 1;
        if (isFinal) this.#allowed.set(block, [...new Set(sectors)]);
      }
    }
    this.#acknowledged.clear();
    return wrong;
  }
}
