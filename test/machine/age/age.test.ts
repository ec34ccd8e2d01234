// The test of age: what recurs leaves nothing behind. It plays each row of recurring.ts N and 10 N times, and compares all that the hosts
// keep in memory and in files. Whatever has grown must be in stated-growth.ts. See docs/internals/testing.md, "Age".

import { readdirSync, readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { clusterOperations } from '../../../src/model/operations/cluster-conflicts.ts';
import { operationRules } from '../../../src/model/operations/conflicts.ts';
import { JobFailures } from '../../../src/ports/job-failures.ts';
import { Operations } from '../../../src/runner/operations/operations.ts';
import { isLongRun } from '../../support/effort.ts';
import { playedJobs, unplayedJobs } from './background-jobs.ts';
import { type Sizes, walkHeap } from './heap-walk.ts';
import { type Site, type SiteName, sites, slowSites, unplayedOperations } from './recurring.ts';
import { statedGrowth } from './stated-growth.ts';

const rounds = isLongRun ? 5 : 1;
const chosenSites = process.env['AGE_SITES']?.split(',');
/** A cache may fill once, so only what grows between all of these counts. The later ones are played only while something does. */
const checkpoints = [1, 5, 10, 15, 20].map((factor) => factor * rounds);
/** Long enough for tombstones to go. */
const settleMs = 40_000;
/** Less in each round is taken for noise, such as a counter's further digit. */
const noise = { items: 0.9, bytes: 100 };

type NamedSite = Site & { readonly name: SiteName };

const byPlace = new Map(statedGrowth.flatMap((one) => one.places.map((place) => [place, one])));
const statedFor = (place: string) => byPlace.get(place) ?? byPlace.get(place.split('.')[0]!);

/** Notes the operations that begin, and the background jobs that end a run. A spy would keep the arguments of every call. */
function watchWork() {
  const seen = { operations: new Set<string>(), jobs: new Set<string>() };
  const [{ run }, { clear }] = [Operations.prototype, JobFailures.prototype];
  Operations.prototype.run = function (vm, kind, ...rest) {
    seen.operations.add(kind);
    return run.call(this, vm, kind, ...rest);
  } as typeof run;
  JobFailures.prototype.clear = function (job, ...rest) {
    seen.jobs.add(job);
    clear.call(this, job, ...rest);
  };
  onTestFinished(() => {
    Operations.prototype.run = run;
    JobFailures.prototype.clear = clear;
  });
  return seen;
}

/** Plays these rounds, and returns what each site keeps afterwards. */
async function play(
  all: readonly NamedSite[],
  [first, last]: readonly [number, number],
  operations: Set<string>,
): Promise<Sizes[]> {
  for (const { site, rows } of all) {
    for (let round = first; round <= last; round += 1) {
      for (const row of rows) {
        operations.clear();
        await row.play(round).catch((cause: unknown) => {
          throw new Error(`Round ${round} of "${row.name}" has failed`, { cause });
        });
        expect([...operations], row.name).toEqual(
          expect.arrayContaining([...(row.operations ?? [])]),
        );
      }
    }
    await site.settle(settleMs);
  }
  const memory = await walkHeap(
    all.map(({ site }) => site.roots()),
    (place) => statedFor(place) !== undefined,
  );
  return all.map(({ site }, index) => new Map([...memory[index]!, ...site.files()]));
}

/** What has grown more than is stated. */
function unstatedGrowth(site: SiteName, before: Sizes, after: Sizes, count: number) {
  const found: [place: string, text: string][] = [];
  for (const [place, size] of after) {
    const items = (size.items - (before.get(place)?.items ?? 0)) / count;
    const bytes = (size.bytes - (before.get(place)?.bytes ?? 0)) / count;
    if (items < noise.items && bytes < noise.bytes) continue;
    const text = `${site}: ${place} gains ${items.toFixed(1)} items and ${Math.round(bytes)} bytes a round`;
    if (process.env['AGE_REPORT'] !== undefined) process.stderr.write(`${text}\n`);
    const known = statedFor(place);
    const isAllowed = known !== undefined && (known.onlyAt?.includes(site) ?? true);
    if (!isAllowed || bytes > (known.roundBytes ?? Infinity))
      found.push([`${site} ${place}`, text]);
  }
  return found;
}

it('what recurs leaves nothing behind but what is stated', async () => {
  const { operations, jobs } = watchWork();
  const names = (Object.keys(sites) as SiteName[]).filter(
    (it) => chosenSites?.includes(it) ?? (isLongRun || !slowSites.includes(it)),
  );
  const all = names.map((name): NamedSite => ({ name, ...sites[name]() }));
  for (const { start } of all) await start();
  let sizes = await play(all, [1, rounds], operations);
  let [played, leaks] = [rounds, null as Map<string, string> | null];
  for (const checkpoint of checkpoints.slice(1)) {
    if (played >= 10 * rounds && leaks?.size === 0) break;
    const before = sizes;
    sizes = await play(all, [played + 1, checkpoint], operations);
    const grown = all.flatMap(({ name }, index) =>
      unstatedGrowth(name, before[index]!, sizes[index]!, checkpoint - played),
    );
    leaks = new Map(grown.filter(([place]) => leaks?.has(place) ?? true));
    played = checkpoint;
  }
  expect([...leaks!.values()]).toEqual([]);
  if (chosenSites === undefined) expect(playedJobs.filter((job) => !jobs.has(job))).toEqual([]);
});

function jobsInSource(): string[] {
  const patterns = [
    /\bjobs\.(?:start|add|addEach|afterUntilDone)(?:<[^(]*>)?\(\s*'([^']+)'/g,
    /\bname: '([^']+)',\s*key: \w+Key,/g, // a `Sweepable`
  ];
  const texts = readdirSync('src', { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts') && !name.endsWith('.test.ts'))
    .map((name) => readFileSync(`src/${name}`, 'utf8'));
  const names = texts.flatMap((text) => patterns.flatMap((pattern) => [...text.matchAll(pattern)]));
  return [...new Set(names.map(([, name]) => name!))].sort();
}

it('the table has every operation and every background job', () => {
  const rows = Object.values(sites).flatMap((create) => create().rows);
  const listed = rows.flatMap((row) => [
    ...(row.operations ?? []),
    ...(row.clusterOperations ?? []),
  ]);
  expect([...new Set(listed), ...Object.keys(unplayedOperations)].sort()).toEqual(
    [...Object.keys(operationRules), ...clusterOperations].sort(),
  );
  expect([...playedJobs, ...Object.values(unplayedJobs).flat()].sort()).toEqual(jobsInSource());
});

it('the manual states each bound and cost', () => {
  const page = readFileSync('docs/internals/age.md', 'utf8');
  const titles = statedGrowth.map(({ title }) => title);
  expect(titles.filter((title) => !page.includes(`\n| ${title} |`))).toEqual([]);
});
