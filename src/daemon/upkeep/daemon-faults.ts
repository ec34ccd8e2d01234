// Reports the crashes of earlier daemons and the stalls of this one: each as an event, and for a while in the status.

import type { Host } from '../../host/create-host.ts';
import type { ClusterEvent } from '../../model/events.ts';
import type { HostId } from '../../model/ids.ts';
import type { Timings } from '../../model/limits.ts';
import { crashText, faultShownForMs } from '../../model/monitoring/crashes.ts';
import type { HostFaults } from '../../model/monitoring/host-faults.ts';
import { timingsInForce } from '../../model/settings/timing-profile.ts';
import { watchLoopDelay } from '../../platform/loop-delay.ts';
import type { Clock } from '../../ports/clock.ts';
import type { RunRecord } from './run-record.ts';

/** By then the events are in the history. A daemon that ends earlier leaves the crashes to the next one. */
const reportedAfterMs = 2000;

interface Options {
  readonly name: HostId;
  readonly timings: Timings;
  readonly clock: Clock;
  readonly record: Pick<RunRecord, 'crashes' | 'markReported'>;
}

type Reporter = Pick<Host, 'addEvent' | 'clock' | 'settings'>;

export class DaemonFaults {
  readonly #options: Options;
  /** Those that were long enough to pause guests. */
  #stalls: { readonly atMs: number; readonly forMs: number }[] = [];
  #delays: { stop(): void } | null = null;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Call this when the host has started. */
  attach(host: Reporter): void {
    const { name, clock, record } = this.#options;
    const fresh = record.crashes.filter(({ isReported }) => !isReported);
    for (const { crash } of fresh) {
      const text = `The daemon of ${name} has crashed: it ${crashText(crash)}`;
      this.#emit(host, { type: 'host.crashed', text, details: crash });
    }
    if (fresh.length > 0) clock.after(reportedAfterMs, () => void record.markReported());
    this.#delays = watchLoopDelay((delayMs) => this.#onDelay(host, Math.round(delayMs)));
  }

  /** Returns the host's other faults together with the recent ones of its daemon; null if there are none. */
  addTo(others: HostFaults | null): HostFaults | null {
    const crashes = this.#recent(this.#options.record.crashes);
    const stalls = this.#recent(this.#stalls);
    const last = crashes.at(-1)?.crash;
    if (last === undefined && stalls.length === 0) return others;
    const longestMs = Math.max(...stalls.map(({ forMs }) => forMs));
    return {
      ...others,
      ...(last !== undefined && { crashes: { count: crashes.length, last } }),
      ...(stalls.length > 0 && { stalls: { count: stalls.length, longestMs } }),
    };
  }

  stop(): void {
    this.#delays?.stop();
  }

  #onDelay(host: Reporter, forMs: number): void {
    const { name, timings, clock } = this.#options;
    const { suspectAfterMs, leaseDurationMs, safetyMarginMs, heartbeatIntervalMs } = timingsInForce(
      timings,
      host.settings,
    );
    const canPauseGuests = forMs >= leaseDurationMs - safetyMarginMs - heartbeatIntervalMs;
    if (forMs < suspectAfterMs && !canPauseGuests) return;
    const text = `The daemon of ${name} has stalled for ${(forMs / 1000).toFixed(1)} s`;
    this.#emit(host, { type: 'host.stalled', text, details: { forMs } });
    if (canPauseGuests)
      this.#stalls = [...this.#recent(this.#stalls), { atMs: clock.now(), forMs }];
  }

  #recent<Fault extends { readonly atMs: number }>(faults: readonly Fault[]): Fault[] {
    return faults.filter(({ atMs }) => this.#options.clock.now() - atMs < faultShownForMs);
  }

  #emit(host: Reporter, event: Omit<ClusterEvent, 'at' | 'host'>): void {
    host.addEvent({ at: host.clock.wallTime(), host: this.#options.name, ...event });
  }
}
