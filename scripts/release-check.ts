// `make release-check`: runs every part (release/parts.ts) that has not passed on this commit, and prints one table.
//
// Usage: release-check.ts [--results DIR] [PART...]   with names, runs only these parts, also if they have passed
//        release-check.ts --table                     only prints the table
//        release-check.ts --names                     lists the parts, as JSON
//
// The exit status is 0 only if all the parts have passed on this commit. Parts whose last run was no pass go first, so
// a check that is continued after a fix reaches its end before it repeats anything.

import { parseArgs } from 'node:util';
import { partsFrom } from './release/parts.ts';
import { Results, short } from './release/results.ts';
import { git, isInterrupted, runPart, seedOf } from './release/run-part.ts';

const { values, positionals: names } = parseArgs({
  allowPositionals: true,
  options: {
    results: { type: 'string', default: 'build/release-check' },
    table: { type: 'boolean' },
    names: { type: 'boolean' },
  },
});

function fail(text: string): never {
  console.error(`release-check: ${text}`);
  process.exit(2);
}

const commit = git('rev-parse', 'HEAD');
const isUnchanged = (): boolean =>
  git('status', '--porcelain') === '' && git('rev-parse', 'HEAD') === commit;
const all = partsFrom(seedOf(commit));
if (values.names) {
  console.log(JSON.stringify(all.map(({ name }) => name)));
  process.exit(0);
}
const unknown = names.find((name) => !all.some((part) => part.name === name));
if (unknown !== undefined)
  fail(`${unknown} is not one of ${all.map(({ name }) => name).join(', ')}`);
if (!values.table && !isUnchanged())
  fail('a result belongs to a commit, so commit or stash your changes first');

const results = new Results(values.results);
const parts = all.filter(({ name }) => names.length === 0 || names.includes(name));
const hasPassedLast = (part: (typeof all)[number]): number =>
  Number(results.of(part).last?.verdict === 'passed');
const queue = values.table ? [] : parts.toSorted((a, b) => hasPassedLast(a) - hasPassedLast(b));
for (const part of queue) {
  if (isInterrupted()) break;
  if (names.length === 0 && results.hasPassed(part, commit)) continue;
  // If this process is killed, or the machine fails, the part must not keep an earlier verdict.
  results.record(part, { commit, make: part.make, verdict: 'interrupted', detail: '', seconds: 0 });
  const run = await runPart(part, results.logOf(part));
  if (!isUnchanged()) {
    results.record(part, {
      commit,
      ...run,
      verdict: 'incomplete',
      detail: 'the checkout has changed',
    });
    console.error(`release-check: the checkout has changed:\n${git('status', '--short')}`);
    break;
  }
  results.record(part, { commit, ...run });
}

const passed = parts.filter((part) => results.hasPassed(part, commit)).length;
console.log(
  `\n${results.table(parts, commit)}\n\n${passed} of ${parts.length} parts have passed on ${short(commit)}.`,
);
process.exitCode = passed === parts.length ? 0 : 1;
