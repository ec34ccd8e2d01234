// Lets a run reach timers that are longer than it is. Those that are configurable are drawn short. For the others, a few
// plans get a long lull, in which whatever has failed stays so. And since faults keep tombstones from being dropped, some
// plans begin with a calm prologue in which VMs are removed, forgotten, and brought back by an image.

import { timings } from '../../../model/limits.ts';
import type { Step } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';
import { quietMs } from '../budget.ts';
import { type Plan, withCluster, withScenario } from '../plan.ts';

type Options = Readonly<Record<string, number>>;

export function withLongTimes(random: SeededRandom, plan: Plan): Plan {
  const stretched = withLull(random.stream('lull'), plan);
  const { scenario, faultBound } = plan;
  // A VM on shared storage would be recreated with the data of the removed one.
  const canForget = faultBound !== 'none' && scenario.vms.every((vm) => vm.storage === 'object');
  const prologue = random.stream('prologue');
  if (canForget && prologue.chance(0.08)) return withPrologue(prologue, stretched);
  return withOptions(stretched, drawShortTimers(random.stream('timers'), scenario.cluster.options));
}

function drawShortTimers(random: SeededRandom, options: Options): Options {
  const some = (name: string, values: readonly number[]): Options => {
    const own = random.stream(name);
    return own.chance(0.1) ? { [name]: own.pick(values) } : {};
  };
  return {
    ...(random.chance(0.4) ? drawTombstoneTimers(random, options) : {}),
    ...some('scrubInterval', [5000, 30_000]),
    ...some('agingInterval', [700, 5000]),
    ...some('powerOffGrace', [500, 5000]),
  };
}

function drawTombstoneTimers(random: SeededRandom, options: Options) {
  const leastMs = timings.changeTimeoutMs + (options['leaseDuration'] ?? timings.leaseDurationMs);
  return {
    tombstoneAge: leastMs + random.pick([0, 0, 3000]),
    tombstoneInterval: random.pick([500, 2000]),
  };
}

/** Options that the plan has already stay: its faults depend on them. */
function withOptions(plan: Plan, more: Options): Plan {
  return withCluster(plan, { options: { ...more, ...plan.scenario.cluster.options } });
}

/** Most fixed timers are at most ten minutes long, and a few one hour. A lull costs as much as several other runs. */
function withLull(random: SeededRandom, plan: Plan): Plan {
  if (!random.chance(0.01)) return plan;
  const lullMs = random.chance(0.1) ? 3_700_000 : 660_000;
  const workload = { ...plan.workload, intervalMs: 1000 };
  return { ...delayed(plan, random.below(plan.scenario.durationMs), lullMs), workload };
}

/** Delays everything from `fromMs` on. */
export function delayed(plan: Plan, fromMs: number, byMs: number): Plan {
  const { scenario, faultPoints } = plan;
  const later = (atMs: number) => (atMs < fromMs ? atMs : atMs + byMs);
  const steps = scenario.steps.map((step) => ({ ...step, atMs: later(step.atMs) }));
  return {
    ...withScenario(plan, { steps, durationMs: scenario.durationMs + byMs }),
    faultPoints: faultPoints.map((point) => ({ ...point, fromMs: later(point.fromMs) })),
  };
}

/** Unless the plan has a short `generationInterval`, the image is too young for its rollback to be detected. */
function withPrologue(random: SeededRandom, plan: Plan): Plan {
  const { cluster, vms } = plan.scenario;
  const timers = drawTombstoneTimers(random, cluster.options);
  const host = random.pick(cluster.hosts).name;
  const users = (kind: 'powerOff' | 'removeVm' | 'createVm' | 'powerOn', fromMs: number) =>
    vms
      .filter((vm) => kind !== 'powerOn' || vm.powered)
      .map(({ name }, index): Step => ({ atMs: fromMs + 200 * index, kind, vm: name, via: null }));
  const restartMs = 5000 + timers.tombstoneAge * 1.1 + 2 * timers.tombstoneInterval;
  const restarts = cluster.hosts
    .filter(() => random.chance(0.9))
    .filter(({ name }) => name !== host)
    .map(({ name }): Step => {
      const atMs = Math.round(restartMs) + random.below(1000);
      return { atMs, kind: 'restartDaemon', host: name };
    });
  const restoreMs = Math.round(restartMs) + 1000 + quietMs;
  const repairMs = restoreMs + random.pick([2000, 8000, 8000]);
  const steps: Step[] = [
    { atMs: 1500, kind: 'imageDisk', host },
    ...users('powerOff', 2000),
    ...users('removeVm', 4000),
    ...restarts.sort((a, b) => a.atMs - b.atMs),
    { atMs: restoreMs, kind: 'restoreDisk', host, of: host },
    { atMs: repairMs, kind: 'repairDisk', host },
    ...users('createVm', repairMs + 3000),
    ...users('powerOn', repairMs + 5000),
  ];
  const rest = withOptions(delayed(plan, 0, restoreMs + quietMs + 4000), timers);
  return withScenario(rest, { steps: [...steps, ...rest.scenario.steps] });
}
