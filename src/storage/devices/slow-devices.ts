// Finds the devices of this host that work, but are much slower than their peers: the devices of the same class on all
// hosts that hold data. The verdict goes out with the heartbeats, so all hosts act on the same one. It guides placement
// and repair, and safety does not depend on it (docs/internals/protocols/disk.md, "Slow devices").

import type { StoreId } from '../../model/ids.ts';
import type { Environment } from '../../peer/environment.ts';
import { classOf, type DeviceReport, devicesOf, nameOf, type StoreReport } from './report.ts';

/** A slow device takes at least this long for a probe, and this many times as long as the median of its peers. */
const minSlowMs = 200;
const minRatio = 10;
/** Replicas leave a device that has been slow for this many times `slowDeviceAfter`. */
const evacuateAfter = 5;
const checkIntervalMs = 1000;

/** Whether a replica would gain much by moving from the one device to the other. */
export function isMuchFaster(to: DeviceReport, from: DeviceReport): boolean {
  const { probeMs: fromMs = 0 } = from;
  if (to.slow !== undefined || to.probeMs === undefined) return false;
  return fromMs >= minSlowMs && fromMs >= (to.probeMs * minRatio) / 2;
}

interface SlowDevicesOptions extends Pick<Environment, 'self' | 'clock' | 'emit'> {
  readonly slowAfterMs: number;
  /** The last reports of the reachable hosts that hold data, this one included. */
  readonly reports: () => readonly StoreReport[];
}

interface Suspect {
  /** Grows while the device is slower than its peers, and shrinks while it is not. A leaky bucket, so that a device
   * that is slow most of the time is found, and one that varies is not reported again and again. */
  slowMs: number;
  verdict: DeviceReport['slow'];
}

export class SlowDevices {
  readonly #options: SlowDevicesOptions;
  readonly #suspects = new Map<StoreId, Suspect>();
  #checkedAtMs: number;

  constructor(options: SlowDevicesOptions) {
    this.#options = options;
    this.#checkedAtMs = options.clock.now();
  }

  /** Returns this host's report with the verdicts. Must be called regularly. */
  judge(report: StoreReport): StoreReport {
    const nowMs = this.#options.clock.now();
    if (nowMs - this.#checkedAtMs >= checkIntervalMs) {
      // Time in which the daemon was stalled says nothing about a device.
      const elapsedMs = Math.min(nowMs - this.#checkedAtMs, 5 * checkIntervalMs);
      this.#checkedAtMs = nowMs;
      for (const device of devicesOf(report)) this.#check(device, elapsedMs);
    }
    if (this.#suspects.size === 0) return report;
    const devices = report.devices?.map((device) => this.#withVerdict(device));
    return { ...this.#withVerdict(report), ...(devices === undefined ? {} : { devices }) };
  }

  #withVerdict<Report extends DeviceReport>(device: Report): Report {
    const slow = device.id === null ? undefined : this.#suspects.get(device.id)?.verdict;
    return slow === undefined || device.problem !== null ? device : { ...device, slow };
  }

  #check(device: DeviceReport, elapsedMs: number): void {
    const { self, slowAfterMs, emit } = this.#options;
    const { id, probeMs } = device;
    if (id === null || probeMs === undefined || device.problem !== null) return;
    const what = `The device ${nameOf(device)} of ${self}`;
    const suspect = this.#suspects.get(id) ?? { slowMs: 0, verdict: undefined };
    const peersMs = probeMs < minSlowMs ? null : this.#medianOfPeers(device);
    if (peersMs === null || probeMs < minRatio * peersMs) {
      suspect.slowMs -= elapsedMs;
      if (suspect.slowMs > 0) return;
      this.#suspects.delete(id);
      if (suspect.verdict === undefined) return;
      return emit('storage.deviceRecovered', `${what} is no longer slower than its peers`);
    }
    this.#suspects.set(id, suspect);
    suspect.slowMs = Math.min(suspect.slowMs + elapsedMs, evacuateAfter * slowAfterMs);
    if (suspect.slowMs >= slowAfterMs && suspect.verdict === undefined) {
      suspect.verdict = 'avoid';
      const times = `a test write takes ${Math.round(probeMs)} ms, against ${peersMs.toFixed(1)} ms on its peers`;
      emit('storage.deviceSlow', `${what} is slow: ${times}`);
    }
    if (suspect.slowMs >= evacuateAfter * slowAfterMs) suspect.verdict = 'evacuate';
  }

  /** Null: the device has no peers. Devices without a probe are left out. */
  #medianOfPeers(device: DeviceReport): number | null {
    const isPeer = (one: DeviceReport) =>
      one.id !== device.id && one.problem === null && classOf(one) === classOf(device);
    const peers = this.#options.reports().flatMap(devicesOf).filter(isPeer);
    const sorted = peers.flatMap(({ probeMs }) => probeMs ?? []).sort((a, b) => a - b);
    return sorted[Math.floor((sorted.length - 1) / 2)] ?? null;
  }
}
