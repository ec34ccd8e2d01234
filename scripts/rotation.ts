// `make rotation`: runs the parts outside the gate for a given time, the oldest pass first, with new seeds.
//
// Usage: rotation.ts --minutes N   starts each part whose last duration fits into the time that is left
//        rotation.ts PART...       runs these parts
//        rotation.ts --table       only prints the parts, in their order
//
// A part that has begun runs to its end. The exit status is 0 only if a part has run, and all that have run have passed.

import { randomInt } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import { table } from './reference/markdown.ts';
import { fail, isCheckoutOf, named, parseCommandLine } from './tiers/command.ts';
import { type Part, partsOf } from './tiers/parts.ts';
import { passesPath, readPasses, recordPass } from './tiers/passes.ts';
import { short } from './tiers/results.ts';
import { git, isInterrupted, runPart } from './tiers/run-part.ts';

const { values, positionals: names } = parseCommandLine({
  minutes: { type: 'string' },
  table: { type: 'boolean' },
});
const passes = readPasses();
const timeOf = ({ name }: Part): string => passes.get(name)?.time ?? '';
const minutesOf = ({ name, minutes }: Part): number => passes.get(name)?.minutes ?? minutes;
const all = partsOf('rotation', 1000 * randomInt(1, 1_000_000));
const queue = (names.length > 0 ? named(names, all) : all).sort((a, b) =>
  timeOf(a).localeCompare(timeOf(b)),
);

if (values.table) {
  const rows = queue.map((part) => [
    part.name,
    timeOf(part) || 'none recorded',
    passes.get(part.name)?.commit ?? '',
    String(minutesOf(part)),
  ]);
  console.log(table(['part', 'last pass', 'commit', 'minutes'], rows));
  process.exit(0);
}

const budgetMinutes = Number(values.minutes ?? (names.length > 0 ? Number.POSITIVE_INFINITY : 0));
if (!(budgetMinutes > 0))
  fail('MINUTES must be a positive number, as in `make rotation MINUTES=120`');
const commit = git('rev-parse', 'HEAD');
if (!isCheckoutOf(commit))
  fail('a pass belongs to a commit, so commit or stash your changes first');

const folder = 'build/rotation';
mkdirSync(folder, { recursive: true });
const beganMs = performance.now();
const passed: string[] = [];
const failed: string[] = [];
const postponed: string[] = [];
for (const part of queue) {
  if (isInterrupted()) break;
  if (Math.floor((performance.now() - beganMs) / 60_000) + minutesOf(part) > budgetMinutes) {
    postponed.push(`${part.name} (${minutesOf(part)} min)`);
    continue;
  }
  const { verdict, seconds } = await runPart(part, `${folder}/${part.name}.log`);
  if (!isCheckoutOf(commit))
    fail(`the checkout has changed during ${part.name}:\n${git('status', '--short')}`);
  (verdict === 'passed' ? passed : failed).push(part.name);
  if (verdict !== 'passed') continue;
  const time = new Date().toISOString().replace(/\.\d+/, '');
  recordPass(part.name, { time, commit: short(commit), minutes: Math.ceil(seconds / 60) });
}

if (postponed.length > 0) console.log(`\nno time for: ${postponed.join(', ')}`);
if (passed.length > 0) console.log(`\npassed: ${passed.join(', ')}. Commit ${passesPath}.`);
if (failed.length > 0) console.log(`\nnot passed: ${failed.join(', ')}`);
process.exitCode = failed.length === 0 && passed.length > 0 && !isInterrupted() ? 0 : 1;
