// Runs a scenario on virtual time: sets the world up for time 0, applies the steps at their times, and evaluates the
// checks. `runScenario` does it all in one synchronous call, which must be made outside any promise (`inOwnTurn`).

import type { CheckResult, Scenario, ScenarioResult } from '../../scenario/scenario.ts';
import { definitionOf } from '../../scenario/steps/steps.ts';
import { judged } from '../../scenario/verdicts.ts';
import { Invariants, type Violation } from '../checkers/invariants.ts';
import { createShared, type StrategyCounters } from '../strategies/shared.ts';
import { countingPartsFor, partsFor } from '../strategies/strategies.ts';
import type { Observer } from '../world/machine.ts';
import type { World } from '../world/world.ts';
import { Checks } from './checks.ts';
import { RunRecord } from './record.ts';
import { play, type Script } from './script.ts';
import { createWorld, type SetUpOptions, setUp } from './set-up.ts';
import { simulatedStage } from './stage.ts';
import { apply } from './steps.ts';

export interface RunOptions extends Omit<SetUpOptions, 'parts'> {
  /** Milliseconds of real time, for the result's `wallMs`. */
  readonly realTime: () => number;
  /** Counts what HA asks of the storage layer, for a comparison of strategies. */
  readonly isComparison?: boolean;
  /** Observes the world from time 0 on. */
  readonly observer?: Observer;
  /** Looks at the world at least this often, and after each step. */
  readonly camera?: { readonly everyMs: number; capture(world: World, atMs: number): void };
}

export interface ScenarioRun {
  readonly result: ScenarioResult;
  readonly violations: readonly Violation[];
  readonly strategyCounters: StrategyCounters;
  readonly world: World;
}

/** How often the `never` checks sample the world. */
const sampleMs = 100;

export function runScenario(scenario: Scenario, options: RunOptions): ScenarioRun {
  return play(scenarioScript(scenario, options));
}

export function* scenarioScript(scenario: Scenario, options: RunOptions): Script<ScenarioRun> {
  const startedMs = options.realTime();
  const shared = createShared();
  const parts = options.isComparison === true ? countingPartsFor : partsFor;
  const world = createWorld(scenario, {
    ...options,
    parts: () => parts(scenario.strategies, shared),
  });
  const invariants = new Invariants(world);
  invariants.watchLastCopies(world);
  invariants.watchUndo();
  if (scenario.cluster.keepers) invariants.watchKeepers(world);
  const record = new RunRecord(world);
  const checks = new Checks(world, scenario.expect, record);
  const problems = yield* setUp(world, scenario);
  const zeroMs = world.time.now();
  record.begin();
  if (options.observer !== undefined) world.observe(options.observer);

  const stage = simulatedStage(world, scenario.vms);
  for (const atMs of moments(scenario, options.camera?.everyMs)) {
    yield { time: world.time, untilMs: zeroMs + atMs };
    if (atMs % sampleMs === 0) checks.sample();
    // A check at the time of a step sees the state before the step.
    for (const check of scenario.expect)
      if ('atMs' in check && check.atMs === atMs) checks.now(check);
    for (const step of scenario.steps) {
      if (step.atMs !== atMs) continue;
      record.fault(world.nowMs(), definitionOf(step.kind).affects?.(step, stage) ?? []);
      if (step.kind === 'powerOff') record.switchedOff(step.vm);
      checks.applied(step, apply(world, step, scenario.vms));
    }
    checks.beginSpans(atMs);
    options.camera?.capture(world, atMs);
  }
  invariants.finish();
  const results = judged([...setUpResult(problems), ...checks.results()], scenario.pending);
  // That invariant is about the VM's own object, so it does not apply if the protection state is in another file.
  const isOwnObject = scenario.strategies.protection === 'namespace-metadata';
  const isMeant = (name: string) => isOwnObject || name !== 'protection-kept';
  const invariantResults = invariants.results().filter((one) => isMeant(one.name));
  record.counters.metadataSetsRefused += shared.counters.protectionUpdatesRefused;
  const isSafe = invariantResults.every((one) => one.violations === 0);
  return {
    world,
    violations: invariants.violations.filter((one) => isMeant(one.invariant)),
    strategyCounters: shared.counters,
    result: {
      name: scenario.name,
      ok: results.isAsExpected && isSafe,
      executor: 'sim',
      seed: world.options.seed,
      simulatedMs: scenario.durationMs,
      wallMs: Math.round(options.realTime() - startedMs),
      checks: results.checks,
      invariants: invariantResults,
      counters: record.counters,
      recoveries: record.recoveries,
    },
  };
}

/** Whether time 0 was reached as it should is a check, too, but it is reported only if it failed. */
function setUpResult(problems: readonly string[]): CheckResult[] {
  if (problems.length === 0) return [];
  return [{ check: 'the cluster is set up at 0s', ok: false, saw: problems.join('; ') }];
}

/** All times at which something is done or checked, in order and without duplicates. */
function moments(scenario: Scenario, everyMs?: number): number[] {
  const times = new Set<number>([scenario.durationMs]);
  if (everyMs !== undefined) {
    for (let atMs = 0; atMs < scenario.durationMs; atMs += everyMs) times.add(atMs);
  }
  for (const step of scenario.steps) times.add(step.atMs);
  for (const check of scenario.expect) {
    if ('atMs' in check) times.add(check.atMs);
    if (check.kind !== 'never') continue;
    times.add(check.fromMs);
    const firstMs = Math.ceil(check.fromMs / sampleMs) * sampleMs;
    for (let atMs = firstMs; atMs <= check.toMs; atMs += sampleMs) times.add(atMs);
  }
  return [...times].filter((atMs) => atMs <= scenario.durationMs).sort((a, b) => a - b);
}
