// Runs one seed of `sim explore`, extracts its first failure, and shrinks that into a scenario file for `sim run`.

import { crc32 } from 'node:zlib';
import { readScenario } from '../../scenario/read.ts';
import type { Scenario } from '../../scenario/scenario.ts';
import { writeScenario } from '../../scenario/write.ts';
import { invariantNames } from '../../simulator/checkers/violation.ts';
import { asScenario } from '../../simulator/explore/as-scenario.ts';
import { planBeyondPolicy } from '../../simulator/explore/draw/beyond-policy.ts';
import { planDaemonFaults } from '../../simulator/explore/draw/daemon-faults.ts';
import { planOutages } from '../../simulator/explore/draw/outages.ts';
import { planOf } from '../../simulator/explore/draw/plan-of-seed.ts';
import { type Exploration, explore } from '../../simulator/explore/explore-run.ts';
import { faultPointText } from '../../simulator/explore/fault-points/actions.ts';
import { exploreDifferential } from '../../simulator/explore/outages/differential.ts';
import type { Plan } from '../../simulator/explore/plan.ts';
import { shrink } from '../../simulator/explore/shrink.ts';
import { runScenario } from '../../simulator/run/run.ts';

export interface Finding {
  readonly seed: number;
  /** The broken invariant, the check that has failed at a look, `liveness` if all was not well after the faults, or
   * `progress` for an endless loop. */
  readonly invariant: string;
  /** When it was found, in milliseconds from time 0; null if at the end of the run. */
  readonly atMs: number | null;
  readonly text: string;
}

/** Without an option, the multiples of this number are seeds with outages. */
const outagesEach = 3;

/** The kinds of plans. All but the first are named after their options. */
const plans = {
  usual: (seed: number): Plan => (seed % outagesEach === 0 ? planOutages(seed) : planOf(seed)),
  outages: planOutages,
  'no-outages': planOf,
  differential: planOutages,
  'beyond-policy': planBeyondPolicy,
  'daemon-faults': planDaemonFaults,
};

export type PlanKind = keyof typeof plans;

export interface Seed {
  readonly seed: number;
  readonly kind: PlanKind;
}

export function planFor({ seed, kind }: Seed): Plan {
  return plans[kind](seed);
}

export function replayCommand({ seed, kind }: Seed): string {
  return `holdfast sim explore${kind === 'usual' ? '' : ` --${kind}`} --seed ${seed}`;
}

export function runSeed(
  kind: PlanKind,
  plan: Plan,
  settle: () => void,
  log: ((line: string) => void) | null = null,
  skipsRecovery = false,
): Exploration {
  const run = kind === 'differential' ? exploreDifferential : explore;
  return run(plan, { settle, crc32, log, skipsRecovery });
}

/** The first finding of a run, or null. */
export function findingOf(run: Exploration): Finding | null {
  const { seed, violations, livenessProblems } = run;
  const [violation] = violations;
  if (violation !== undefined) return { seed, ...violation };
  const [shortfall] = run.shortfalls;
  if (shortfall !== undefined)
    return { seed, invariant: shortfall.check, atMs: shortfall.atMs, text: shortfall.text };
  const [problem] = livenessProblems;
  if (problem === undefined) return null;
  return { seed, invariant: 'liveness', atMs: null, text: livenessProblems.join('; ') };
}

export interface ShrunkFinding {
  /** The scenario file's text. */
  readonly text: string;
  readonly faults: number;
  /** Whether `sim run` finds it with the file, too. */
  readonly replays: boolean;
}

/** Shrinks a plan that fails; throws if it does not fail when it is run again. */
export function shrinkFound(seed: Seed, settle: () => void, maxRuns: number): ShrunkFinding {
  const plan = planFor(seed);
  const runPlan = (one: Plan): Exploration => runSeed(seed.kind, one, settle);
  const found = findingOf(runPlan(plan));
  if (found === null) throw new Error('the failure did not reproduce on a second run');
  const fails = (candidate: Plan) => {
    const finding = findingOf(runPlan(candidate));
    if (finding?.invariant !== found.invariant) return null;
    return { atMs: finding.atMs ?? candidate.scenario.durationMs };
  };
  const small = shrink(plan, fails, maxRuns);
  const run = runPlan(small.plan);
  const finding = findingOf(run) ?? found;
  const earlier = asScenario(small.plan, run, Math.floor);
  const later = asScenario(small.plan, run, Math.ceil);
  const replaying = [earlier, later].find((one) => isReplayed(one, found.invariant, settle));
  const scenario = replaying ?? earlier;
  const comment = [
    `${found.invariant}: ${finding.text}`,
    ...commentOf(seed, small.plan, replaying !== undefined),
  ];
  return {
    text: writeScenario(scenario, comment),
    faults: run.done.length,
    replays: replaying !== undefined,
  };
}

function commentOf(seed: Seed, small: Plan, replays: boolean): string[] {
  const original = `To replay the full run: ${replayCommand(seed)}`;
  if (replays) return [original];
  const { usesFirstOnly, comesUpMs = 0 } = small.workload;
  const late = small.turnMs > 0 ? [`Daemon timers fired up to ${small.turnMs} ms late.`] : [];
  return [
    original,
    'This file alone does NOT reproduce the failure. It may depend on chance, or on what a scenario file cannot express.',
    ...(usesFirstOnly === true ? ['Guests wrote only to their first disk.'] : []),
    ...(comesUpMs > 0 ? [`Guests answered ${comesUpMs} ms after their start.`] : []),
    ...late,
    ...small.faultPoints.map((faultPoint) => `Fault point: ${faultPointText(faultPoint)}.`),
  ];
}

/** Whether `sim run` would find it, too. So the scenario is written as a file's text, and read again. */
function isReplayed(scenario: Scenario, invariant: string, settle: () => void): boolean {
  const read = readScenario(writeScenario(scenario));
  const { result, violations } = runScenario(read, { settle, crc32, log: null, realTime: () => 0 });
  if (!invariantNames.some((name) => name === invariant))
    return violations.length === 0 && !result.ok;
  return violations.some((one) => one.invariant === invariant);
}
