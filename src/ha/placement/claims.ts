// What keeps an item out of a bin besides ordinary memory: a rival in it or in its site, or a lack of huge pages or devices.

import { type Footprint, freeHuge, type Room } from '../../model/ha/footprint.ts';
import {
  added,
  grantedOf,
  missingCount,
  type PoolCounts,
  sharePool,
} from '../../model/passthrough/counts.ts';
import { areRivals, type Cover, LabelCounts, type Labels } from './label-counts.ts';

export interface Claim extends Footprint {
  readonly labels: Labels;
}

export function hasClaims({ labels, hugeBytes, devices }: Claim): boolean {
  return labels.size > 0 || hugeBytes > 0 || devices !== undefined;
}

/** Whether one may be what keeps the other out of its bin. */
export function compete(a: Claim, b: Claim): boolean {
  return (
    areRivals(a.labels, b.labels) ||
    (a.hugeBytes > 0 && b.hugeBytes > 0) ||
    sharePool(a.devices, b.devices)
  );
}

export class Claims {
  readonly #cover: Cover<number>;
  readonly #labels: LabelCounts<number>;
  readonly #freeHugeBytes: number[];
  readonly #freeDevices: (PoolCounts | undefined)[];

  private constructor(
    hugeBytes: readonly number[],
    devices: readonly (PoolCounts | undefined)[],
    cover: Cover<number>,
  ) {
    this.#cover = cover;
    this.#labels = new LabelCounts(cover);
    this.#freeHugeBytes = hugeBytes.map((bytes) => Math.max(0, bytes));
    this.#freeDevices = [...devices];
  }

  /** Each room is a bin. */
  static on(rooms: readonly Room[], cover: Cover<number>): Claims {
    return new Claims(
      rooms.map(freeHuge),
      rooms.map(({ freeDevices }) => freeDevices),
      cover,
    );
  }

  /** Claims on the huge pages and devices that these have left, without their labels. */
  remainder(): Claims {
    return new Claims(this.#freeHugeBytes, this.#freeDevices, this.#cover);
  }

  count({ labels, hugeBytes, devices }: Claim, bin: number, sign: 1 | -1): void {
    if (devices !== undefined)
      this.#freeDevices[bin] = added(this.#freeDevices[bin], devices, sign === 1 ? -1 : 1);
    this.#labels.count(labels, bin, sign);
    this.#freeHugeBytes[bin] = (this.#freeHugeBytes[bin] as number) - sign * hugeBytes;
  }

  excludes({ labels, hugeBytes, devices }: Claim, bin: number): boolean {
    if (devices !== undefined && missingCount(this.#freeDevices[bin], devices) > 0) return true;
    return hugeBytes > (this.#freeHugeBytes[bin] as number) || this.#labels.hasRival(labels, bin);
  }

  /** True if no rearrangement of the items makes a place for this one. */
  isSaturated({ labels, hugeBytes, devices }: Claim): boolean {
    if (devices !== undefined) {
      const usable = this.#freeDevices.map((one) => grantedOf(one, devices));
      if (
        missingCount(
          usable.reduce((a, b) => added(a, b) ?? a, {}),
          devices,
        ) > 0
      )
        return true;
    }
    const free = this.#freeHugeBytes;
    const lacksPages = hugeBytes > free.reduce((sum, bytes) => sum + bytes, 0);
    return lacksPages || this.#labels.isSaturated(labels, free.length);
  }
}
