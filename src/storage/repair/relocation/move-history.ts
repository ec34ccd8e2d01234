// The devices that balancing has lately moved each disk's replicas off, so that it does not move them back.

import type { ObjectId, StoreId } from '../../../model/ids.ts';
import { dayMs } from '../../../model/monitoring/device-space.ts';

const keptMs = 30 * dayMs;

export class MoveHistory {
  readonly #left = new Map<ObjectId, { readonly store: StoreId; readonly atMs: number }[]>();

  record(disk: ObjectId, stores: readonly StoreId[], atMs: number): void {
    for (const known of this.#left.keys())
      if (this.formerStores(known, atMs).length === 0) this.#left.delete(known);
    const earlier = this.#left.get(disk)?.filter(({ store }) => !stores.includes(store)) ?? [];
    this.#left.set(disk, [...earlier, ...stores.map((store) => ({ store, atMs }))]);
  }

  formerStores(disk: ObjectId, nowMs: number): StoreId[] {
    const left = this.#left.get(disk) ?? [];
    return left.flatMap(({ store, atMs }) => (nowMs - atMs < keptMs ? store : []));
  }
}
