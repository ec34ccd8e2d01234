// Draws the plans of `sim explore --outages`: in a small cluster, failures begin and end in any order, and users go on working
// while a replica or a voter is away. After most changes the cluster has time to react, and the run then looks at the VMs.

import { defaultHost, defaultVm, gibibyte, mebibyte } from '../../../scenario/defaults.ts';
import {
  productStrategies,
  type Scenario,
  type ScenarioDevice,
  type ScenarioHost,
  type ScenarioVm,
  type Step,
  type StepKind,
} from '../../../scenario/scenario.ts';
import { SeededRandom } from '../../world/random.ts';
import { hasRooms, type Layout, layouts } from '../outages/layouts.ts';
import { startsOf } from '../outages/wishes.ts';
import { extended, type Plan } from '../plan.ts';
import { type Act, timed } from './choices.ts';
import { drawActivity, preparationsFor } from './outage-activities.ts';
import { drawFailure, drawFailureKinds, endOf, type Failure } from './outage-failures.ts';

/** Larger clusters cost more, and are drawn less often. */
const weights: Record<Layout['id'], number> = {
  'two-nodes': 4,
  'three-hosts': 4,
  'two-rooms': 2,
  'five-hosts': 1,
};
/** By then the guests have written all their blocks, and a backup for later restores is complete. */
const firstFailureMs = 5000;
/** By then a failure is noticed, partial replicas are complete, and the votes have retreated. */
const reactionMs = 9000;
const activityMs = 3000;
/** The time before a look in which users start the VMs that they want to run, and nothing else happens. */
const startMs = 6000;
const losingSteps = new Set<StepKind['kind']>(['corruptDisk', 'failDisk', 'damageVotes']);

export function planOutages(seed: number): Plan {
  const random = new SeededRandom(`outages ${seed}`);
  const layout = random.pick(layouts.flatMap((one) => Array<Layout>(weights[one.id]).fill(one)));
  const quiet = quietScenario(random.stream('cluster'), seed, layout);
  const { steps, looksMs, durationMs } = drawStory(random.stream('story'), layout, quiet);
  const plan: Plan = {
    scenario: { ...quiet, durationMs },
    faultPoints: [],
    faultBound: steps.some(({ kind }) => losingSteps.has(kind)) ? 'beyond' : 'data',
    workload: {
      intervalMs: random.pick([500, 1000]),
      blocks: 8,
      hotBlocks: random.pick([2, 4, 8]),
      ignoresReadErrors: true,
      ...(random.stream('rings').chance(0.5) && { forcesRings: true }),
    },
    turnMs: 0,
    abandoned: [],
    outages: { layout: layout.id, looksMs },
  };
  return extended(plan, [...preparationsFor(steps), ...steps]);
}

function quietScenario(random: SeededRandom, seed: number, layout: Layout): Scenario {
  const hasDevices = random.chance(0.6);
  // That host has room for a partial replica and not for a rebuild, so the last copy gets a twin.
  const isThirdSmall = hasDevices && layout.id === 'three-hosts' && random.chance(0.4);
  const hosts = hostsOf(layout).map((host): ScenarioHost => {
    if (!hasDevices || host.kind === 'witness') return host;
    const isSmall = isThirdSmall && host.name === layout.witness;
    return {
      ...host,
      devices: isSmall ? [device('d1', 1)] : [device('d1', 400), device('d2', 200)],
    };
  });
  const [[first = ''], [second = '']] = layout.sides;
  const vms = Array.from(
    { length: random.pick([1, 1, 2]) },
    (_, index): ScenarioVm => ({
      ...defaultVm,
      name: `vm${index + 1}`,
      on: random.pick([first, second]),
      memoryBytes: 96 * mebibyte,
      disksBytes: [isThirdSmall && index === 0 ? gibibyte : 2 * mebibyte],
      policy: { ...defaultVm.policy, ...(hasDevices && { deviceClass: 'fast' }) },
      // The second VM may be created anew while a host is away, so it names no hosts.
      components: index === 0 ? [first, second, layout.witness] : null,
    }),
  );
  const options = {
    heartbeatInterval: 1000,
    suspectAfter: 2000,
    failAfter: 3000,
    bitmapClear: 500,
    partialDelay: random.pick([500, 2000]),
    retreatDelay: random.pick([1500, 4000]),
    ...((isThirdSmall || random.chance(hasDevices ? 0.5 : 0.25)) && {
      repairDelay: random.pick([8000, 12_000]),
    }),
  };
  const loss = { storage: 0, ha: 0 };
  return {
    name: `explored seed ${seed} with outages`,
    seed,
    pending: null,
    durationMs: 0,
    cluster: {
      hosts,
      networks: 'shared',
      options,
      drift: {},
      loss,
      backend: 'builtin',
      guest: 'qemu',
    },
    strategies: productStrategies,
    vms,
    steps: [],
    expect: [],
  };
}

function device(name: string, gibibytes: number): ScenarioDevice {
  return { name, class: 'fast', diskBytes: gibibytes * gibibyte };
}

function hostsOf(layout: Layout): ScenarioHost[] {
  const { sides, witness, spares, isStretched } = layout;
  const at = (site: string, name: string): ScenarioHost => ({
    ...defaultHost,
    name,
    site: hasRooms(layout) ? site : null,
  });
  return [
    ...sides[0].map((name) => at('east', name)),
    ...sides[1].map((name) => at('west', name)),
    { ...at('third', witness), kind: isStretched ? 'witness' : 'full' },
    ...spares.map((name) => at('third', name)),
  ];
}

interface Story {
  readonly steps: Step[];
  readonly looksMs: number[];
  durationMs: number;
}

/** A random walk: each phase begins or ends one failure, until all have begun and ended. */
function drawStory(random: SeededRandom, layout: Layout, quiet: Scenario): Story {
  const story: Story = { steps: [], looksMs: [], durationMs: firstFailureMs };
  const { hosts } = quiet.cluster;
  let standing: Failure[] = [];
  // In a relay, each failure begins before the previous one ends, and after the one before that has ended.
  const isRelay = random.stream('relay').chance(0.3);
  let toBegin = random.pick(isRelay ? [3, 3, 4] : [1, 2, 2, 2, 2, 3, 3, 4]);
  const allKinds = drawFailureKinds(random.stream('kinds'));
  for (let phase = 0; toBegin + standing.length > 0; phase += 1) {
    const own = random.stream(`phase ${phase}`);
    const away = standing.flatMap((failure) => failure.away);
    const counted = isRelay ? standing.filter(({ begin }) => begin.length > 0) : standing;
    const chances = isRelay ? [1, 1] : [1, 0.85, 0.25];
    const begins = toBegin > 0 && own.chance(chances[counted.length] ?? 0);
    const isPlanned = isRelay && phase === 0 && own.chance(0.35);
    const kinds = isPlanned ? ['maintenance' as const] : allKinds;
    const begun = begins ? drawFailure(own, layout, hosts, kinds, standing) : null;
    let acts: readonly Act[] = [];
    if (begins) toBegin -= 1;
    if (begun !== null) {
      standing = [...standing, begun];
      acts = begun.begin;
    } else if (standing.length > 0) {
      // Mostly the oldest failure ends first, because its host is the one with the stale replica.
      const oldest = isRelay || own.chance(0.3) ? counted[0] : undefined;
      // A maintenance ends before the last host of a relay returns, so that its host may run the VMs.
      const rest = counted.length < 2 ? standing.find((one) => !counted.includes(one)) : undefined;
      const ended = rest ?? oldest ?? own.pick(standing);
      const others = standing.filter((one) => one !== ended);
      standing = [...(ended.remainder ? [ended.remainder] : []), ...others];
      acts = endOf(ended, others);
    }
    story.steps.push(...timed(story.durationMs, acts));
    story.durationMs += acts.at(-1)?.[0] ?? 0;
    const isLast = toBegin + standing.length === 0;
    if (!isLast && own.chance(phase === 0 ? 0.08 : 0.25)) {
      story.durationMs += 1 + own.below(own.pick([500, 5000, 13_000]));
      continue;
    }
    const absent = standing.flatMap((failure) => failure.away);
    const present = hosts.filter(({ name, kind }) => kind === 'full' && !absent.includes(name));
    const counts = away.length === 0 ? [1, 2, 2, 3] : [0, 0, 0, 1];
    settle(own, story, quiet, present, isLast ? null : own.pick(counts));
  }
  return story;
}

/** Adds the time in which the cluster reacts, the users' activities, and a look. `activities` is null in the last phase, in
 * which all VMs are started. */
function settle(
  random: SeededRandom,
  story: Story,
  quiet: Scenario,
  present: readonly ScenarioHost[],
  activities: number | null,
): void {
  const scenario = { ...quiet, steps: story.steps };
  story.durationMs += reactionMs;
  if (present.length === 0) return;
  for (let index = 0; index < (activities ?? 0); index += 1) {
    const acts = drawActivity(random.stream(`activity ${index}`), scenario, present);
    story.steps.push(...timed(story.durationMs, acts.now), ...timed(story.durationMs, acts.later));
    story.durationMs += (acts.now.at(-1)?.[0] ?? 0) + activityMs;
  }
  const alsoStopped = activities === null || (activities === 0 && random.chance(0.5));
  const starts = startsOf(scenario, story.durationMs, random.pick(present).name, alsoStopped);
  story.steps.push(...starts);
  story.durationMs += startMs;
  story.looksMs.push(story.durationMs);
  story.durationMs += 1;
}
