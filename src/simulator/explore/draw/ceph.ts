// Puts VMs on Ceph in a quarter of the plans, and adds Ceph's faults. The other plans are what they would be without this.

import { scenarioCeph } from '../../../scenario/cluster.ts';
import type { Scenario, ScenarioVm, Step, StepKind } from '../../../scenario/scenario.ts';
import { groupCount } from '../../world/ceph/rados.ts';
import type { SeededRandom } from '../../world/random.ts';
import { type Plan } from '../plan.ts';
import { type Act, type Draw, drawSpan, lasting, some, timed } from './choices.ts';
import { drawCephFaultPoints, drawMigrationFaultPoints } from './faults/fault-points.ts';

/** With the share of plans that have it. */
type Kinds = Readonly<Record<string, readonly [Draw, number]>>;

const allOsds = Array.from({ length: scenarioCeph.osds }, (_, id) => id);

const faultsOfCeph: Kinds = {
  deadOsds: [(random) => drawOsds(random, 'stopOsd', 'startOsd'), 0.5],
  frozenOsds: [(random) => drawOsds(random, 'freezeOsd', 'thawOsd'), 0.4],
  monitors: [(random) => during(random, { kind: 'stopMonitors' }, { kind: 'startMonitors' }), 0.3],
  full: [(random) => during(random, { kind: 'fillPool' }, { kind: 'freePool' }), 0.2],
  key: [(random) => during(random, { kind: 'revokeKey' }, { kind: 'restoreKey' }), 0.15],
  cut: [drawCut, 0.5],
  foreignWriter: [drawForeignWriter, 0.2],
};

/** Faults that the osdmap does not show, and that an ordinary probe may miss. */
const hiddenFaults: Kinds = {
  silentGroup: [drawSilentGroup, 0.6],
  secondPool: [(random) => drawSecondPool(random, 'silenceSecondPool', 'reviveSecondPool'), 0.45],
  fullSecondPool: [(random) => drawSecondPool(random, 'fillSecondPool', 'freeSecondPool'), 0.25],
  newMonitors: [() => [[0, { kind: 'replaceMonitors' }]], 0.45],
};

const faultsOfHosts: Kinds = {
  lateWrite: [drawLateWrite, 0.6],
  frozenHost: [drawFrozenHost, 0.6],
  migration: [drawMigration, 0.5],
};

export function withCeph(random: SeededRandom, plan: Plan): Plan {
  const { cluster, durationMs } = plan.scenario;
  if (!random.chance(0.25)) return plan;
  const vms = drawVms(random.stream('VMs'), plan.scenario.vms);
  const scenario: Scenario = { ...plan.scenario, cluster: { ...cluster, backend: 'ceph' }, vms };
  // Where little else fails, Ceph's faults meet running VMs. Where nothing else does, other VMs must not notice them.
  const calmShare = random.pick([0, 0, 0.4, 0.4, 0.7, 0.7, 1]);
  const isAfterCalm = (atMs: number) => atMs >= calmShare * durationMs;
  const kinds = {
    ...faultsOfCeph,
    ...(random.stream('hidden').chance(0.5) ? hiddenFaults : {}),
    ...(calmShare === 1 ? {} : faultsOfHosts),
  };
  const own = drawSteps(random.stream('faults'), scenario, kinds);
  const kept = scenario.steps.filter((step) => isAfterCalm(step.atMs) && !needsObject(step, vms));
  const points = [
    ...plan.faultPoints.filter(({ fromMs }) => isAfterCalm(fromMs)),
    ...drawMigrationFaultPoints(random.stream('migration points'), own),
    ...drawCephFaultPoints(random.stream('points'), own, durationMs),
  ];
  const end = random.stream('end');
  return {
    ...plan,
    scenario: { ...scenario, steps: [...kept, ...own].sort((a, b) => a.atMs - b.atMs) },
    faultPoints: calmShare === 1 ? [] : points,
    ...(end.chance(0.3) ? { cutFromCeph: drawOwner(end, scenario) } : {}),
  };
}

/** The first VM always has a disk on Ceph. None stays on shared storage, which a frozen host may corrupt. */
function drawVms(random: SeededRandom, vms: readonly ScenarioVm[]): ScenarioVm[] {
  return vms.map((vm, index): ScenarioVm => {
    const own = random.stream(vm.name);
    if (index > 0 && vm.storage === 'object' && own.chance(0.4)) return vm;
    const names = vm.disksBytes.map((_, number) => `disk${number}`);
    const cephDisks = own.chance(0.6) ? [own.pick(names)] : names;
    const required = cephDisks.includes('disk1') ? null : vm.required;
    return { ...vm, storage: 'object', cephDisks, required };
  });
}

/** Whether the step asks for what a disk on Ceph does not have. */
function needsObject(step: Step, vms: readonly ScenarioVm[]): boolean {
  if (step.kind !== 'setPolicy' && step.kind !== 'serveDisk') return false;
  return vms.find(({ name }) => name === step.vm)?.cephDisks?.includes(step.disk) === true;
}

function drawSteps(random: SeededRandom, scenario: Scenario, kinds: Kinds): Step[] {
  const { steps: others, durationMs } = scenario;
  const removals = others.filter(({ kind }) => kind === 'removeVm' || kind === 'createVm');
  const steps = Object.entries(kinds).flatMap(([name, [draw, share]]) => {
    const swarm = random.stream(name);
    if (!swarm.chance(share)) return [];
    return some(swarm, [1, 1, 2, 4], (own) => {
      // Some begin just before an image is created or removed, whose outcome is then unknown.
      const atMs =
        removals.length > 0 && own.chance(0.3)
          ? Math.max(0, own.pick(removals).atMs - own.below(50))
          : own.below(durationMs);
      return timed(atMs, draw(own, scenario));
    });
  });
  return steps.filter(({ atMs }) => atMs < durationMs);
}

function drawOsds(
  random: SeededRandom,
  begin: 'stopOsd' | 'freezeOsd',
  end: 'startOsd' | 'thawOsd',
): Act[] {
  const one = random.pick(allOsds);
  const osds = random.pick([[one], allOsds.filter((id) => id !== one), allOsds]);
  return during(random, { kind: begin, osds }, { kind: end, osds });
}

/** It lasts long enough for the hosts to notice it one after the other. Half of the time the group holds no data. */
function drawSilentGroup(random: SeededRandom): Act[] {
  const group = random.chance(0.5) ? groupCount : random.below(groupCount);
  const forMs = 10_000 + random.below(60_000);
  return lasting(forMs, { kind: 'silenceGroup', group }, { kind: 'reviveGroup', group });
}

function drawSecondPool(
  random: SeededRandom,
  begin: 'silenceSecondPool' | 'fillSecondPool',
  end: 'reviveSecondPool' | 'freeSecondPool',
): Act[] {
  const forMs = 10_000 + random.below(60_000);
  return [
    [0, { kind: 'useSecondPool', use: random.pick(['data', 'data', 'parent'] as const) }],
    ...lasting(forMs, { kind: begin }, { kind: end }),
  ];
}

function drawForeignWriter(random: SeededRandom, scenario: Scenario): Act[] {
  const vm = drawVm(random, scenario).name;
  return during(random, { kind: 'openForeignWriter', vm }, { kind: 'closeForeignWriter', vm });
}

function drawCut(random: SeededRandom, scenario: Scenario): Act[] {
  const host = drawOwner(random, scenario);
  const only = random.pick([{}, { only: 'monitors' }, { only: 'osds' }] as const);
  return during(random, { kind: 'cutFromCeph', host, ...only }, { kind: 'reconnectToCeph', host });
}

/** A write stays in the host's socket while the VM restarts elsewhere, and is sent when the host reaches Ceph again. */
function drawLateWrite(random: SeededRandom, scenario: Scenario): Act[] {
  const host = drawOwner(random, scenario);
  const forMs = 6000 + random.below(8000);
  const [begin, end] = random.pick<readonly [StepKind, StepKind]>([
    [
      { kind: 'stopDaemon', host },
      { kind: 'startDaemon', host },
    ],
    [
      { kind: 'isolate', host, network: 'both' },
      { kind: 'heal', network: 'both' },
    ],
  ]);
  return [
    [0, { kind: 'cutFromCeph', host, only: 'osds' }],
    [random.below(1500), begin],
    [forMs, { kind: 'reconnectToCeph', host }],
    [forMs + random.below(3000), end],
  ];
}

function drawFrozenHost(random: SeededRandom, scenario: Scenario): Act[] {
  const forMs = 1000 + random.below(random.pick([8000, 15_000, 45_000]));
  return [[0, { kind: 'freezeHost', host: drawOwner(random, scenario), forMs }]];
}

function drawMigration(random: SeededRandom, scenario: Scenario): Act[] {
  return [[0, { kind: 'migrate', vm: drawVm(random, scenario).name, to: null, via: null }]];
}

function during(random: SeededRandom, begin: StepKind, end: StepKind): Act[] {
  return lasting(drawSpan(random, 40_000), begin, end);
}

function drawVm(random: SeededRandom, { vms }: Scenario): ScenarioVm {
  return random.pick(vms.filter(({ cephDisks }) => cephDisks !== undefined));
}

/** Mostly a host that has a VM on Ceph at time 0. */
function drawOwner(random: SeededRandom, scenario: Scenario): string {
  const owner = random.chance(0.6) ? drawVm(random, scenario).on : null;
  return owner ?? random.pick(scenario.cluster.hosts).name;
}
