// Mutation fuzzing. A parser gets valid samples with a few changes, and must accept or cleanly refuse each within a budget
// of reads and memory. fast-check draws the changes from a seed, and shrinks those that fail.

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { patienceMs } from '../patience.ts';

const numRuns = Number(process.env['FUZZ_RUNS'] || 250);
const seed = Number(process.env['FUZZ_SEED'] || 1);

interface Budget {
  readonly reads?: number;
  readonly readBytes?: number;
  /** Of buffers. */
  readonly memoryBytes: number;
}

/** Throws as soon as the budget is exceeded, which also ends a loop that reads forever. */
export class Meter {
  readonly #budget: Budget;
  readonly #startBytes = process.memoryUsage().arrayBuffers;
  #reads = 0;
  #readBytes = 0;

  constructor(budget: Budget) {
    this.#budget = budget;
  }

  /** Counts the length that is asked for, because a real reader allocates it. */
  read(file: Buffer, offset: number, length: number): Buffer {
    if (![offset, length].every((value) => Number.isSafeInteger(value) && value >= 0))
      throw new Error(`a read of ${length} bytes at ${offset}`);
    this.#reads += 1;
    this.#readBytes += length;
    this.check();
    return file.subarray(offset, offset + length);
  }

  check(): void {
    const { reads = 0, readBytes = 0, memoryBytes } = this.#budget;
    const grown = process.memoryUsage().arrayBuffers - this.#startBytes;
    if (this.#reads > reads || this.#readBytes > readBytes || grown > memoryBytes)
      throw new Error(
        `over budget: ${this.#reads} reads of ${this.#readBytes} bytes, ${grown} bytes of memory`,
      );
  }
}

export interface Target {
  samples(): Buffer[];
  /** Text that means something in the format. */
  readonly words?: readonly string[];
  readonly budget: Budget;
  /** Repairs the input's checksums and parses it. Returns whether it was accepted. */
  parse(input: Buffer, meter: Meter): boolean | Promise<boolean>;
  /** Any other error is a failure. */
  isRefusal?(error: unknown): boolean;
}

const change = fc.record({
  kind: fc.constantFrom('number', 'number', 'number', 'bit', 'word', 'delete', 'repeat', 'end'),
  place: fc.noBias(fc.nat()),
  shift: fc.integer({ min: -8, max: 8 }),
  size: fc.noBias(fc.nat(63)),
  width: fc.constantFrom(1, 2, 4, 8),
  delta: fc.constantFrom(0n, -1n, 1n),
  isBigEndian: fc.boolean(),
});
type Change = typeof change extends fc.Arbitrary<infer Value> ? Value : never;

function changed(bytes: Buffer, at: number, how: Change, words: readonly string[]): Buffer {
  const { kind, size, width } = how;
  const spliced = (from: number, count: number, put: Uint8Array = Buffer.alloc(0)) =>
    Buffer.concat([bytes.subarray(0, from), put, bytes.subarray(from + count)]);
  if (kind === 'end') return spliced(at, bytes.length);
  if (kind === 'delete') return spliced(at, size + 1);
  if (kind === 'bit') return spliced(at, 1, Buffer.of((bytes[at] ?? 0) ^ (1 << (size % 8))));
  if (kind === 'word' && words.length > 0) {
    // It replaces the number or string that begins here, if any.
    const [token = ''] = /^(\w+|"[^"]*")/.exec(bytes.toString('latin1', at, at + 64)) ?? [];
    return spliced(at, token.length, Buffer.from(words[size % words.length] as string));
  }
  const aligned = at - (at % width);
  if (kind === 'repeat' && at < bytes.length) {
    const copies = Buffer.alloc(width * 8 * size, bytes.subarray(aligned, aligned + width));
    return spliced(aligned, copies.length, copies);
  }
  // A power of two or its neighbour, which includes 0 and the maximum.
  const number = Buffer.alloc(8);
  number.writeBigUInt64LE(BigInt.asUintN(64, (1n << BigInt(size % (8 * width + 1))) + how.delta));
  const field = number.subarray(0, width);
  return spliced(aligned, width, how.isBigEndian ? field.reverse() : field);
}

export async function isAccepted(target: Target, input: Buffer): Promise<boolean> {
  const meter = new Meter(target.budget);
  try {
    return await target.parse(input, meter);
  } catch (error) {
    if (target.isRefusal?.(error)) return false;
    throw error;
  } finally {
    meter.check();
  }
}

export function fuzz(name: string, target: Target): void {
  it(`${name}: mutated input is accepted or refused within the budget`, {
    timeout: patienceMs + 20 * numRuns,
  }, async () => {
    // Files are mostly padding, so changes aim near the bytes that are not zero.
    const samples = target
      .samples()
      .map((bytes) => ({ bytes, places: [...bytes.keys()].filter((at) => bytes[at] !== 0) }));
    for (const { bytes } of samples)
      expect(await isAccepted(target, Buffer.from(bytes))).toBe(true);
    const outcomes = new Set<boolean>();
    const changes = fc.array(change, { minLength: 1, maxLength: 4 });
    const property = fc.property(fc.nat(samples.length - 1), changes, async (index, drawn) => {
      const { bytes, places } = samples[index] as (typeof samples)[number];
      const input = drawn.reduce((before, how) => {
        const at = Math.max(0, (places[how.place % places.length] as number) + how.shift);
        return changed(before, at, how, target.words ?? []);
      }, bytes);
      outcomes.add(await isAccepted(target, input));
    });
    await fc.assert(property, { seed, numRuns });
    // Otherwise the inputs do not get past the first check, or nothing is checked.
    expect(outcomes).toEqual(new Set([true, false]));
  });
}
