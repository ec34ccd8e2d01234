// A disk that its running guest asks for nothing.

import { expect, it } from 'vitest';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

const repairDelayMs = 20_000;

it('makes the copy of an idle disk of a running VM anew, and replaces its vote', async () => {
  const cluster = await Cluster.started({ hosts: 5, timings: { repairDelayMs } });
  await cluster.runWeb({ disks: [{ sizeBytes: 2 * MiB }] });
  cluster.workload.blocks = 0; // from now on it lives, and neither reads nor writes
  await cluster.run(15_000);
  const { manager } = cluster.machine('host-1');
  const disk = () => manager.object('web/disk0');
  expect(disk().problems).toEqual([]);
  cluster.machine('host-2').crash();
  await settlesWithin(cluster, repairDelayMs + 600_000, () => {
    expect(disk().problems).toEqual([]);
  });
});
