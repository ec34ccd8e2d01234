// Parses and validates a scenario file. Everything that can be found wrong without running it is an error here: unknown
// keys, unknown hosts and VMs, times after the end. Otherwise a misspelt scenario would run, and pass falsely.

import { YamlFile } from '../yaml/documents.ts';
import { poolProblems } from './check-pools.ts';
import { defaultSeed } from './defaults.ts';
import {
  complete,
  duration,
  each,
  type Field,
  integer,
  line,
  oneOf,
  optional,
  orNull,
  parts,
  raw,
  record,
  required,
} from './fields.ts';
import { timeBefore } from './names.ts';
import { checkField } from './read-checks.ts';
import { readCluster } from './read-cluster.ts';
import { readVms } from './read-vms.ts';
import {
  defaultDurationMs,
  productStrategies,
  type Scenario,
  type Strategies,
  strategyChoices,
} from './scenario.ts';
import { stepField } from './steps/steps.ts';

const strategyShape = Object.entries(strategyChoices).map(([key, choices]) => [
  key,
  optional(oneOf(...choices), choices[0]),
]);
const strategies = record(Object.fromEntries(strategyShape)) as Field<Strategies>;

const shape = {
  name: required(line),
  seed: optional(integer(0), defaultSeed),
  pending: orNull(line),
  duration: orNull(duration(1)),
  cluster: required(raw),
  strategies: optional(strategies, productStrategies),
  vms: orNull(raw),
  steps: orNull(raw),
  expect: orNull(raw),
};

/**
 * Reads the format of docs/reference/scenario-files.md and docs/internals/scenario-steps.md, fills in every default
 * and resolves every unit. Throws
 * InvalidFile with all problems of the text; `file` is its name there. `note` gets remarks on valid values.
 */
export function readScenario(
  text: string,
  file: string | null = null,
  note: (text: string) => void = () => {},
): Scenario {
  const yaml = new YamlFile(text, file);
  const top = parts(yaml.onlyDocument(), shape);
  const { cluster, names: hosts, hasCeph } = readCluster(top.cluster ?? null);
  const { vms, names } = readVms(top.vms ?? null, hosts, hasCeph);
  const time = timeBefore(top.duration ?? null);
  const field = stepField(time, { ...hosts, ...names }, hasCeph);
  const readOrNot = (top.steps && each(top.steps, field)) ?? [];
  const steps = readOrNot.filter((step) => step !== undefined);
  const checks = (top.expect && each(top.expect, checkField(time, hosts, names, readOrNot))) ?? [];
  const expect = checks.filter((check) => check !== undefined);

  if (cluster !== undefined && vms !== undefined) {
    for (const problem of poolProblems(cluster, vms, steps)) top.cluster?.report(problem);
  }
  const whole = complete(top, shape);
  yaml.assertValid();
  for (const one of yaml.notes()) note(one);
  if (whole === undefined || cluster === undefined || vms === undefined) {
    throw new Error('a part of the scenario is missing, and no problem was reported');
  }
  const { name, seed, pending, duration: durationMs, strategies } = whole;
  return {
    name,
    seed,
    pending,
    durationMs: durationMs ?? defaultDurationMs(steps, expect),
    cluster,
    strategies,
    vms,
    steps: steps.toSorted((a, b) => a.atMs - b.atMs),
    expect,
  };
}
