// Shrinks a failing plan to a small one that fails in the same way. It drops everything after the failure, then as many
// faults as possible (delta debugging: Zeller and Hildebrandt, 2002), then whatever makes the cluster large or unusual.
//
// Each smaller plan has different random delays, so every candidate is run and nothing is inferred.

import { defaultWorkload } from '../../scenario/defaults.ts';
import type { ScenarioVm, Step } from '../../scenario/scenario.ts';
import type { FaultPoint } from './fault-points/actions.ts';
import { type Plan, withCluster, withScenario } from './plan.ts';

/** Runs a plan. Returns when, from time 0, it failed in the wanted way; null: it did not. */
export type Fails = (plan: Plan) => { readonly atMs: number } | null;

export interface Shrunk {
  readonly plan: Plan;
  readonly runs: number;
}

/** Returns the smallest plan that was found. The given plan must fail. At most `maxRuns` plans are tried. */
export function shrink(plan: Plan, fails: Fails, maxRuns: number): Shrunk {
  let runs = 0;
  let best = plan;
  const attempt = (candidate: Plan): boolean => {
    if (runs >= maxRuns) return false;
    runs += 1;
    const failure = fails(candidate);
    if (failure === null) return false;
    best = until(candidate, failure.atMs);
    return true;
  };

  attempt(best); // cuts off what comes after the failure
  for (let before = Number.POSITIVE_INFINITY; size(best) < before;) {
    before = size(best);
    reduce(faultsOf(best), (faults) => attempt(withFaults(best, faults)));
    for (const simpler of simplifications) {
      const candidate = simpler(best);
      if (candidate !== null) attempt(candidate);
    }
    for (const vm of best.scenario.vms) attempt(withoutVm(best, vm));
    for (const host of best.scenario.cluster.hosts) {
      const candidate = withoutHost(best, host.name);
      if (candidate !== null) attempt(candidate);
    }
  }
  return { plan: best, runs };
}

/**
 * Delta debugging: drops parts of the list that are as large as `attempt` accepts, then smaller ones, until no single
 * item can be dropped. `attempt` gets the items that would be left.
 */
export function reduce<T>(items: readonly T[], attempt: (left: readonly T[]) => boolean): T[] {
  let list = [...items];
  for (let parts = 2; list.length > 0;) {
    const length = Math.ceil(list.length / Math.min(parts, list.length));
    let hasShrunk = false;
    for (let from = 0; from < list.length;) {
      const left = [...list.slice(0, from), ...list.slice(from + length)];
      if (attempt(left)) {
        list = left;
        hasShrunk = true;
      } else from += length;
    }
    if (length === 1 && !hasShrunk) return list;
    if (!hasShrunk) parts *= 2;
  }
  return list;
}

type Fault = { readonly step: Step } | { readonly faultPoint: FaultPoint };

function faultsOf({ scenario, faultPoints }: Plan): Fault[] {
  return [
    ...faultPoints.map((faultPoint) => ({ faultPoint })),
    ...scenario.steps.map((step) => ({ step })),
  ];
}

function withFaults(plan: Plan, faults: readonly Fault[]): Plan {
  const steps = faults.flatMap((fault) => ('step' in fault ? [fault.step] : []));
  const faultPoints = faults.flatMap((fault) => ('faultPoint' in fault ? [fault.faultPoint] : []));
  return { ...withScenario(plan, { steps }), faultPoints };
}

function size({ scenario, faultPoints, abandoned, workload, turnMs }: Plan): number {
  const { cluster, vms, steps } = scenario;
  const oddities = [cluster.options, cluster.drift].filter((map) => Object.keys(map).length > 0);
  return (
    steps.length +
    faultPoints.length +
    vms.length +
    cluster.hosts.length +
    abandoned.length +
    oddities.length +
    cluster.hosts.filter(({ devices }) => devices !== undefined).length +
    (workload === defaultWorkload ? 0 : 1) +
    (turnMs > 0 ? 1 : 0) +
    (cluster.loss.storage > 0 ? 1 : 0) +
    (cluster.loss.ha > 0 ? 1 : 0)
  );
}

/** Drops what comes after the failure, because it cannot have caused it. */
function until(plan: Plan, atMs: number): Plan {
  const { scenario } = plan;
  const durationMs = Math.min(scenario.durationMs, Math.ceil(Math.max(atMs, 0)) + 1);
  const steps = scenario.steps.filter((step) => step.atMs < durationMs);
  return withScenario(plan, { steps, durationMs });
}

/** Null if no host has more than its main device. */
function withoutDevices(plan: Plan): Plan | null {
  const { scenario } = plan;
  if (scenario.cluster.hosts.every(({ devices }) => devices === undefined)) return null;
  const hosts = scenario.cluster.hosts.map(({ devices: _, ...plain }) => plain);
  const vms = scenario.vms.map((vm) => {
    const { deviceClass: _, ...policy } = vm.policy;
    return { ...vm, policy };
  });
  const steps = scenario.steps.filter((step) => !('device' in step));
  return withCluster(withScenario(plan, { vms, steps }), { hosts });
}

/** Each returns a simpler plan, or null if the plan is as simple as that already. */
const simplifications: readonly ((plan: Plan) => Plan | null)[] = [
  withoutDevices,
  (plan) => (plan.workload === defaultWorkload ? null : { ...plan, workload: defaultWorkload }),
  (plan) => (plan.turnMs === 0 ? null : { ...plan, turnMs: 0 }),
  (plan) => (plan.abandoned.length === 0 ? null : { ...plan, abandoned: [] }),
  (plan) => {
    const { loss } = plan.scenario.cluster;
    return loss.storage + loss.ha === 0 ? null : withCluster(plan, { loss: { storage: 0, ha: 0 } });
  },
  (plan) =>
    Object.keys(plan.scenario.cluster.drift).length === 0 ? null : withCluster(plan, { drift: {} }),
  (plan) =>
    Object.keys(plan.scenario.cluster.options).length === 0
      ? null
      : withCluster(plan, { options: {} }),
];

function withoutVm(plan: Plan, vm: ScenarioVm): Plan {
  const { scenario } = plan;
  const vms = scenario.vms
    .filter((one) => one.name !== vm.name)
    .map((one) => ({ ...one, after: one.after.filter((name) => name !== vm.name) }));
  const steps = scenario.steps.filter((step) => !('vm' in step) || step.vm !== vm.name);
  return withScenario(plan, { vms, steps });
}

/** Null if a VM is on that host, names it in its affinity, or may have components there, or if the plan needs its site. */
function withoutHost(plan: Plan, host: string): Plan | null {
  const { scenario } = plan;
  const isNeeded = scenario.vms.some(
    (vm) =>
      vm.on === host ||
      vm.components?.includes(host) !== false ||
      vm.affinity?.hosts.includes(host) === true,
  );
  const hosts = scenario.cluster.hosts.filter((one) => one.name !== host);
  const sites = scenario.steps.flatMap((step) =>
    'sites' in step ? step.sites : 'site' in step ? step.site : [],
  );
  const { preferredSite = [], admission } = scenario.cluster;
  const forVms = new Set(hosts.flatMap(({ kind, site }) => (kind === 'full' ? (site ?? []) : [])));
  const wanted = scenario.vms.flatMap(({ affinity }) => affinity?.sites ?? []);
  if (wanted.concat(preferredSite).some((site) => !forVms.has(site))) return null;
  if (admission?.siteFailure && forVms.size < 2) return null;
  if (sites.some((site) => hosts.every((one) => one.site !== site))) return null;
  if (isNeeded || hosts.length <= (admission?.hostFailures ?? 0)) return null;
  const { [host]: _, ...drift } = scenario.cluster.drift;
  const rest = withScenario(plan, { steps: stepsWithout(scenario.steps, host) });
  const abandoned = plan.abandoned.filter((one) => one !== host);
  return { ...withCluster(rest, { hosts, drift }), abandoned };
}

function stepsWithout(steps: readonly Step[], host: string): Step[] {
  return steps.flatMap((step): Step[] => {
    if ('host' in step) return step.host === host ? [] : [step];
    if (step.kind === 'block') return [step.from, step.to].includes(host) ? [] : [step];
    if (step.kind === 'shutdownCluster') return step.via === host ? [] : [step];
    if (step.kind === 'migrate' && step.to === host) return [];
    if (step.kind === 'failStart' && step.on?.includes(host) === true) return [];
    if ('via' in step) return [step.via === host ? { ...step, via: null } : step];
    if (step.kind !== 'partition') return [step];
    const groups = step.groups
      .map((group) => group.filter((one) => one !== host))
      .filter((group) => group.length > 0);
    return groups.length > 1 ? [{ ...step, groups }] : [];
  });
}
