// One scrub for each device that is in use, so that a hung device does not block the others.

import type { MeasuredDisk } from '../../devices/measured-disk.ts';
import type { Device, DevicePool } from '../../devices/pool.ts';
import { type DeviceReport, nameOf, type StoreReport } from '../../devices/report.ts';
import { Scrub, type ScrubOptions } from './scrub.ts';

type SharedOptions = Omit<ScrubOptions, 'device' | 'disk' | 'isBusy' | 'hasFailed'>;

export class Scrubs {
  /** By the device's name. */
  readonly #running = new Map<string, Scrub>();
  #isStopped = false;

  start(pool: DevicePool, options: SharedOptions): void {
    // A device that returns may be another one, so its scrub begins from what is saved there.
    const follow = (device: Device): void => {
      this.#running.get(device.name)?.stop();
      this.#running.delete(device.name);
      if (device.problem !== null || this.#isStopped) return;
      const { name, disk } = device;
      const isBusy = (): boolean => ((disk as Partial<MeasuredDisk>).load?.().calls ?? 0) > 0;
      const hasFailed = (): boolean => device.problem !== null;
      this.#running.set(name, new Scrub({ ...options, device: name, disk, isBusy, hasFailed }));
    };
    pool.onChange(follow);
    for (const device of pool.devices) follow(device);
  }

  stop(): void {
    this.#isStopped = true;
    for (const scrub of this.#running.values()) scrub.stop();
  }

  /** Returns the report with the state of each device's scrub. */
  addTo(report: StoreReport): StoreReport {
    const devices = report.devices?.map((device) => this.#with(device));
    return this.#with(devices === undefined ? report : { ...report, devices });
  }

  #with<Report extends DeviceReport>(report: Report): Report {
    const scrub = this.#running.get(nameOf(report))?.report() ?? null;
    return scrub === null ? report : { ...report, scrub };
  }
}
