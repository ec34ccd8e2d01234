// The exploration of daemon faults, in clusters with keepers.

import { crc32 } from 'node:zlib';
import { expect, it } from 'vitest';
import { inOwnTurn, settlePromises } from '../../../src/platform/promises.ts';
import { readScenario } from '../../../src/scenario/read.ts';
import { writeScenario } from '../../../src/scenario/write.ts';
import { planDaemonFaults } from '../../../src/simulator/explore/draw/daemon-faults.ts';
import { explore } from '../../../src/simulator/explore/explore-run.ts';
import { seedCount } from '../../support/effort.ts';

const options = { settle: settlePromises(), crc32, log: null };

it('draws plans that a scenario file can hold', () => {
  for (let seed = 1; seed <= 20; seed += 1) {
    const { scenario } = planDaemonFaults(seed);
    const { steps, cluster } = readScenario(writeScenario(scenario));
    expect([steps, cluster.keepers]).toEqual([scenario.steps, true]);
  }
});

const seeds = Array.from({ length: seedCount(3) }, (_, index) => index + 1);

it.each(seeds)('finds nothing in seed %i', async (seed) => {
  const run = await inOwnTurn(() => explore(planDaemonFaults(seed), options));
  expect([...run.violations, ...run.livenessProblems]).toEqual([]);
});
