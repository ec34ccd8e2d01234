// What the parts of a plan have in common when they are drawn.

import type {
  Scenario,
  ScenarioCluster,
  ScenarioHost,
  Step,
  StepKind,
} from '../../../scenario/scenario.ts';
import type { OnDevice } from '../../../scenario/steps/stage.ts';
import type { SeededRandom } from '../../world/random.ts';

/** What faults may hit, and until when. */
export type Scope = ScenarioCluster & Pick<Scenario, 'vms' | 'durationMs'>;

/** Steps, and the timings that they need. */
export type StepsWithOptions = Pick<Scenario, 'steps'> & Pick<ScenarioCluster, 'options'>;

/** A step, and its time after the beginning of its fault or operation. */
export type Act = readonly [afterMs: number, step: StepKind];
export type Draw = (random: SeededRandom, scenario: Scenario) => Act[];

/** Bounds of how long a fault lasts. */
export const spans = [
  [50, 800],
  [500, 3000],
  [2000, 9000],
  [8000, 30_000],
] as const;

/** The host that a user asks; null: any that answers. */
export function drawVia(random: SeededRandom, hosts: readonly ScenarioHost[]): string | null {
  return random.chance(0.5) ? random.pick(hosts).name : null;
}

/** Any time, but often one that is at most one of `leadsMs` before a step. */
export function drawTime(random: SeededRandom, scenario: Scenario, leadsMs: number[]): number {
  const { steps, durationMs } = scenario;
  if (steps.length === 0 || !random.chance(0.25)) return random.below(durationMs);
  return Math.max(0, random.pick(steps).atMs - random.below(random.pick(leadsMs)));
}

/** Draws one of `counts`, and then that many groups of steps, each from a stream of its own. */
export function some(
  random: SeededRandom,
  counts: readonly number[],
  draw: (own: SeededRandom, index: number) => Step[],
  name = '',
): Step[] {
  const length = random.pick(counts);
  return Array.from({ length }, (_, index) => draw(random.stream(`${name}${index}`), index)).flat();
}

export function timed(beginMs: number, acts: readonly Act[]): Step[] {
  return acts.map(([afterMs, step]) => ({ atMs: beginMs + afterMs, ...step }));
}

/** How long a fault lasts: mostly much less than `longestMs`. */
export function drawSpan(random: SeededRandom, longestMs = 30_000): number {
  return 100 + random.below(random.pick([2000, 10_000, longestMs]));
}

/** The main device first. */
export function devicesOf({ name: host, devices = [] }: ScenarioHost): OnDevice[] {
  return [{ host }, ...devices.map(({ name: device }) => ({ host, device }))];
}

/** The operations of which one may race with a request about the VM. */
export function drawRivals(random: SeededRandom, vm: string, via: string | null): Act[][] {
  const offMs = random.below(random.pick([500, 5000]));
  return [
    [[0, { kind: 'migrate', vm, to: null, via }]],
    [[0, { kind: 'killGuest', vm }]],
    lasting(offMs, { kind: 'powerOff', vm, via }, { kind: 'powerOn', vm, via }),
  ];
}

export function lasting(forMs: number, begin: StepKind, end: StepKind): Act[] {
  return [
    [0, begin],
    [forMs, end],
  ];
}

export function shuffled<T>(random: SeededRandom, items: readonly T[]): T[] {
  const list = [...items];
  for (let last = list.length - 1; last > 0; last -= 1) {
    const other = random.below(last + 1);
    [list[last], list[other]] = [list[other] as T, list[last] as T];
  }
  return list;
}
