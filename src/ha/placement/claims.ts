// What keeps an item out of a bin besides ordinary memory: a rival that is in it, or a lack of huge pages.

import type { Footprint } from '../../model/ha/footprint.ts';
import { areRivals, LabelCounts, type Labels } from './label-counts.ts';

export interface Claim extends Footprint {
  readonly labels: Labels;
}

export function hasClaims({ labels, hugeBytes }: Claim): boolean {
  return labels.size > 0 || hugeBytes > 0;
}

/** Whether one may be what keeps the other out of its bin. */
export function compete(a: Claim, b: Claim): boolean {
  return areRivals(a.labels, b.labels) || (a.hugeBytes > 0 && b.hugeBytes > 0);
}

export class Claims {
  readonly #labels = new LabelCounts<number>();
  readonly #freeHugeBytes: number[];

  /** `hugeBytes`: the huge pages of each bin. */
  constructor(hugeBytes: readonly number[]) {
    this.#freeHugeBytes = hugeBytes.map((bytes) => Math.max(0, bytes));
  }

  /** Claims on the huge pages that these have left, without their labels. */
  remainder(): Claims {
    return new Claims(this.#freeHugeBytes);
  }

  count({ labels, hugeBytes }: Claim, bin: number, sign: 1 | -1): void {
    this.#labels.count(labels, bin, sign);
    this.#freeHugeBytes[bin] = (this.#freeHugeBytes[bin] as number) - sign * hugeBytes;
  }

  excludes({ labels, hugeBytes }: Claim, bin: number): boolean {
    return hugeBytes > (this.#freeHugeBytes[bin] as number) || this.#labels.hasRival(labels, bin);
  }

  /** True if no rearrangement of the items makes a place for this one. */
  isSaturated({ labels, hugeBytes }: Claim): boolean {
    const free = this.#freeHugeBytes;
    const lacksPages = hugeBytes > free.reduce((sum, bytes) => sum + bytes, 0);
    return lacksPages || this.#labels.isSaturated(labels, free.length);
  }
}
