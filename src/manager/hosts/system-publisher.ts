// Keeps this host's record of its machine up to date in the cluster settings. The record is written only when it changes,
// which is at each start of the daemon and rarely after that. Heartbeats carry none of it.

import { mainDeviceName } from '../../model/device.ts';
import { type Drive, driveKeyOf, type SystemRecord } from '../../model/monitoring/host-system.ts';
import { settlesWithin } from '../../ports/clock.ts';
import type { HostSystem } from '../../ports/host-system.ts';
import type { DeviceView } from '../../storage/api/storage.ts';
import type { HostContext } from '../context/host.ts';

/** By then the devices are open, and a host that has lost its settings has them back. */
const firstCheckMs = 2000;
/** A check only compares the devices with those of the last reading. */
const checkMs = 10_000;
/** For a new QEMU, or a new member of a RAID. */
const rereadMs = 10 * 60_000;
const readTimeoutMs = 3000;
/** The times in the record move only if the cluster's time was stepped by more than this. */
const driftMs = 60_000;

export class SystemPublisher {
  readonly #context: HostContext;
  readonly #system: HostSystem;
  readonly #startMs: number;
  /** A device that hangs blocks a thread for each question, so it gets one at a time. */
  readonly #asked = new Set<string>();
  #last: { readonly atMs: number; readonly devices: string; readonly record: SystemRecord } | null =
    null;

  constructor(context: HostContext, system: HostSystem) {
    this.#context = context;
    this.#system = system;
    this.#startMs = context.clock.now();
  }

  start(): void {
    const spec = { intervalMs: checkMs, mayFail: true, run: () => this.#check() };
    this.#context.jobs.start('host-system', spec, firstCheckMs);
  }

  async #check(): Promise<void> {
    const { self, clock, storage, settings } = this.#context;
    const all = storage.hosts().find(({ host }) => host === self)?.devices ?? [];
    if (all.length === 0) return;
    const devices = all.map(({ store, problem }) => `${store} ${problem === null}`).join();
    if (this.#last?.devices !== devices || clock.now() - this.#last.atMs >= rereadMs) {
      this.#last = { record: await this.#read(all), atMs: clock.now(), devices };
    }
    const { record } = this.#last;
    if (JSON.stringify(record) === JSON.stringify(settings.get('hostSystem', self))) return;
    await settings.set('hostSystem', record, self);
  }

  async #read(devices: readonly DeviceView[]): Promise<SystemRecord> {
    const { self, clock, settings, upgrade } = this.#context;
    const installed = await this.#system.installed();
    const drives: Record<string, readonly Drive[]> = {};
    for (const device of devices) {
      const key = driveKeyOf(device);
      if (key === null) continue;
      // Another drive may be in the place of a data device that is not in use.
      const isThere = device.problem === null || device.name === mainDeviceName;
      const found = isThere ? await this.#drivesOf(device.name) : [];
      drives[key] =
        found.length > 0 ? found : (settings.get('hostSystem', self)?.drives[key] ?? []);
    }
    const timeOf = (key: 'bootedAt' | 'daemonStartedAt', agoMs: number): number => {
      const at = Math.round(clock.wallTime() - agoMs);
      const before = this.#last?.record[key] ?? at;
      return Math.abs(at - before) < driftMs ? before : at;
    };
    return {
      ...installed,
      version: upgrade.versionOf(self),
      bootedAt: timeOf('bootedAt', this.#system.uptimeMs()),
      daemonStartedAt: timeOf('daemonStartedAt', clock.now() - this.#startMs),
      drives,
    };
  }

  /** Empty if the device does not say in time. */
  async #drivesOf(device: string): Promise<readonly Drive[]> {
    if (this.#asked.has(device)) return [];
    this.#asked.add(device);
    const answer = this.#system
      .drivesOf(device)
      .catch(() => [])
      .finally(() => this.#asked.delete(device));
    return (await settlesWithin(this.#context.clock, readTimeoutMs, answer)) ? answer : [];
  }
}
