// The superblock says how long a lease this voter has granted at most. One error when that is written must not cost its
// word for good.

import { expect, it } from 'vitest';
import { DiskError } from '../../../../src/ports/disk.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { isLongRun } from '../../../support/effort.ts';

it('a voter whose superblock could not be written once goes on to grant leases', async () => {
  const cluster = new Cluster({ hosts: 3 });
  const { disk } = cluster.machine('host-2').virtual;
  let syncs = 0;
  // The sixth notes the longest lease.
  disk.fault = ({ kind, file }) => {
    if (kind !== 'sync' || !file.startsWith('registers/superblock')) return null;
    syncs += 1;
    return syncs === 6 ? new DiskError('failed', 'input/output error') : null;
  };
  await cluster.start();
  await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }] });
  await cluster.run(isLongRun ? 600_000 : 60_000);
  expect(syncs).toBeGreaterThanOrEqual(6);
  const { manager } = cluster.machine('host-1');
  expect(manager.hosts().map(({ storage }) => storage)).toEqual([
    'reachable',
    'reachable',
    'reachable',
  ]);
  expect(cluster.running('web')).toEqual(['host-1']);
  cluster.machine('host-3').crash();
  await cluster.run(isLongRun ? 120_000 : 30_000);
  expect(cluster.running('web')).toHaveLength(1);
});
