// The ids that remain of dropped tombstones. A set is divided into buckets with a digest each, so that two hosts find what
// differs without listing everything. See docs/internals/protocols/register.md, "Forgotten objects".

import type { ObjectId, VmId } from '../../model/ids.ts';
import { crc32 } from '../../model/primitives/crc32.ts';

export const forgottenBucketCount = 256;
/** Keeps a journal entry well below the size of a batch. */
const idsPerEntry = 10_000;

export type ForgottenId = ObjectId | VmId;

/** `vms`: the ids of removed VMs and of their namespace objects. `mixed`: those of all objects that were forgotten before
 * release 0.8.0. */
export type ForgottenSet = 'vms' | 'mixed';

export type ReadonlyForgottenIds = Omit<ForgottenIds, 'add' | 'shed'>;

export type Forgotten = Readonly<Record<ForgottenSet, ForgottenIds>>;

export function nothingForgotten(): Forgotten {
  return { vms: new ForgottenIds(), mixed: new ForgottenIds() };
}

export class ForgottenIds {
  /** A single `Set` holds at most 2^24 values. */
  readonly #buckets = new Map<number, Set<ForgottenId>>();
  readonly #digests = new Uint32Array(forgottenBucketCount);
  #size = 0;
  #sum = 0;
  #isShed = false;

  get size(): number {
    return this.#size;
  }

  get isShed(): boolean {
    return this.#isShed;
  }

  has(id: ForgottenId): boolean {
    if (this.#size === 0) return false;
    return this.#buckets.get(hashOf(id) % forgottenBucketCount)?.has(id) === true;
  }

  /** Returns whether the id was added. */
  add(id: ForgottenId): boolean {
    if (this.#isShed) return false;
    const hash = hashOf(id);
    const index = hash % forgottenBucketCount;
    const bucket = this.#buckets.get(index) ?? new Set();
    if (bucket.has(id)) return false;
    this.#buckets.set(index, bucket.add(id));
    this.#digests[index] = (this.#digests[index] as number) + hash;
    this.#sum = (this.#sum + hash) >>> 0;
    this.#size += 1;
    return true;
  }

  /** Empties the set for good. */
  shed(): void {
    this.#isShed = true;
    this.#buckets.clear();
    this.#digests.fill(0);
    this.#size = 0;
  }

  /** Equal on hosts that have the same ids; null if there are none. */
  digest(): string | null {
    return this.#size === 0 ? null : `${this.#size}.${this.#sum}`;
  }

  bucketDigests(): number[] {
    return [...this.#digests];
  }

  /** An id is in the same bucket on every host. */
  bucket(index: number): Iterable<ForgottenId> {
    return this.#buckets.get(index) ?? [];
  }

  /** All ids, in portions for the journal. */
  *portions(): IterableIterator<ForgottenId[]> {
    let portion: ForgottenId[] = [];
    for (const bucket of this.#buckets.values()) {
      for (const id of bucket) {
        if (portion.push(id) < idsPerEntry) continue;
        yield portion;
        portion = [];
      }
    }
    if (portion.length > 0) yield portion;
  }
}

const encoder = new TextEncoder();
/** Has the length of a random id. A start may hash millions of those, and an allocation for each would take most of the time. */
const scratch = new Uint8Array(32);

function hashOf(id: ForgottenId): number {
  const fits = id.length === scratch.length && encoder.encodeInto(id, scratch).read === id.length;
  return crc32(fits ? scratch : encoder.encode(id)) >>> 0;
}
