// A disk whose guest waits for space is not called compliant.

import { expect, it } from 'vitest';
import { Cluster, GiB, MiB } from '../../../support/cluster.ts';

it('lists a problem for as long as the last replica has no space', async () => {
  const cluster = await Cluster.started({ hosts: 1 });
  cluster.workload.blocks = 200;
  const policy = { failuresToTolerate: 0, stripes: 1 };
  await cluster.runWeb({ disks: [{ sizeBytes: 64 * MiB, policy }] });
  const { disk, manager } = cluster.machine('host-1');
  const problems = () => manager.object('web/disk0').problems;
  disk.capacityBytes = disk.usedBytes;
  await cluster.run(8000);
  const writes = cluster.writes('web');
  await cluster.run(2000);
  expect(cluster.writes('web')).toBe(writes);
  expect(problems()).toEqual([
    'Writes that need more space wait, because its storage on host-1 is full',
  ]);
  disk.capacityBytes = GiB;
  await cluster.until(() => cluster.writes('web') > writes && problems().length === 0, 15_000, 500);
});
