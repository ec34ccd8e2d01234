// The ids of the objects whose tombstones were dropped: a set that only grows. It is divided into buckets with a digest
// each, so that two hosts find what differs without listing everything. See docs/internals/protocols/register.md,
// "Forgotten objects".

import type { ObjectId } from '../../model/ids.ts';
import { crc32 } from '../../model/primitives/crc32.ts';
import { append } from '../../model/primitives/multimap.ts';

export const forgottenBucketCount = 256;

const encoder = new TextEncoder();

export type ReadonlyForgottenIds = Omit<ForgottenIds, 'add'>;

export class ForgottenIds {
  readonly #ids = new Set<ObjectId>();
  readonly #buckets = new Map<number, ObjectId[]>();
  readonly #digests = new Uint32Array(forgottenBucketCount);
  #sum = 0;

  has(object: ObjectId): boolean {
    return this.#ids.has(object);
  }

  /** Returns whether the id is new. */
  add(object: ObjectId): boolean {
    if (this.#ids.has(object)) return false;
    this.#ids.add(object);
    const hash = crc32(encoder.encode(object)) >>> 0;
    const index = hash % forgottenBucketCount;
    append(this.#buckets, index, object);
    this.#digests[index] = (this.#digests[index] as number) + hash;
    this.#sum = (this.#sum + hash) >>> 0;
    return true;
  }

  /** Equal on hosts that have the same ids; null if there are none. */
  digest(): string | null {
    return this.#ids.size === 0 ? null : `${this.#ids.size}.${this.#sum}`;
  }

  bucketDigests(): number[] {
    return [...this.#digests];
  }

  /** An id is in the same bucket on every host. */
  bucket(index: number): readonly ObjectId[] {
    return this.#buckets.get(index) ?? [];
  }

  buckets(): Iterable<readonly ObjectId[]> {
    return this.#buckets.values();
  }
}
