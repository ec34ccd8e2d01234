// `make failure-matrix`: runs each pair of failures in the simulator, with and without partial replicas and retreating
// votes, and stores the outcomes for docs/reference/second-failures.md. It fails if an invariant is violated, or if
// the mechanisms lose data that is kept without them. The scenario of such a pair is saved in build/failure-matrix/.
//
// Usage: failure-matrix.ts [OPTION...] [WORD...]   run the pairs whose ids contain one of the words, or all
//   --only on|off|none   run only with the mechanisms, only without them, or only compare the stored outcomes
//   --check              store nothing, and fail if other VMs are down than the stored outcomes say
//   --trace              print the simulator's trace, and save each scenario

import { mkdirSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { setFlagsFromString } from 'node:v8';
import { inOwnTurn } from '../src/platform/promises.ts';
import { simulationFlags } from '../src/platform/simulation-flags.ts';
import { writeScenario } from '../src/scenario/write.ts';
import { type Pair, pairs } from './failure-matrix/pairs.ts';
import {
  areAlike,
  changes,
  changeText,
  isWorse,
  readResults,
  resultText,
  storeResult,
} from './failure-matrix/results.ts';
import { runTrial } from './failure-matrix/trial.ts';

const { values, positionals: words } = parseArgs({
  allowPositionals: true,
  options: { only: { type: 'string' }, check: { type: 'boolean' }, trace: { type: 'boolean' } },
});
const folder = 'build/failure-matrix';
const results = { on: readResults(true), off: readResults(false) };
const failures: string[] = [];

function refuse(text: string): never {
  console.error(text);
  process.exit(2);
}

async function run(pair: Pair, mode: 'on' | 'off'): Promise<string> {
  const log = values.trace ? console.log : null;
  const { result, problems, scenario } = await inOwnTurn(() => runTrial(pair, mode === 'on', log));
  const before = readResults(mode === 'on').get(pair.id);
  const found = [...problems.slice(0, 3)];
  if (values.check && !areAlike(result, before))
    found.push(`the stored outcomes are ${before ? resultText(before) : 'missing'}`);
  results[mode].set(pair.id, result);
  if (!values.check) storeResult(mode === 'on', pair.id, result);
  const off = results.off.get(pair.id)?.outcomes ?? [];
  const isLessAvailable = off.some((it, index) => isWorse(result.outcomes[index] ?? it, it));
  if (found.length > 0 || isLessAvailable || values.trace) {
    mkdirSync(folder, { recursive: true });
    writeFileSync(`${folder}/${pair.id.replace('/', '-')}-${mode}.yaml`, writeScenario(scenario));
  }
  failures.push(...found.map((text) => `${pair.id}, mechanisms ${mode}: ${text}`));
  return [resultText(result), ...found].join('\n  ');
}

if (![undefined, 'on', 'off', 'none'].includes(values.only))
  refuse(`--only takes on, off or none, not ${values.only}.`);
const unknown = words.find((word) => pairs.every(({ id }) => !id.includes(word)));
if (unknown !== undefined) refuse(`No pair's id contains ${unknown}. One is ${pairs[0]?.id}.`);
for (const flag of simulationFlags) setFlagsFromString(flag);
const chosen = pairs.filter(({ id }) => words.length === 0 || words.some((it) => id.includes(it)));
for (const mode of (['off', 'on'] as const).filter((it) => it === (values.only ?? it))) {
  for (const [index, pair] of chosen.entries()) {
    const text = await run(pair, mode);
    console.log(`${index + 1}/${chosen.length} ${mode} ${pair.id}: ${text}`);
  }
}

const changed = changes(results.off, results.on);
const worse = changed.filter(({ on, off }) => isWorse(on, off));
console.log(
  `The mechanisms make ${changed.length - worse.length} cells better, and ${worse.length} worse.`,
);
for (const change of worse) {
  if (change.on === 'lost') failures.push(changeText(change));
  else console.log(`Less available: ${changeText(change)}`);
}
for (const text of failures) console.log(`FAILED: ${text}`);
const { user, system } = process.cpuUsage();
console.log(`This took ${Math.round((user + system) / 1e6)} CPU seconds.`);
process.exitCode = failures.length === 0 ? 0 : 1;
