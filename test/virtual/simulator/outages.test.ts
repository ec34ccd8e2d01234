// The exploration of outages: what its summary counts has really happened, and its differential mode tells a listed sequence from
// a VM that is down without a reason.

import { crc32 } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { inOwnTurn, settlePromises } from '../../../src/platform/promises.ts';
import { readScenario } from '../../../src/scenario/read.ts';
import { writeScenario } from '../../../src/scenario/write.ts';
import { asScenario } from '../../../src/simulator/explore/as-scenario.ts';
import { planOutages } from '../../../src/simulator/explore/draw/outages.ts';
import { type Exploration, explore } from '../../../src/simulator/explore/explore-run.ts';
import { exploreDifferential } from '../../../src/simulator/explore/outages/differential.ts';
import type { Plan } from '../../../src/simulator/explore/plan.ts';
import { runScenario } from '../../../src/simulator/run/run.ts';
import { firstOf } from '../../support/effort.ts';

const options = { settle: settlePromises(), crc32, log: null };
const problemsOf = (run: Exploration) => [
  ...run.violations,
  ...run.shortfalls,
  ...run.livenessProblems,
];

const withDevice = (name: string) => `{name: ${name}, devices: [{name: d1, class: fast}]}`;
const twoNodes = ['a', 'b'].map(withDevice);
const clusters = {
  'two-nodes': [`[${twoNodes.join()}, {name: w, kind: witness}]`, 'b, a, w'],
  'three-hosts': ['3', 'h1, h2, h3'],
  'five-hosts': ['5', 'h1, h2, h3'],
} as const;

/** The VM runs on the first of its hosts. The only look is at the end. */
function planWith(
  layout: keyof typeof clusters,
  endS: number,
  steps: string,
  hosts: string = clusters[layout][0],
): Plan {
  const [, voters] = clusters[layout];
  const policy = hosts.includes('fast') ? '{deviceClass: fast}' : 'mirror';
  const scenario = readScenario(`{
    name: outage, duration: ${endS}s, steps: [${steps}],
    cluster: {hosts: ${hosts}, options: {retreatDelay: 2s, partialDelay: 1s}},
    vms: [{name: db, on: ${voters.split(',')[0]}, disks: [2MiB], policy: ${policy}, storageHosts: [${voters}]}]}`);
  return { ...planOutages(1), scenario, outages: { layout, looksMs: [scenario.durationMs] } };
}

const faultsOnly = (plan: Plan, run = explore): Promise<Exploration> =>
  inOwnTurn(() => run({ ...plan, faultBound: 'beyond' }, { ...options, skipsRecovery: true }));

it('draws plans that a scenario file can hold, in each layout', () => {
  const plans = Array.from({ length: 40 }, (_, seed) => planOutages(seed));
  for (const { scenario } of plans)
    expect(readScenario(writeScenario(scenario)).steps).toEqual(scenario.steps);
  expect(new Set(plans.map(({ outages }) => outages?.layout)).size).toBe(4);
});

// The seeds after the third have failed, or find a planted bug. A change to the product may change what a seed does.
it.each(
  firstOf(
    3,
    [
      1, 2, 3, 4, 30, 31, 32, 49, 72, 315, 554, 104045261, 104045437, 347711041, 347711078,
      347711309, 512046355, 512046488, 512046492,
    ],
  ),
)('finds nothing in seed %i, with and without the mechanisms', async (seed) => {
  const run = await inOwnTurn(() => exploreDifferential(planOutages(seed), options));
  expect(problemsOf(run)).toEqual([]);
  expect(run.looks).not.toEqual([]);
});

describe('the summary', () => {
  it('counts what happens while a replica is away', async () => {
    const steps = `{at: 1s, crash: h2}, {at: 8s, createSnapshot: db, snapshot: s1},
      {at: 10s, corruptDisk: h1}, {at: 11s, fillDisk: h3}, {at: 12s, crash: h1}, {at: 13s, boot: h2}`;
    const { reached } = await faultsOnly(planWith('three-hosts', 16, steps));
    expect(reached.toSorted()).toEqual([
      'firstReturnsFirst',
      'fullDevice',
      'partialReplica',
      'replicaAway',
      'rot',
      'secondFailure',
      'snapshot',
    ]);
  });

  it('counts nothing that comes before the outage, is refused, or misses the disk', async () => {
    const steps = `{at: 1s, createSnapshot: db, snapshot: s1}, {at: 2s, fillDisk: h3},
      {at: 4s, crash: h2}, {at: 5s, createSnapshot: db, snapshot: s1}, {at: 6s, corruptDisk: h3}`;
    const { reached } = await faultsOnly(planWith('three-hosts', 9, steps));
    expect(reached).toEqual(['replicaAway']);
  });
});

describe('the differential mode', () => {
  const loneVote = `{at: 1s, crash: a}, {at: 12s, damageVotes: b, file: journal, how: deleted},
    {at: 14s, boot: a}`;
  const fullVoter = planWith(
    'two-nodes',
    45,
    '{at: 1s, crash: a}, {at: 9s, fillDisk: b}, {at: 20s, boot: a}',
    '[{name: a}, {name: b}, {name: w, kind: witness}]',
  );
  const partialAway = `{at: 1s, crash: h2}, {at: 12s, failDisk: h1}, {at: 14s, crash: h3},
    {at: 15s, boot: h2}`;
  const threeWithDevices = `[${['h1', 'h2', 'h3'].map(withDevice).join()}]`;
  const relay = `{at: 1s, crash: h2}, {at: 12s, crash: h1}, {at: 13s, boot: h2},
    {at: 18s, crash: h2}, {at: 20s, boot: h1}`;
  const newVoters = (fault: string): string =>
    `{at: 1s, crash: h3}, ${['h2', 'h4', 'h5'].map((host) => `{at: 12s, ${fault.replace('HOST', host)}}`).join()}, {at: 14s, boot: h3}`;

  it.each([
    ['loneVoteLost', planWith('two-nodes', 45, loneVote)],
    // This guest still has a block to write for the first time, and so needs space.
    ['loneVoterFull', { ...fullVoter, workload: { intervalMs: 1000, blocks: 8 } }],
    ['partialCannotLeave', planWith('three-hosts', 40, partialAway, threeWithDevices)],
    ['newVotersFail', planWith('five-hosts', 35, newVoters('crash: HOST'))],
    ['ranMeanwhile', planWith('three-hosts', 35, relay)],
    [
      'partialCannotLeave',
      planWith('three-hosts', 30, '{at: 1s, crash: h2}, {at: 12s, failDisk: h3}'),
    ],
  ])('counts the listed sequence %s, and does not report it', async (sequence, plan) => {
    const run = await faultsOnly(plan, exploreDifferential);
    expect(problemsOf(run)).toEqual([]);
    expect(run.listed).toEqual([sequence]);
  });

  it('passes over a VM that is down without the mechanisms too', async () => {
    const plan = planWith('three-hosts', 20, '{at: 1s, crash: h2}, {at: 2s, crash: h3}');
    const run = await faultsOnly(plan, exploreDifferential);
    expect(run.looks).toMatchObject([{ isWriting: false }]);
    expect([...problemsOf(run), ...run.listed]).toEqual([]);
  });

  it('reports a VM that is down only with them, in a scenario that fails only with them', async () => {
    // Voters that are up, but whose drives return errors, are no listed sequence.
    const plan = planWith(
      'five-hosts',
      35,
      `${newVoters('flakyDisk: HOST, errors: 100%')}, {at: 15s, killGuest: db}`,
    );
    const run = await faultsOnly(plan, exploreDifferential);
    expect(run.shortfalls).toMatchObject([{ check: 'differential', vm: 'db' }]);
    const scenario = readScenario(writeScenario(asScenario(plan, run, Math.floor)));
    const isOk = (settings: object): Promise<boolean> =>
      inOwnTurn(() => {
        const cluster = { ...scenario.cluster, ...settings };
        return runScenario({ ...scenario, cluster }, { ...options, realTime: () => 0 }).result.ok;
      });
    expect([await isOk({}), await isOk({ voteRetreat: false })]).toEqual([false, true]);
  });
});
