// Counts this host's events, and reports the failovers that it finishes as master and the migrations that leave it.

import type { ClusterEvent, EventType } from '../../model/events.ts';
import { hasEnded, type Migration } from '../../model/ha/migration.ts';
import type { VmId } from '../../model/ids.ts';
import type { HostContext } from '../context/host.ts';
import type { Observation } from './api.ts';

export class Observations {
  readonly events = new Map<EventType, number>();
  readonly #context: HostContext;
  readonly #listeners = new Set<(observation: Observation) => void>();
  /** VMs that were just restarted. Their timelines are looked up together, because the list of timelines is long. */
  readonly #restarted = new Set<VmId>();
  readonly #migrating = new Set<string>();

  constructor(context: HostContext) {
    this.#context = context;
    context.events.onEvent((event) => this.#noteEvent(event));
    context.runner.migrations.onChange(
      context.jobs.listener('migration-listener', (migration) => this.#noteMigration(migration)),
    );
  }

  subscribe(listener: (observation: Observation) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  #noteEvent({ type, vm }: ClusterEvent): void {
    this.events.set(type, (this.events.get(type) ?? 0) + 1);
    if (type !== 'failover.started' || vm === undefined || this.#listeners.size === 0) return;
    if (this.#restarted.size === 0)
      this.#context.clock.defer(
        this.#context.jobs.listener('event-listener', () => this.#reportRecoveries()),
      );
    this.#restarted.add(vm);
  }

  #reportRecoveries(): void {
    for (const { vm, recovery } of this.#context.ha.recoveries().reverse()) {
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
