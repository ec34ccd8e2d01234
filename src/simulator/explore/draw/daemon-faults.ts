// Draws the plans of `sim explore --daemon-faults`: in a small cluster with keepers, daemons crash, stall and restart, and a second
// fault often strikes during the grace.

import { defaultCluster, defaultVm, mebibyte, numberedHosts } from '../../../scenario/defaults.ts';
import { productStrategies, type ScenarioVm, type Step } from '../../../scenario/scenario.ts';
import { SeededRandom } from '../../world/random.ts';
import { extended, type Plan } from '../plan.ts';
import { type Act, lasting, shuffled, timed } from './choices.ts';

/** By then every host has the settings, and every keeper its first pulses. */
const readyMs = 6000;

interface Cast {
  readonly hosts: readonly string[];
  readonly vm: ScenarioVm;
  /** The VM's host at time 0, or any. */
  readonly host: string;
}

export function planDaemonFaults(seed: number): Plan {
  const random = new SeededRandom(`daemon faults ${seed}`);
  const hosts = numberedHosts(random.pick([3, 3, 3, 4]));
  const names = hosts.map(({ name }) => name);
  const vms = Array.from({ length: random.pick([1, 1, 2]) }, (_, index) =>
    drawVm(random.stream(`VM ${index}`), `vm${index + 1}`, names),
  );
  const steps = drawSettings(random.stream('settings'));
  let atMs = readyMs;
  for (let left = random.pick([1, 1, 2, 3]); left > 0; left -= 1) {
    const own = random.stream(`episode ${left}`);
    const vm = own.pick(vms);
    const host = (own.chance(0.8) ? vm.on : null) ?? own.pick(names);
    const acts = drawEpisode(own, { hosts: names, vm, host });
    steps.push(...timed(atMs + own.below(500), acts));
    atMs += Math.max(...acts.map(([afterMs]) => afterMs)) + own.pick([600, 2000, 6000]);
  }
  const drift = random.chance(0.2) ? { [random.pick(names)]: random.pick([-0.02, 0.02]) } : {};
  const plan: Plan = {
    scenario: {
      name: `explored seed ${seed} with daemon faults`,
      seed,
      pending: null,
      durationMs: atMs,
      cluster: {
        ...defaultCluster,
        hosts,
        networks: random.pick(['separate', 'separate', 'shared'] as const),
        drift,
        keepers: true,
      },
      strategies: productStrategies,
      vms,
      steps: [],
      expect: [],
    },
    faultPoints: [],
    faultBound: 'policy',
    workload: { intervalMs: 1000, blocks: 4 },
    turnMs: random.pick([0, 0, 20]),
    abandoned: [],
  };
  return extended(plan, steps);
}

function drawVm(random: SeededRandom, name: string, hosts: readonly string[]): ScenarioVm {
  return {
    ...defaultVm,
    name,
    on: random.pick(hosts),
    memoryBytes: 96 * mebibyte,
    disksBytes: [2 * mebibyte],
    components: shuffled(random, hosts).slice(0, 3),
  };
}

/** A short grace ends within a run. */
function drawSettings(random: SeededRandom): Step[] {
  const steps: Step[] = [];
  if (random.chance(0.4))
    steps.push({ atMs: 0, kind: 'grace', graceMs: random.pick([0, 6000, 12_000]), via: null });
  if (random.chance(0.15)) steps.push({ atMs: 200, kind: 'timing', profile: 'fast', via: null });
  return steps;
}

function drawEpisode(random: SeededRandom, cast: Cast): Act[] {
  const forMs = 500 + random.below(random.pick([4000, 10_000, 16_000, 24_000]));
  const first = drawDaemonFault(random.stream('first'), forMs, cast);
  if (random.chance(0.3)) return first;
  // The second fault may also come a moment before the first.
  const leadMs = 2000;
  const secondMs = random.below(leadMs + forMs);
  const later = (byMs: number, acts: Act[]) => acts.map(([ms, step]): Act => [ms + byMs, step]);
  const second = later(secondMs, drawSecondFault(random.stream('second'), cast));
  return [...(random.chance(0.1) ? [] : later(leadMs, first)), ...second];
}

function drawDaemonFault(random: SeededRandom, forMs: number, { hosts, host }: Cast): Act[] {
  const outage = (of: string, ms: number) =>
    lasting(ms, { kind: 'stopDaemon', host: of }, { kind: 'startDaemon', host: of });
  const stall = { kind: 'freeze', host, forMs } as const;
  // A daemon that the keeper has killed is started again in any case.
  const end = { kind: 'startDaemon', host } as const;
  return random.pick<Act[]>([
    outage(host, forMs),
    outage(host, forMs),
    lasting(forMs, stall, end),
    lasting(forMs, { ...stall, thread: 'control' }, end),
    [[0, { kind: 'restartDaemon', host }]],
    hosts.flatMap((one) => outage(one, 200 + random.below(forMs))),
  ]);
}

function drawSecondFault(random: SeededRandom, { hosts, vm, host }: Cast): Act[] {
  const forMs = 1000 + random.below(random.pick([6000, 14_000]));
  const other = random.pick(hosts.filter((one) => one !== host));
  const death = (of: string) =>
    lasting(forMs, { kind: 'crash', host: of }, { kind: 'boot', host: of });
  const cut = (network: 'storage' | 'ha' | 'both', ms = forMs) =>
    lasting(ms, { kind: 'isolate', host, network }, { kind: 'heal', network });
  return random.pick<Act[]>([
    death(host),
    death(host),
    death(other),
    cut('both'),
    cut('storage', forMs + 9000),
    cut('ha'),
    [[0, { kind: 'killKeeper', host }]],
    [[0, { kind: 'killKeeper', host }]],
    [[0, { kind: 'killGuest', vm: vm.name }]],
    [[0, { kind: 'migrate', vm: vm.name, to: null, via: other }]],
    [[0, { kind: 'powerOff', vm: vm.name, via: other }]],
    lasting(forMs, { kind: 'stopDaemon', host: other }, { kind: 'startDaemon', host: other }),
  ]);
}
