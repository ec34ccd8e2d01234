// Draws what goes wrong inside guests: agents that are slow, hang or die, panics, and unplugs that are ignored. Each is put
// shortly before a request that it spoils, and is often followed by something that moves the guest or replaces its daemon.

import type { Scenario, Step, StepKind } from '../../../../scenario/scenario.ts';
import type { SeededRandom } from '../../../world/random.ts';
import { extended, type Plan, withCluster } from '../../plan.ts';
import { type Act, drawTime, drawVia, some, timed } from '../choices.ts';

/** It only adds to a plan, and lets hangs be detected soon, so that a wrong verdict shows. */
export function withGuestSystems(random: SeededRandom, plan: Plan): Plan {
  if (!random.chance(0.4)) return plan;
  const { scenario } = plan;
  const draws = [drawAgent, drawPanic, drawIgnoredUnplug].filter(() => random.chance(0.7));
  const own = draws.flatMap((draw, kind) =>
    some(random, [1, 2, 4], (one) => drawStory(one, scenario, draw), `kind ${kind} `),
  );
  const options = {
    guestSilentAfter: random.pick([1500, 3000]),
    guestHungAfter: random.pick([1200, 3000, 9000]),
    ...scenario.cluster.options,
  };
  return withCluster(extended(plan, own), { options });
}

type DrawActs = (random: SeededRandom, vm: string, via: string | null, name: string) => Act[];

function drawStory(random: SeededRandom, scenario: Scenario, draw: DrawActs): Step[] {
  const { name: vm, on } = random.pick(scenario.vms);
  const { hosts } = scenario.cluster;
  const via = drawVia(random, hosts);
  // Early, the cluster is still healthy.
  const atMs = random.chance(0.5) ? random.below(8000) : drawTime(random, scenario, [30, 3000]);
  const laterMs = random.below(random.pick([2000, 15_000, 40_000]));
  const sequels: Act[][] = [
    [],
    [[laterMs, { kind: 'migrate', vm, to: null, via }]],
    [[laterMs, { kind: 'restartDaemon', host: on ?? random.pick(hosts).name }]],
    [
      [laterMs, { kind: 'suspend', vm, via }],
      [laterMs + 2000 + random.below(3000), { kind: 'powerOn', vm, via }],
    ],
  ];
  return timed(atMs, [...draw(random, vm, via, `at-${atMs}`), ...random.pick(sequels)]);
}

function drawAgent(random: SeededRandom, vm: string, via: string | null, name: string): Act[] {
  const hookMs = random.pick([10, 4000, 12_000, 25_000, 45_000, 600_000]);
  const dies = random.chance(0.3) && ({ diesAtThaw: true } as const);
  const request = random.pick<StepKind>([
    { kind: 'createSnapshot', vm, snapshot: name, via },
    { kind: 'backup', vm, via },
    { kind: 'clone', vm, as: `${vm}-${name}`, via },
  ]);
  return [
    [0, { kind: 'startAgent', vm, hookMs, ...dies }],
    [1, request],
  ];
}

function drawPanic(random: SeededRandom, vm: string): Act[] {
  const rebootAfterMs = random.pick([1000, 5000, 10_000, 25_000, null]);
  return [[0, { kind: 'panicGuest', vm, rebootAfterMs }]];
}

function drawIgnoredUnplug(random: SeededRandom, vm: string, via: string | null): Act[] {
  const forMs = random.pick([2000, 15_000, 35_000, 50_000, null]);
  return [
    [0, { kind: 'addDisk', vm, sizeBytes: 2 ** 20, storage: 'object', via }],
    [1000, { kind: 'ignoreUnplug', vm, forMs }],
    [1000 + random.below(1000), { kind: 'removeDisk', vm, disk: 'disk1', via }],
  ];
}
