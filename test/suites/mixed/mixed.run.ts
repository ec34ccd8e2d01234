// `make test-mixed`: sequences with the seeds SEED, SEED + 1 and so on, until OPERATIONS operations have run.

import { expect, it } from 'vitest';
import { Findings } from '../crash/findings.ts';
import { runSequence } from './sequence.ts';

const operationsPerSeed = 25;
/** By the seed's remainder. */
const firstLayers = ['qcow2', undefined, 'overlay', undefined] as const;
const total = Number(process.env['OPERATIONS'] ?? 300);
const firstSeed = Number(process.env['SEED'] ?? Math.floor(Math.random() * 1e6));
const print = (line: string): void => void process.stdout.write(`${line}\n`);

it(`${total} mixed operations from seed ${firstSeed}`, { timeout: 0 }, async () => {
  expect([total, firstSeed].every(Number.isInteger), 'OPERATIONS and SEED are numbers').toBe(true);
  const findings = new Findings();
  let seed = firstSeed;
  for (let left = total; left > 0; left -= operationsPerSeed) {
    await runSequence({
      firstLayers: firstLayers[seed % firstLayers.length],
      seed: seed++,
      steps: Math.min(left, operationsPerSeed),
      hasStandby: true,
      findings,
      print,
    });
    print(`${findings.of('operations')} operations so far; the next seed is ${seed}`);
  }
  for (const [what, count] of findings.counts()) print(`${what}: ${count}`);
  expect(findings.violations).toEqual([]);
});
