// A plan says what a run attempts. `Budget` decides at run time what the cluster must survive.

import type { ScenarioCluster, SitePair } from '../../scenario/cluster.ts';
import type { Scenario, Step } from '../../scenario/scenario.ts';
import type { Workload } from '../world/guest/program.ts';
import type { FaultBound } from './budget.ts';
import type { FaultPoint } from './fault-points/actions.ts';
import type { Layout } from './outages/layouts.ts';

export interface Plan {
  readonly scenario: Scenario;
  readonly faultPoints: readonly FaultPoint[];
  readonly faultBound: FaultBound;
  readonly workload: Workload;
  /** How late the timers of daemons may be. */
  readonly turnMs: number;
  /** Hosts that stay without power when the faults stop and all others are healed. */
  readonly abandoned: readonly string[];
  /** A host that has no Ceph when the faults stop, until all VMs run without it. */
  readonly cutFromCeph?: string;
  /** The preferred site, and one with a VM that can be handed over. The last part of the draw cuts their link. */
  readonly handoverLink?: SitePair;
  /** Only in the plans with outages. `looksMs`: the times by which the cluster has reacted to the steps before. */
  readonly outages?: { readonly layout: Layout['id']; readonly looksMs: readonly number[] };
}

export function withScenario(plan: Plan, change: Partial<Scenario>): Plan {
  return { ...plan, scenario: { ...plan.scenario, ...change } };
}

export function withCluster(plan: Plan, change: Partial<ScenarioCluster>): Plan {
  return withScenario(plan, { cluster: { ...plan.scenario.cluster, ...change } });
}

/** Adds steps, except those after the plan's end, and fault points. */
export function extended(plan: Plan, more: readonly Step[], points: FaultPoint[] = []): Plan {
  const { scenario, faultPoints } = plan;
  const steps = [...scenario.steps, ...more.filter(({ atMs }) => atMs < scenario.durationMs)];
  steps.sort((a, b) => a.atMs - b.atMs);
  return { ...withScenario(plan, { steps }), faultPoints: [...faultPoints, ...points] };
}

/** Drops all that happens in this first share of the plan's time. */
export function calmed(plan: Plan, share: number): Plan {
  const untilMs = share * plan.scenario.durationMs;
  const steps = plan.scenario.steps.filter(({ atMs }) => atMs >= untilMs);
  const faultPoints = plan.faultPoints.filter(({ fromMs }) => fromMs >= untilMs);
  return { ...withScenario(plan, { steps }), faultPoints };
}
