// Renders one host's metrics in the Prometheus text format.

import { Counter, Gauge, Histogram, Registry } from 'prom-client';
import type { Observation } from '../../../manager/monitoring/api.ts';
import { migrationReasons } from '../../../model/ha/migration.ts';
import type { Scope } from '../projects/scope.ts';
import { type State, type StateMetric, stateMetrics } from './state-metrics.ts';

export class Metrics {
  /** What accumulates between scrapes. */
  readonly #observed = new Registry();
  readonly #recoveries = new Histogram({
    name: 'holdfast_recovery_duration_seconds',
    help: 'Time from a failure to the restart of a VM, for the failovers of this host as master.',
    buckets: [1, 2.5, 5, 7.5, 10, 15, 20, 30, 60, 120, 300, 900, 3600],
    registers: [this.#observed],
  });
  readonly #migrations = new Counter({
    name: 'holdfast_migrations_ended_total',
    help: 'Live migrations from this host that have ended.',
    labelNames: ['reason', 'outcome'],
    registers: [this.#observed],
  });
  readonly #downtimes = new Histogram({
    name: 'holdfast_migration_downtime_seconds',
    help: 'How long guests were paused by completed migrations from this host.',
    buckets: [0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10],
    registers: [this.#observed],
  });

  constructor() {
    for (const reason of migrationReasons) {
      for (const outcome of ['completed', 'failed', 'cancelled', 'lost'])
        this.#migrations.inc({ reason, outcome }, 0);
    }
  }

  observe(observation: Observation): void {
    if (observation.kind === 'recovery') {
      this.#recoveries.observe(observation.durationMs / 1000);
      return;
    }
    const { reason, phase, downtimeMs } = observation.migration;
    this.#migrations.inc({ reason, outcome: phase });
    if (downtimeMs !== null) this.#downtimes.observe(downtimeMs / 1000);
  }

  /** A new registry for each scrape, so that the series of VMs and hosts that are gone disappear. A scope gets only
   * the series of its VMs. */
  render(state: State, scope?: Scope): Promise<string> {
    const registry = scope ? new Registry() : Registry.merge([this.#observed]);
    for (const metric of stateMetrics)
      state.containment.attempt(`the metric ${metric.name}`, () =>
        register(metric, state, registry, scope),
      );
    return registry.metrics();
  }
}

function register(
  { name, help, labelNames, read }: StateMetric,
  state: State,
  registry: Registry,
  scope: Scope | undefined,
): void {
  const vmAt = labelNames.indexOf('vm_id');
  if (scope && vmAt < 0) return;
  const samples = read(state).filter(
    ([labels, value]) => value !== null && (scope?.hasVm(labels[vmAt] ?? '') ?? true),
  );
  // prom-client would report a metric without labels as 0.
  if (samples.length === 0 && labelNames.length === 0) return;
  const options = { name, help, labelNames, registers: [registry] };
  const metric = name.endsWith('_total') ? new Counter(options) : new Gauge(options);
  for (const [labelValues, value] of samples) metric.labels(...labelValues).inc(Number(value));
}
