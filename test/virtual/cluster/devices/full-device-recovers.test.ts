// A main device that is full and has failed one sync: it works again, and the store with it.

import { expect, it } from 'vitest';
import { DiskError } from '../../../../src/ports/disk.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { slowHeartbeats, slowWrites } from '../../../support/effort.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

it('a store whose device has failed one sync is used again, also where the device is full', async () => {
  const cluster = await Cluster.started({
    hosts: 3,
    writeIntervalMs: slowWrites(5000),
    timings: slowHeartbeats,
  });
  await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }] });
  await cluster.makeWeb({ name: 'big', disks: [{ sizeBytes: 64 * MiB }] });
  await cluster.run(610_000);
  const { disk } = cluster.machine('host-2').virtual;
  disk.capacityBytes = disk.usedBytes;
  let failed = 0;
  disk.fault = ({ kind, file }) => {
    if (kind !== 'sync' || !file.startsWith('registers/journal') || failed > 0) return null;
    failed += 1;
    return new DiskError('failed', 'input/output error');
  };
  const { manager } = cluster.machine('host-1');
  await cluster.wait(manager.startVm('big', { on: cluster.machine('host-1').name }));
  await cluster.wait(manager.stopVm('big', { force: true }));
  await cluster.run(120_000);
  expect(failed).toBe(1);
  // Of a store that is not used nothing is removed, either.
  await cluster.wait(manager.removeVm('big'));
  await settlesWithin(cluster, 600_000, () => {
    expect(manager.hosts().every(({ storage }) => storage === 'reachable')).toBe(true);
  });
});
