// Finds the checkpoints that overlap a range of a disk's chunks, without going through all of them: a large disk has tens of
// thousands of segments, and of checkpoints.

import { firstWhere } from '../../../model/primitives/binary-search.ts';
import { append } from '../../../model/primitives/multimap.ts';
import type { Header } from './checkpoint.ts';

type Span = Pick<Header, 'disk' | 'first' | 'last'>;

export class CheckpointIndex<One extends Span> {
  readonly #byDisk = new Map<string, One[]>();
  /** The least `first` of a checkpoint and of all later ones of its disk. */
  readonly #leastFirst = new Map<One, number>();

  /** The checkpoints of each disk must be in ascending order of `last`. */
  constructor(checkpoints: readonly One[]) {
    for (const one of checkpoints) append(this.#byDisk, one.disk, one);
    for (const all of this.#byDisk.values()) {
      let least = Number.POSITIVE_INFINITY;
      for (const one of all.toReversed()) {
        least = Math.min(least, one.first);
        this.#leastFirst.set(one, least);
      }
    }
  }

  /** In their order. `end` is not part of the range. */
  overlapping(disk: string, start: number, end: number): One[] {
    const all = this.#byDisk.get(disk) ?? [];
    const from = firstWhere(all, ({ last }) => last >= start);
    const to = firstWhere(all, (one) => (this.#leastFirst.get(one) ?? 0) >= end);
    return all.slice(from, to).filter(({ first }) => first < end);
  }
}
