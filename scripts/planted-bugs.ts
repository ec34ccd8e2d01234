// `make planted-bugs`: searches for each planted bug on all cores, and reports the seed and the invariant
// that found it.
//
// Usage: planted-bugs.ts [--seeds LIMIT] [WORD...]   search for the bugs whose names contain one of the words
//        planted-bugs.ts --check                     only verify that the patches apply

import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import type { PlantedBug } from '../test/virtual/simulator/patch.ts';
import { linkPackages, plant, searchFor } from '../test/virtual/simulator/planted-bug-search.ts';
import { plantedBugs, unguardedMirror } from '../test/virtual/simulator/planted-bugs.ts';

/** Compiler errors that mean a crash at run time: an unknown name, member or import, or a wrong number of arguments.
 * Other errors, such as unused variables, are expected of a deliberate mistake. */
const crashingErrors = /error TS(1\d{3}|2304|2305|2307|2339|2551|2552|2554|2662|2663|2724|18004):/;

/** Type-checks a copy of the source with all bugs planted at once. Returns whether it is fine. */
function checkPatches(): boolean {
  const copy = mkdtempSync(join(tmpdir(), 'hf-planted-'));
  try {
    linkPackages(copy);
    for (const name of ['src', 'bin', 'tsconfig.json', 'tsconfig.check.json']) {
      cpSync(name, join(copy, name), { recursive: true });
    }
    for (const bug of [...plantedBugs, unguardedMirror]) {
      const file = join(copy, 'src', bug.file);
      writeFileSync(file, plant(bug, readFileSync(file, 'utf8')));
    }
    const tsc = ['node_modules/typescript/bin/tsc', '-p', 'tsconfig.check.json', '--checkers', '1'];
    const { stdout, stderr } = spawnSync(process.execPath, tsc, { cwd: copy, encoding: 'utf8' });
    if (stderr !== '') throw new Error(stderr);
    // In code that a patch makes unreachable, the compiler narrows types to `never`.
    const errors = stdout
      .split('\n')
      .filter((line) => crashingErrors.test(line) && !line.includes("type 'never'"));
    for (const line of errors) console.log(`With the planted bugs: ${line}`);
    return errors.length === 0;
  } finally {
    rmSync(copy, { recursive: true, force: true });
  }
}

/** Returns whether all of them were found. */
async function search(bugs: readonly PlantedBug[], maxSeed: number): Promise<boolean> {
  const cores = availableParallelism();
  const jobs = Math.max(1, Math.floor(cores / bugs.length));
  const queue = [...bugs];
  const missed: string[] = [];
  let finished = 0;
  const work = async () => {
    for (let bug = queue.shift(); bug !== undefined; bug = queue.shift()) {
      const { name } = bug;
      const onProgress = (seed: number) =>
        console.log(`        ${name}: not found up to seed ${seed}`);
      const { found, ignored } = await searchFor(bug, { maxSeed, jobs, onProgress }).catch(
        (error: unknown) => {
          console.log(`        ${name}: ${String(error)}`);
          return { found: null, ignored: [] };
        },
      );
      finished += 1;
      const result = found === null ? 'NOT FOUND' : `${found.invariant}, seed ${found.seed}`;
      console.log(`${finished}/${bugs.length}`.padEnd(8) + `${name}: ${result}`);
      for (const { seed, invariant, text } of ignored) {
        console.log(`        does not count: ${invariant}, seed ${seed}: ${text}`);
      }
      if (found === null) missed.push(name);
    }
  };
  await Promise.all(Array.from({ length: cores }, work));
  for (const name of missed) console.log(`not found: ${name}`);
  console.log(`${bugs.length - missed.length} found, ${missed.length} not found`);
  return missed.length === 0;
}

const { values, positionals: words } = parseArgs({
  allowPositionals: true,
  options: { check: { type: 'boolean' }, seeds: { type: 'string', default: '3000' } },
});
const selected = plantedBugs.filter(
  ({ name }) => words.length === 0 || words.some((word) => name.includes(word)),
);
if (selected.length === 0 || !/^[1-9]\d*$/.test(values.seeds)) {
  console.error('usage: make planted-bugs ARGS="[--seeds LIMIT] [WORD...]", with words from:');
  for (const { name } of plantedBugs) console.error(`  ${name}`);
  process.exit(2);
}
for (const bug of [...plantedBugs, unguardedMirror])
  plant(bug, readFileSync(join('src', bug.file), 'utf8'));
const ok = values.check || (checkPatches() && (await search(selected, Number(values.seeds))));
process.exitCode = ok ? 0 : 1;
