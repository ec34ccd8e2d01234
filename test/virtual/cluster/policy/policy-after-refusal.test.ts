// Another policy is followed at once, whatever became of the one before.
// @longRun

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { DiskError } from '../../../../src/ports/disk.ts';
import type { DiskOperation } from '../../../../src/simulator/world/disk/attached-disk.ts';
import { Cluster, fastDevices, MiB } from '../../../support/cluster.ts';
import { slowHeartbeats, slowWrites } from '../../../support/effort.ts';
import { mustFire } from '../../../support/must-happen.ts';

it('follows a policy that can be met within minutes after one that could not', async () => {
  const cluster = await Cluster.started({
    hosts: 3,
    writeIntervalMs: slowWrites(10_000),
    devices: fastDevices,
    timings: { ...slowHeartbeats, repairDelayMs: 20_000 },
  });
  const policy = { failuresToTolerate: 0, stripes: 1 } as const;
  await cluster.runWeb({ disks: [{ sizeBytes: 8 * MiB }], policy, hosts: [hostId('host-1')] });
  const { manager } = cluster.machine('host-1');
  const fault = mustFire(({ kind, file }: DiskOperation) =>
    kind === 'write' && file.endsWith('.data') ? new DiskError('failed', 'no') : null,
  );
  for (const { virtual } of cluster.machines) virtual.device('nvme').disk.fault = fault;
  await cluster.wait(manager.setDiskPolicy('web', 'disk0', { ...policy, deviceClass: 'fast' }));
  await cluster.run(1_800_000);
  await cluster.wait(manager.setDiskPolicy('web', 'disk0', { ...policy, stripes: 2 }));
  const setAtMs = cluster.now();
  const isMet = () => manager.object('web/disk0').problems.length === 0;
  while (!isMet() && cluster.now() - setAtMs < 2 * 3_600_000) await cluster.run(10_000);
  expect(cluster.now() - setAtMs).toBeLessThan(300_000);
});
