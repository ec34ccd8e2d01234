// Searches for a planted bug: patches a copy of the sources, builds it and runs its `sim explore`, or the bug's
// scenario. A bug outside the core names an end-to-end test instead, and one that the simulator rarely
// reaches a test on virtual time.

import { execFile } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import type { Coverage } from '../../../src/cli/sim/explore-coverage.ts';
import type { Patch, PlantedBug } from './patch.ts';

export interface Finding {
  readonly seed: number;
  readonly invariant: string;
  readonly text: string;
}

interface Exploration extends Coverage {
  readonly seeds: number;
  readonly faults: number;
  readonly found: readonly Finding[];
}

/** Runs `sim explore` of the `holdfast` at the path `program`. */
export function explore(program: string, ...options: (string | number)[]): Promise<Exploration> {
  return sim<Exploration>(program, 'explore', '--no-shrink', ...options);
}

function sim<Result>(program: string, ...words: (string | number)[]): Promise<Result> {
  const args = [program, 'sim', ...words.map(String), '--json'];
  return new Promise((done, fail) => {
    execFile(process.execPath, args, { maxBuffer: 2 ** 26 }, (_error, out, err) => {
      try {
        done(JSON.parse(out) as Result);
      } catch {
        fail(new Error(`sim ${words[0]} gave no result: ${err}`));
      }
    });
  });
}

export interface SearchOptions {
  readonly maxSeed: number;
  /** Threads. With more than one, a later seed may be reported in place of the first that finds the bug. */
  readonly jobs: number;
  readonly onProgress?: (lastSeed: number) => void;
}

export interface SearchResult {
  /** The first violation of an invariant that the bug names; null if there was none. */
  readonly found: Finding | null;
  /** Violations of other invariants, which do not count. */
  readonly ignored: readonly Finding[];
}

const seedsPerBatch = 100;
/** So many violations of other invariants mean that the patch no longer is the intended mistake. */
const maxIgnored = 20;
const maxScenarioSeed = 10;

export async function searchFor(bug: PlantedBug, options: SearchOptions): Promise<SearchResult> {
  const { maxSeed, jobs, onProgress } = options;
  const copy = mkdtempSync(join(tmpdir(), 'hf-planted-'));
  try {
    if (bug.failingTest !== undefined)
      return { found: await runFailingTest(copy, bug, bug.failingTest), ignored: [] };
    const program = await buildProgramWith(bug, copy);
    if (bug.test !== undefined) return { found: await runTest(copy, bug, bug.test), ignored: [] };
    if (bug.scenario !== undefined) {
      return { found: await searchScenario(program, bug, bug.scenario), ignored: [] };
    }
    const firstFinding = async (from: number, seeds: number): Promise<Finding | undefined> => {
      const range = ['--from', from, '--seeds', seeds, '--jobs', Math.min(jobs, seeds)];
      range.push(modeOf(bug));
      return (await explore(program, '--no-recovery', '--stop-after', 1, ...range)).found[0];
    };
    const counts = ({ invariant }: Finding): boolean =>
      bug.foundBy.some((name) => name === invariant);
    const ignored: Finding[] = [];
    const known = bug.seed === undefined ? undefined : await firstFinding(bug.seed, 1);
    if (known !== undefined && counts(known)) return { found: known, ignored };
    for (let from = 1; from <= maxSeed && ignored.length < maxIgnored;) {
      const seeds = Math.min(seedsPerBatch, maxSeed - from + 1);
      const found = await firstFinding(from, seeds);
      if (found !== undefined) {
        if (counts(found)) return { found, ignored };
        ignored.push(found);
      }
      from = found === undefined ? from + seeds : found.seed + 1;
      onProgress?.(from - 1);
    }
    return { found: null, ignored };
  } finally {
    rmSync(copy, { recursive: true, force: true });
  }
}

function modeOf({ beyondPolicy, daemonFaults, outages }: PlantedBug): string {
  if (beyondPolicy) return '--beyond-policy';
  if (daemonFaults) return '--daemon-faults';
  if (outages === undefined) return '--no-outages';
  return outages === 'differential' ? '--differential' : '--outages';
}

/** Runs `sim explore` of a copy of the program that has the patch. */
export async function exploreWith(
  patch: Patch,
  ...options: (string | number)[]
): Promise<Exploration> {
  const copy = mkdtempSync(join(tmpdir(), 'hf-planted-'));
  try {
    return await explore(await buildProgramWith(patch, copy), ...options);
  } finally {
    rmSync(copy, { recursive: true, force: true });
  }
}

/** Returns the path of a `holdfast` that has the bug, in an empty folder. */
export async function buildProgramWith(bug: Patch, folder: string): Promise<string> {
  checkOut(folder, bug);
  const filter = (file: string) => !file.startsWith('dist/program');
  cpSync('dist', join(folder, 'dist'), { recursive: true, filter });
  await nodeIn(folder)('scripts/bundle.mjs');
  return join(folder, 'bin/holdfast');
}

async function searchScenario(
  program: string,
  { foundBy }: PlantedBug,
  scenario: string,
): Promise<Finding | null> {
  for (let seed = 1; seed <= maxScenarioSeed; seed += 1) {
    const { invariants } = await sim<{ invariants: { name: string; violations: number }[] }>(
      program,
      ...['run', join('scenarios', scenario), '--seed', seed],
    );
    const invariant = foundBy.find((name) =>
      invariants.some((one) => one.name === name && one.violations > 0),
    );
    if (invariant !== undefined) return { seed, invariant, text: `in ${scenario}` };
  }
  return null;
}

/** Makes a checkout that has the bug, because tests run the program that lies beside them. */
function checkOut(copy: string, bug: Patch): void {
  linkPackages(copy);
  const names = ['bin', 'guest', 'scripts', 'src', 'test', 'tsconfig.json', 'vitest.config.ts'];
  for (const name of names) cpSync(name, join(copy, name), { recursive: true });
  symlinkSync(resolve('build'), join(copy, 'build'));
  const source = join(copy, 'src', bug.file);
  writeFileSync(source, plant(bug, readFileSync(source, 'utf8')));
}

function nodeIn(cwd: string, env = process.env) {
  return (...args: string[]) => promisify(execFile)(process.execPath, args, { cwd, env });
}

const vitest = ['node_modules/vitest/vitest.mjs', 'run', '--project'];

/** Only a failed expectation or one of the bug's invariants counts. A patch that merely throws proves nothing. */
async function runFailingTest(
  copy: string,
  bug: PlantedBug,
  { file, title, seeds }: NonNullable<PlantedBug['failingTest']>,
): Promise<Finding | null> {
  checkOut(copy, bug);
  const node = nodeIn(copy, { ...process.env, SEEDS: seeds?.toString() });
  const project = file.startsWith('test/machine/') ? 'machine*' : 'virtual';
  const failure = await node(...vitest, project, file, '-t', title).then(() => '', String);
  if (failure === '') return null;
  const signs = ['AssertionError', ...bug.foundBy.map((name) => `Invariant ${name} violated`)];
  if (!signs.some((sign) => failure.includes(sign))) throw new Error(failure);
  return { seed: 0, invariant: `the test "${title}"`, text: `in ${file}` };
}

async function runTest(
  copy: string,
  { foundBy }: PlantedBug,
  test: string,
): Promise<Finding | null> {
  const failure = await nodeIn(copy)(...vitest, 'e2e', test).then(() => '', String);
  const invariant = foundBy.find((name) => failure.includes(`${name}: `));
  if (invariant === undefined && failure !== '') throw new Error(failure);
  return invariant === undefined ? null : { seed: 0, invariant, text: `in ${test}` };
}

/** Lets code that was copied into `folder` import packages as it does in the checkout. */
export function linkPackages(folder: string): void {
  cpSync('package.json', join(folder, 'package.json'));
  symlinkSync(resolve('node_modules'), join(folder, 'node_modules'));
}

/** Returns `source` with the bug in it. Throws unless the patch applies exactly once. */
export function plant({ name, file, find, replace }: Patch, source: string): string {
  const parts = source.split(find);
  if (parts.length === 2) return parts.join(replace);
  throw new Error(`The planted bug "${name}" matches ${parts.length - 1} times in src/${file}`);
}
