// Draws the plans of `sim explore --beyond-policy`: a small cluster goes through a few episodes, each of which causes a copy
// between replicas and aims further faults at the middle of it. No budget holds a fault back, so data may be lost.

import {
  defaultCluster,
  defaultVm,
  gibibyte,
  mebibyte,
  numberedHosts,
} from '../../../scenario/defaults.ts';
import {
  productStrategies,
  type ScenarioHost,
  type ScenarioVm,
  type Step,
} from '../../../scenario/scenario.ts';
import type { OnDevice } from '../../../scenario/steps/stage.ts';
import { SeededRandom } from '../../world/random.ts';
import { type Fault, type FaultPoint, stepsOf } from '../fault-points/actions.ts';
import { type CopyKind, copyKinds } from '../fault-points/copies.ts';
import { extended, type Plan } from '../plan.ts';
import { type Act, lasting, shuffled, some, timed } from './choices.ts';
import { possibleFailures } from './policies.ts';

const repairDelay = 7000;
/** By then the guest has written all its blocks, and their marks are cleared. */
const filledMs = 3000;
const episodeMs = 16_000;

interface Cast {
  readonly hosts: readonly ScenarioHost[];
  readonly vm: ScenarioVm;
  /** The drives that may hold a replica when the episode begins. */
  readonly drives: readonly OnDevice[];
}

export function planBeyondPolicy(seed: number): Plan {
  const random = new SeededRandom(`beyond the policy ${seed}`);
  const hosts = drawHosts(random.stream('hosts'));
  const vm = drawVm(random.stream('VM'), hosts);
  const episodes = random.pick([1, 1, 2, 2, 3]);
  let plan = quietPlan(random.stream('timings'), seed, { hosts, vm }, episodes);
  const all = hosts.map(({ name: host, devices }) => ({ host, ...(devices && { device: 'd1' }) }));
  const holders = vm.components?.slice(0, vm.policy.failuresToTolerate + 1) ?? [];
  const first = all.filter(({ host }) => holders.includes(host));
  for (let index = 0; index < episodes; index += 1) {
    const cast = { hosts, vm, drives: index === 0 ? first : [...first, ...all] };
    plan = withEpisode(random.stream(`episode ${index}`), plan, cast, filledMs + index * episodeMs);
  }
  // Slow drives stretch a copy over seconds.
  const slow = random.chance(0.3) ? all : [];
  const slowing = slow.map((on): Step => ({ atMs: filledMs, kind: 'slowDisk', ...on, byMs: 30 }));
  return extended(plan, [...slowing, ...drawStop(random.stream('stop'), vm.name)]);
}

function quietPlan(
  random: SeededRandom,
  seed: number,
  { hosts, vm }: Omit<Cast, 'drives'>,
  episodes: number,
): Plan {
  const scrub = random.chance(0.3) && { scrubInterval: 15_000 };
  return {
    scenario: {
      name: `explored seed ${seed} beyond the policy`,
      seed,
      pending: null,
      durationMs: filledMs + episodes * episodeMs,
      cluster: {
        ...defaultCluster,
        hosts,
        networks: 'shared',
        options: { repairDelay, repairInterval: 1000, bitmapClear: 500, ...scrub },
      },
      strategies: productStrategies,
      vms: [vm],
      steps: [],
      expect: [],
    },
    faultPoints: [],
    faultBound: 'beyond',
    workload: {
      intervalMs: random.pick([250, 1000]),
      blocks: random.pick([12, 48]),
      hotBlocks: random.pick([1, 3, 12]),
      ignoresReadErrors: true,
      ...(random.stream('rings').chance(0.5) && { forcesRings: true }),
    },
    turnMs: 0,
    abandoned: [],
  };
}

/** With a data device, a host can lose its replicas and keep its votes. */
function drawHosts(random: SeededRandom): ScenarioHost[] {
  const devices = [{ name: 'd1', class: 'fast', diskBytes: 200 * gibibyte } as const];
  const more = {
    ...(random.chance(0.5) && { devices }),
    ...(random.chance(0.15) && { workers: 1 }),
  };
  return numberedHosts(random.pick([3, 4, 4, 4, 5])).map((host) => ({ ...host, ...more }));
}

function drawVm(random: SeededRandom, hosts: readonly ScenarioHost[]): ScenarioVm {
  const failuresToTolerate = random.pick(possibleFailures([0, 1, 1, 1, 1, 1, 1, 2, 2], hosts));
  const names = shuffled(random, hosts).map(({ name }) => name);
  return {
    ...defaultVm,
    name: 'vm1',
    on: random.pick(names),
    memoryBytes: 96 * mebibyte,
    disksBytes: [random.pick([2, 3, 6]) * mebibyte],
    policy: {
      failuresToTolerate,
      stripes: random.chance(0.15) ? 2 : 1,
      ...(hosts[0]?.devices && { deviceClass: 'fast' }),
    },
    components: names.slice(0, 2 * failuresToTolerate + 1),
  };
}

function drawStop(random: SeededRandom, vm: string): Step[] {
  if (!random.chance(0.4)) return [];
  const atMs = random.chance(0.6) ? 1000 : filledMs + random.below(episodeMs);
  const forMs = 5000 + random.below(4 * episodeMs);
  const request = { vm, via: null };
  return timed(
    atMs,
    lasting(forMs, { kind: 'powerOff', ...request }, { kind: 'powerOn', ...request }),
  );
}

function withEpisode(random: SeededRandom, plan: Plan, cast: Cast, fromMs: number): Plan {
  const kind = random.pick(copyKinds);
  const cause = timed(fromMs + 500, drawCause(random.stream('cause'), kind, cast));
  const unaimed = some(random, [0, 1, 1, 2], (own) => {
    const isBefore = own.chance(0.4);
    const acts = actsOf(drawFault(own, isBefore ? ['rot'] : actions), own.pick(cast.drives), cast);
    return timed(fromMs + (isBefore ? 0 : own.below(episodeMs)), acts);
  });
  const aimed = Array.from({ length: random.pick([1, 1, 2, 3]) }, (_, index): FaultPoint => {
    const own = random.stream(`aimed ${index}`);
    const victim = own.pick(['source', 'source', 'source', 'target', null] as const);
    return {
      ...drawFault(own, victim === null ? ['crash', 'stopDaemon', 'isolate'] : actions),
      ...(victim !== null && { victim }),
      point: `copying.${kind}`,
      occurrence: 1 + own.below(kind === 'resync' ? 2 : 8),
      fromMs,
    };
  });
  return extended(plan, [...cause, ...unaimed], aimed);
}

function drawCause(random: SeededRandom, kind: CopyKind, cast: Cast): Act[] {
  const on = random.pick(cast.drives);
  const { name: vm, policy: old } = cast.vm;
  switch (kind) {
    case 'rebuild': {
      const fault = drawFault(random, ['crash', 'crash', 'isolate', 'failDrive', 'damageFile']);
      return actsOf({ ...fault, lastsMs: repairDelay + 4000 + random.below(15_000) }, on, cast);
    }
    case 'resync': {
      const fault = drawFault(random, ['crash', 'stopDaemon', 'isolate']);
      return actsOf({ ...fault, lastsMs: 4000 + random.below(2500) }, on, cast);
    }
    case 'drain': {
      const drain = { kind: 'drainDevice', ...on, via: null } as const;
      const forMs = 2000 + random.below(episodeMs);
      return lasting(forMs, { ...drain, force: true }, { ...drain, cancel: true });
    }
    case 'policy': {
      const others = possibleFailures([0, 1, 1, 2], cast.hosts)
        .flatMap((failuresToTolerate) => [1, 2].map((stripes) => ({ failuresToTolerate, stripes })))
        .filter(
          (it) => it.stripes !== old.stripes || it.failuresToTolerate !== old.failuresToTolerate,
        );
      const policy = { ...old, ...random.pick(others) };
      return [[0, { kind: 'setPolicy', vm, disk: 'disk0', policy, via: null }]];
    }
  }
}

const actions: readonly Fault['action'][] = [
  ...(['crash', 'blackout', 'isolate', 'killHost', 'failDrive', 'failDrive'] as const),
  ...(['rot', 'rot', 'rot', 'damageFile', 'damageFile', 'damageFile'] as const),
];

/** No file is replaced by an older one: on a last replica nothing can detect that. */
function drawFault(random: SeededRandom, among: readonly Fault['action'][]): Fault {
  const file = random.pick(['head', 'head', 'log', 'log', 'data'] as const);
  const isSlight = file === 'log' || random.chance(0.75);
  const how = isSlight
    ? random.pick(['flipped', 'zeroed'] as const)
    : random.pick(['cut', 'deleted'] as const);
  return {
    action: random.pick(among),
    network: 'both',
    lastsMs: 200 + random.below(random.pick([3000, 10_000, 30_000])),
    damage: { file, how },
    blocks: random.pick([1, 2, 6]),
  };
}

function actsOf(fault: Fault, on: OnDevice, { hosts }: Cast): Act[] {
  const others = hosts.map(({ name }) => name).filter((name) => name !== on.host);
  const { begin, end = [] } = stepsOf(fault, on, others, null);
  return [...begin.map((step): Act => [0, step]), ...end.map((step): Act => [fault.lastsMs, step])];
}
