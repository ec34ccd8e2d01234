// Back-off for devices on which a placement has failed. Some report free space but refuse: their inodes are used up, a
// quota is reached, a region is bad. The emptier such a device seems, the sooner it would be chosen again. Others only
// had a transient error, and the two kinds cannot be told apart. So the device is excluded for about as long as the
// attempt took, which bounds the wasted work, and for a while after that other devices are preferred.

import type { StoreId } from '../../model/ids.ts';
import type { Clock } from '../../ports/clock.ts';
import { devicesAt, type PlacementHost } from './offers.ts';

const leftOutMs = { least: 30_000, most: 600_000 };
const avoidedMs = 600_000;

export class DeviceBackoff {
  readonly #clock: Clock;
  readonly #leftOutUntilMs = new Map<StoreId, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Records that an attempt which began at that time has failed. */
  recordFailure(store: StoreId, begunAtMs: number): void {
    const nowMs = this.#clock.now();
    const tookMs = Math.min(leftOutMs.most, Math.max(leftOutMs.least, nowMs - begunAtMs));
    this.#leftOutUntilMs.set(store, Math.max(nowMs + tookMs, this.#leftOutUntilMs.get(store) ?? 0));
  }

  /** Returns the host with the devices that may take something, and says which of them are to be avoided. */
  apply(host: PlacementHost): PlacementHost {
    if (this.#leftOutUntilMs.size === 0 && host.devices !== undefined) return host;
    const nowMs = this.#clock.now();
    const devices = devicesAt(host).flatMap((device) => {
      const untilMs = this.#leftOutUntilMs.get(device.store);
      if (untilMs === undefined || nowMs >= untilMs + avoidedMs) return [device];
      return nowMs < untilMs ? [] : [{ ...device, isAvoided: true }];
    });
    return { ...host, devices };
  }
}
