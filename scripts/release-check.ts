// `make release-check`: runs every part of the gate (tiers/table.ts) that has not passed on this commit, and prints one table.
//
// Usage: release-check.ts [--results DIR] [PART...]   with names, runs only these parts, also if they have passed or are outside the gate
//        release-check.ts --table                     only prints the table
//        release-check.ts --names                     lists the parts, as JSON
//
// The exit status is 0 only if all the parts have passed on this commit. Parts whose last run was no pass go first, so
// a check that is continued after a fix reaches its end before it repeats anything.

import { fail, isCheckoutOf, named, parseCommandLine } from './tiers/command.ts';
import { allParts, type Part, partsOf } from './tiers/parts.ts';
import { Results, short } from './tiers/results.ts';
import { git, isInterrupted, runPart } from './tiers/run-part.ts';

/** With new seeds, each fix would begin a new search. That is the rotation's job. */
const fixedSeed = 1;

const { values, positionals: names } = parseCommandLine({
  results: { type: 'string', default: 'build/release-check' },
  table: { type: 'boolean' },
  names: { type: 'boolean' },
});

const commit = git('rev-parse', 'HEAD');
const parts = names.length > 0 ? named(names, allParts(fixedSeed)) : partsOf('gate', fixedSeed);
if (values.names) {
  console.log(JSON.stringify(parts.map(({ name }) => name)));
  process.exit(0);
}
if (!values.table && !isCheckoutOf(commit))
  fail('a result belongs to a commit, so commit or stash your changes first');

const results = new Results(values.results);
const hasPassedLast = (part: Part): number => Number(results.of(part).last?.verdict === 'passed');
const queue = values.table ? [] : parts.toSorted((a, b) => hasPassedLast(a) - hasPassedLast(b));
for (const part of queue) {
  if (isInterrupted()) break;
  if (names.length === 0 && results.hasPassed(part, commit)) continue;
  // If this process is killed, or the machine fails, the part must not keep an earlier verdict.
  results.record(part, { commit, make: part.make, verdict: 'interrupted', detail: '', seconds: 0 });
  const run = await runPart(part, results.logOf(part));
  if (!isCheckoutOf(commit)) {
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
