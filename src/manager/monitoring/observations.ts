// Counts this host's events, and reports the failovers that it finishes as master and the migrations that leave it.

import type { Ha } from '../../ha/api.ts';
import type { ClusterEvent, EventType } from '../../model/events.ts';
import { hasEnded, type Migration } from '../../model/ha/migration.ts';
import type { VmId } from '../../model/ids.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Runner } from '../../runner/api.ts';
import type { EventLog } from '../history/event-log.ts';
import type { Observation } from './api.ts';

export interface ObservationSources {
  readonly ha: Ha;
  readonly runner: Runner;
  readonly events: EventLog;
  readonly clock: Clock;
}

export class Observations {
  readonly events = new Map<EventType, number>();
  readonly #sources: ObservationSources;
  readonly #listeners = new Set<(observation: Observation) => void>();
  /** VMs that were just restarted. Their timelines are looked up together, because the list of timelines is long. */
  readonly #restarted = new Set<VmId>();
  readonly #migrating = new Set<string>();

  constructor(sources: ObservationSources) {
    this.#sources = sources;
    sources.events.onEvent((event) => this.#noteEvent(event));
    sources.runner.migrations.onChange((migration) => this.#noteMigration(migration));
  }

  subscribe(listener: (observation: Observation) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  #noteEvent({ type, vm }: ClusterEvent): void {
    this.events.set(type, (this.events.get(type) ?? 0) + 1);
    if (type !== 'failover.started' || vm === undefined || this.#listeners.size === 0) return;
    if (this.#restarted.size === 0) this.#sources.clock.defer(() => this.#reportRecoveries());
    this.#restarted.add(vm);
  }

  #reportRecoveries(): void {
    for (const { vm, recovery } of this.#sources.ha.recoveries().reverse()) {
      if (recovery.startedAtMs === null || !this.#restarted.delete(vm)) continue;
      this.#report({ kind: 'recovery', durationMs: recovery.startedAtMs - recovery.failedAtMs });
    }
    this.#restarted.clear();
  }

  #noteMigration(migration: Migration): void {
    if (!hasEnded(migration)) this.#migrating.add(migration.id);
    else if (this.#migrating.delete(migration.id)) this.#report({ kind: 'migration', migration });
  }

  #report(observation: Observation): void {
    for (const listener of this.#listeners) listener(observation);
  }
}
