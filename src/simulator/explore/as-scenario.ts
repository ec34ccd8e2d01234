// Turns a plan and the faults that actually happened into a self-contained scenario: the budget's decisions are
// applied, fault points become steps at the times when they fired, and the final healing is written out.

import { requiredDevices } from '../../model/passthrough/counts.ts';
import { defaultWorkload } from '../../scenario/defaults.ts';
import type { Check, Scenario, ScenarioVm, Step, StepKind } from '../../scenario/scenario.ts';
import { devicesOf } from './draw/choices.ts';
import { cephEnds } from './ending/ceph.ts';
import { keepsUplinksCut } from './ending/uplink-audit.ts';
import type { Exploration } from './explore-run.ts';
import { type Plan, withCluster } from './plan.ts';

const recoverMs = 120_000;
const afterViolationMs = 1000;

/** `rounded` makes a whole number of the time of a fault point, which has fractions of a millisecond. */
export function asScenario(
  plan: Plan,
  run: Exploration,
  rounded: (ms: number) => number,
): Scenario {
  const { workload } = plan;
  const { scenario } = workload === defaultWorkload ? plan : withCluster(plan, { workload });
  const [violation] = run.violations;
  const endMs = scenario.durationMs;
  const done = run.done.map(({ atMs, step }): Step => ({ atMs: whole(atMs, rounded), ...step }));
  const steps = [...done, ...recovery(plan, run).map((step) => ({ atMs: endMs, ...step }))];
  if (violation !== undefined) {
    const name = nameOf(plan, violation.invariant);
    const durationMs = Math.ceil(violation.atMs) + afterViolationMs;
    const isInStory = violation.atMs < endMs;
    return { ...scenario, name, steps: isInStory ? done : steps, durationMs };
  }
  const [shortfall] = run.shortfalls;
  if (shortfall !== undefined) {
    const { check, atMs, vm } = shortfall;
    // No check of a scenario can name a clone or an imported VM.
    const vms = scenario.vms.filter(({ name }) => name === vm);
    const expect = vms.map(({ name }) => writing(name, atMs));
    const before = done.filter((step) => step.atMs < atMs);
    return { ...scenario, name: nameOf(plan, check), steps: before, durationMs: atMs, expect };
  }
  const durationMs = endMs + recoverMs;
  const running = scenario.vms.filter((vm) => isDue(plan, vm)).map((vm) => vm.name);
  return {
    ...scenario,
    name: nameOf(plan, 'not recovered after the faults'),
    steps,
    durationMs,
    expect: running.map((vm) => writing(vm, durationMs)),
  };
}

function writing(vm: string, atMs: number): Check {
  return { text: '', kind: 'state', atMs, vms: [vm], state: 'writing', on: null, for: null };
}

/** Whether the VM must run in the end, as far as can be told before the run. */
function isDue(plan: Plan, vm: ScenarioVm): boolean {
  const { name, policy, components } = vm;
  const isAsked = (kind: 'setPolicy' | 'removeVm') =>
    plan.scenario.steps.some((step) => step.kind === kind && step.vm === name);
  if (!vm.powered || !vm.protected || isAsked('removeVm')) return false;
  if (requiredDevices([vm]) !== undefined) return false; // others may have taken them
  const gone = goneIn(plan);
  // It is not known where objects are after a change of policy, nor where they are if nobody placed them.
  if (components === null || isAsked('setPolicy')) return gone.length === 0;
  return components.filter((host) => gone.includes(host)).length <= policy.failuresToTolerate;
}

/** Hosts that are off in the end, or may be because somebody has asked for their removal. */
function goneIn({ abandoned, scenario }: Plan): string[] {
  const removals = scenario.steps.flatMap((step) => (step.kind === 'removeHost' ? step.host : []));
  return [...abandoned, ...removals];
}

function nameOf({ scenario }: Plan, what: string): string {
  return `Found by exploration, seed ${scenario.seed}: ${what}`;
}

function whole(atMs: number, rounded: (ms: number) => number): number {
  return Number.isInteger(atMs) ? atMs : Math.max(0, rounded(atMs));
}

/** The steps that end all faults. Hosts that are gone stay off. */
function recovery(plan: Plan, { done }: Exploration): StepKind[] {
  const { scenario } = plan;
  const abandoned = goneIn(plan);
  const failed = new Set<string>();
  const nameOfDisk = (host: string, device = '') => `${host}/${device}`;
  for (const { step } of done) {
    if (step.kind === 'failDisk' || step.kind === 'restoreDisk')
      failed.add(nameOfDisk(step.host, step.device));
    if (step.kind === 'repairDisk') failed.delete(nameOfDisk(step.host, step.device));
  }
  return [
    { kind: 'heal', network: 'both' },
    ...scenario.cluster.hosts.flatMap((one): StepKind[] => {
      const { name: host, devices = [] } = one;
      if (abandoned.includes(host)) return [{ kind: 'crash', host }];
      return [
        ...devicesOf(one).flatMap((on): StepKind[] => [
          { kind: failed.has(nameOfDisk(host, on.device)) ? 'repairDisk' : 'freeDisk', ...on },
          { kind: 'slowDisk', ...on, byMs: 0 },
          { kind: 'flakyDisk', ...on, errorShare: 0 },
        ]),
        ...devices.map(({ name: device }): StepKind => ({ kind: 'plugDisk', host, device })),
        { kind: 'boot', host },
        { kind: 'startDaemon', host },
      ];
    }),
    ...done.flatMap(({ step }): StepKind[] =>
      step.kind === 'cutUplink' && !keepsUplinksCut(plan)
        ? [{ kind: 'repairUplink', host: step.host }]
        : [],
    ),
    ...cephEnds(scenario, plan.cutFromCeph),
    ...operationEnds(done.map(({ step }) => step)),
  ];
}

/** The requests that end maintenance, drains, required encryption, an update, a change of the network and disarming. */
function operationEnds(done: readonly StepKind[]): StepKind[] {
  const hosts = new Set(done.flatMap((step) => (step.kind === 'maintenance' ? [step.host] : [])));
  const ends = [...hosts].map(
    (host): StepKind => ({ kind: 'maintenance', host, on: false, via: null }),
  );
  const sites = done.flatMap((step) => (step.kind === 'siteMaintenance' ? [step.site] : []));
  for (const site of new Set(sites))
    ends.push({ kind: 'siteMaintenance', site, on: false, via: null });
  for (const step of done) {
    if (step.kind !== 'drainDevice' || step.cancel) continue;
    const { force: _, ...drain } = step;
    ends.push({ ...drain, cancel: true, via: null });
  }
  if (done.some(({ kind }) => kind === 'requireEncryption'))
    ends.push({ kind: 'requireEncryption', on: false, via: null });
  if (done.some(({ kind }) => kind === 'update'))
    ends.push({ kind: 'update', action: 'cancel', via: null });
  if (done.some(({ kind }) => kind === 'changeNetwork'))
    ends.push({ kind: 'changeNetwork', action: 'cancel', via: null });
  const isDisarmed = done.some(({ kind }) => kind === 'ha');
  return isDisarmed ? [...ends, { kind: 'ha', armed: true, via: null }] : ends;
}
