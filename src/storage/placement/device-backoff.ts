// Devices that have made an attempt to put something there fail. Some look free but refuse: their inodes are used up, a
// quota is reached, a part is bad. The emptier such a device seems, the sooner it would be chosen again. Others only had
// a bad moment. Nothing tells these from those. So the device is left out for about as long as the attempt took, so that
// much work is not done in vain all the time, and for a while after that others are preferred to it.

import type { StoreId } from '../../model/ids.ts';
import type { Clock } from '../../ports/clock.ts';
import { devicesAt, type PlacementHost } from './offers.ts';

const leftOutMs = { least: 30_000, most: 600_000 };
const avoidedMs = 600_000;

export class UnfitDevices {
  readonly #clock: Clock;
  readonly #leftOutUntilMs = new Map<StoreId, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Notes that an attempt which began at that time has failed. */
  note(store: StoreId, begunAtMs: number): void {
    const nowMs = this.#clock.now();
    const tookMs = Math.min(leftOutMs.most, Math.max(leftOutMs.least, nowMs - begunAtMs));
    this.#leftOutUntilMs.set(store, Math.max(nowMs + tookMs, this.#leftOutUntilMs.get(store) ?? 0));
  }

  /** Returns the host with the devices that may take something, and says which of them are to be avoided. */
  fitOf(host: PlacementHost): PlacementHost {
    const nowMs = this.#clock.now();
    const devices = devicesAt(host).flatMap((device) => {
      const untilMs = this.#leftOutUntilMs.get(device.store);
      if (untilMs === undefined || nowMs >= untilMs + avoidedMs) return [device];
      return nowMs < untilMs ? [] : [{ ...device, isAvoided: true }];
    });
    return { ...host, devices };
  }
}
