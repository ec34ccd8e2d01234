// Draws what administrators do to a whole cluster: a project with a tight quota, service checks, drills, a cluster update
// and backup jobs. Backups, snapshots and full devices are put close to them, so that they meet.

import { mebibyte } from '../../../scenario/defaults.ts';
import type { Scenario, Step, StepKind } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';
import { calmed, extended, type Plan } from '../plan.ts';
import { type Act, devicesOf, drawTime, drawVia, lasting, some, timed } from './choices.ts';

type DrawSteps = (random: SeededRandom, scenario: Scenario) => Step[];

const features: Readonly<Record<string, DrawSteps>> = {
  project: drawProject,
  checks: drawServiceChecks,
  drills: drawDrills,
  update: drawUpdate,
  jobs: drawJobs,
};

/** A fifth of the plans get about half of the features each. They keep only their later faults, because drills and updates
 * are refused while anything is broken. */
export function withAdministration(random: SeededRandom, plan: Plan): Plan {
  const hasShared = plan.scenario.vms.some(({ storage }) => storage === 'shared');
  if (hasShared || !random.chance(0.25)) return plan;
  const calm = calmed(plan, random.pick([0.2, 0.4, 0.7, 0.9]));
  const own = Object.entries(features).flatMap(([name, draw]) => {
    const swarm = random.stream(name);
    return swarm.chance(0.5) ? draw(swarm, calm.scenario) : [];
  });
  const company = some(
    random.stream('company'),
    own.length === 0 ? [0] : [3, 6, 9],
    (one, index) => {
      const nearMs = one.pick(own).atMs + one.below(one.pick([200, 3000, 10_000]));
      return timed(nearMs, drawCompany(one, calm.scenario, index));
    },
  );
  return extended(calm, [...own, ...company]);
}

function drawCompany(random: SeededRandom, { cluster, vms }: Scenario, index: number): Act[] {
  const vm = random.pick(vms).name;
  const via = drawVia(random, cluster.hosts);
  if (index % 3 === 0) return [[0, { kind: 'backup', vm, via }]];
  if (index % 3 === 1) return [[0, { kind: 'createSnapshot', vm, snapshot: `a${index}`, via }]];
  const on = random.pick(devicesOf(random.pick(cluster.hosts)));
  const fullMs = 100 + random.below(random.pick([2000, 10_000]));
  return lasting(fullMs, { kind: 'fillDisk', ...on }, { kind: 'freeDisk', ...on });
}

/** All VMs join a project with little room. In bursts, several hosts are asked for that room at once. */
function drawProject(random: SeededRandom, scenario: Scenario): Step[] {
  const { cluster, vms } = scenario;
  const usedBytes = vms.flatMap(({ disksBytes }) => disksBytes).reduce((a, b) => a + b);
  const quota = {
    cpus: vms.length + random.below(3),
    memoryBytes: null,
    diskBytes: usedBytes + (2 + random.below(random.pick([4, 16]))) * mebibyte,
  };
  const project = 'shop';
  const unchanged = { memoryBytes: null, tag: null, via: null };
  const bursts = some(random, [2, 4, 8], (burst, number) => {
    const atMs = 600 + burst.below(burst.pick([5000, scenario.durationMs]));
    return some(burst, [2, 3, 5], (one, index) => {
      const to = { vm: one.pick(vms).name, via: one.pick(cluster.hosts).name };
      const step = one.pick<StepKind>([
        { kind: 'resizeDisk', ...to, disk: 'disk0', addBytes: 2 * mebibyte },
        { kind: 'addDisk', ...to, sizeBytes: 2 * mebibyte, storage: 'object' },
        { kind: 'removeDisk', ...to, disk: 'disk1' },
        { kind: 'createSnapshot', ...to, snapshot: `q${number}-${index}` },
        { kind: 'clone', ...to, as: `${to.vm}-copy-${number}-${index}` },
      ]);
      return [{ atMs: atMs + one.below(10), ...step }];
    });
  });
  return [
    { atMs: 0, kind: 'createProject', project, ...quota, via: null },
    ...vms.map(({ name: vm }): Step => ({ atMs: 300, kind: 'setVm', vm, project, ...unchanged })),
    ...bursts,
  ];
}

/** Most services fail at some time, and some again and again, until the limit of restarts is reached. */
function drawServiceChecks(random: SeededRandom, scenario: Scenario): Step[] {
  return scenario.vms.flatMap(({ name: vm }) => {
    const own = random.stream(vm);
    const checks: StepKind = {
      kind: 'setVm',
      vm,
      memoryBytes: null,
      tag: null,
      checks: ['tcp:80'],
      checkIntervalMs: 1000,
      // Longer than a guest's boot, so that no check kills a service that is coming up.
      checkGraceMs: own.pick([2500, 2500, 5000]),
      whenFailing: own.pick(['restart', 'restart', 'report'] as const),
      via: null,
    };
    const fromMs = own.pick([1000, drawTime(own, scenario, [3000])]);
    const failures = Array.from(
      { length: own.pick([0, 1, 2, 12]) },
      (_, index): Act => [fromMs + 5000 * index, { kind: 'breakService', vm }],
    );
    return timed(100, [[0, checks], ...failures]);
  });
}

function drawDrills(random: SeededRandom, scenario: Scenario): Step[] {
  return some(random, [1, 2, 4], (own) => {
    const { name: vm, on } = own.pick(scenario.vms);
    const via = drawVia(own, scenario.cluster.hosts);
    const host = own.pick([on, null]) ?? own.pick(scenario.cluster.hosts).name;
    const step = own.pick<StepKind>([
      { kind: 'drillVm', vm, via },
      { kind: 'drillHost', host, via },
    ]);
    return [{ atMs: drawEarlyTime(own, scenario), ...step }];
  });
}

/** The administrator tries twice, and may interfere later. The update of a larger cluster would cost several runs. */
function drawUpdate(random: SeededRandom, scenario: Scenario): Step[] {
  if (scenario.cluster.hosts.length > 5) return [];
  const ask = (action: 'begin' | 'pause' | 'resume' | 'cancel') =>
    ({ kind: 'update', action, via: drawVia(random, scenario.cluster.hosts) }) as const;
  const later = Array.from(
    { length: random.pick([0, 0, 1, 3]) },
    (): Act => [random.below(40_000), ask(random.pick(['pause', 'resume', 'cancel'] as const))],
  );
  return timed(drawEarlyTime(random, scenario), [
    [0, ask('begin')],
    [random.pick([0, 2000, 10_000]), { ...ask('begin'), allowDowntime: true }],
    ...later,
  ]);
}

function drawJobs(random: SeededRandom, scenario: Scenario): Step[] {
  return some(random, [1, 2, 3], (own, index) => {
    const via = drawVia(own, scenario.cluster.hosts);
    const atMs = drawEarlyTime(own, scenario);
    return [{ atMs, kind: 'backupJob', job: `job${index}`, parallel: own.pick([1, 4]), via }];
  });
}

/** Half of the times are early, when the cluster is still healthy. */
function drawEarlyTime(random: SeededRandom, scenario: Scenario): number {
  return random.chance(0.5) ? random.below(10_000) : drawTime(random, scenario, [3000, 10_000]);
}
