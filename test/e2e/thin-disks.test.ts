// Every operation asks and reads as much on a thin disk of 16 TiB as on one of 1 GiB with the same data, apart from
// the costs that docs/reference/limits.md lists.
//
// @coveredBy test/machine/backup/thin.test.ts

import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { type Meter, type Part, ThinDisks, thinSizes } from './support/thin-disks.ts';

/** By operation: the queries that replicas have answered, and the MiB that the daemons and their tools have read. */
async function costs(sizeBytes: number, parts: readonly Part[]) {
  const found = new Map<string, { queries: number; readMiB: number }>();
  const readMiB = (): number =>
    [...disks.cluster.daemons.values(), ...disks.standbySite.daemons.values()]
      .filter(({ exitCode, signalCode }) => exitCode === null && signalCode === null)
      .map(({ pid }) => /rchar: (\d+)/.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1])
      .reduce((sum, bytes) => sum + Number(bytes) / 2 ** 20, 0);
  const measure: Meter = async (operation, work) => {
    writeFileSync(seeks, '');
    const before = readMiB();
    await work();
    found.set(operation, {
      queries: statSync(seeks).size,
      readMiB: Math.round(readMiB() - before),
    });
  };
  const disks = new ThinDisks(sizeBytes, measure, true);
  const seeks = join(disks.cluster.folder, 'seeks');
  vi.stubEnv('COUNTED_SEEKS', seeks);
  await disks.run(parts);
  return found;
}

const groups: Part[][] = [
  ['copies', 'backups', 'policies'],
  ['snapshots', 'moves', 'running'],
  ['chain'],
  ['scrub'],
];

it.for(groups)(
  'costs what the data costs: %s and others',
  { timeout: 30 * 60_000 },
  async (parts) => {
    onTestFinished(() => void vi.unstubAllEnvs());
    vi.stubEnv('NODE_OPTIONS', `--require=${join(import.meta.dirname, 'support/count-seeks.cjs')}`);
    const [small, large] = [
      await costs(thinSizes.small, parts),
      await costs(thinSizes.large, parts),
    ];
    expect([...small.values()].some(({ queries }) => queries > 0)).toBe(true);
    for (const [operation, { queries, readMiB }] of small) {
      // A pass and its audits open the replica several times. Each reads up to 20 MiB of marks and digests, with a seek for each MiB.
      const byOpenings = operation === 'scrub' ? 16 * 20 : 0;
      expect
        .soft(large.get(operation)?.queries, operation)
        .toBeLessThan(3 * queries + 250 + byOpenings);
      expect
        .soft(large.get(operation)?.readMiB, operation)
        .toBeLessThan(3 * readMiB + 64 + byOpenings);
    }
  },
);
