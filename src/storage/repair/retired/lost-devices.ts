// The devices from which no retired replica can be expected back. Only a device's own host can say that, so the devices of a
// silent host are never lost. docs/internals/protocols/retired-replicas.md, "Releasing a replica".

import type { StoreId } from '../../../model/ids.ts';
import type { Seat } from '../../../model/record.ts';
import type { Environment } from '../../../peer/environment.ts';
import { devicesOf, deviceWith } from '../../devices/report.ts';
import type { Heartbeats } from '../../lock/heartbeat.ts';

export interface LostDevicesOptions extends Pick<Environment, 'clock' | 'timings'> {
  readonly heartbeats: Pick<Heartbeats, 'isReachable' | 'lastFrom'>;
}

export class LostDevices {
  readonly #options: LostDevicesOptions;
  /** Since when each device has been written off without a break. */
  #sinceMs = new Map<StoreId, number>();

  constructor(options: LostDevicesOptions) {
    this.#options = options;
  }

  /** Called at each poll, with the places of all retired replicas. */
  watch(places: readonly Seat[]): void {
    const nowMs = this.#options.clock.now();
    const writtenOff = places.filter((place) => this.#isWrittenOff(place));
    this.#sinceMs = new Map(
      writtenOff.map(({ store }) => [store, this.#sinceMs.get(store) ?? nowMs]),
    );
  }

  /** The repair delay leaves time to put a drive back, or to adopt it. */
  has(place: Seat): boolean {
    const { clock, timings } = this.#options;
    const sinceMs = this.#sinceMs.get(place.store) ?? Number.POSITIVE_INFINITY;
    return clock.now() - sinceMs >= timings.repairDelayMs && this.#isWrittenOff(place);
  }

  /** Whether the device's host takes it for dead and cannot read it, or no longer has it. */
  #isWrittenOff({ host, store }: Seat): boolean {
    const { heartbeats } = this.#options;
    const report = heartbeats.isReachable(host) ? heartbeats.lastFrom(host)?.store : undefined;
    if (report === undefined) return false;
    const device = deviceWith(report, store);
    if (device === null) return devicesOf(report).every(({ id }) => id !== null);
    return device.deadInMs === 0 && device.isReadable !== true;
  }
}
