// A device that works, and needs too long for everything from now on.

import { expect, it } from 'vitest';
import { Cluster, fastDevices, fastPolicy, MiB } from '../../../support/cluster.ts';
import { slowWrites } from '../../../support/effort.ts';

it.each([1500, 5000])(
  'makes a copy anew elsewhere whose device takes %i ms longer for each operation',
  async (slowerByMs) => {
    const cluster = await Cluster.started({
      hosts: 5,
      writeIntervalMs: slowWrites(1000),
      devices: fastDevices,
      timings: { repairDelayMs: 20_000 },
    });
    await cluster.runWeb({ disks: [{ sizeBytes: 8 * MiB }], policy: fastPolicy });
    const { manager } = cluster.machine('host-1');
    cluster.machine('host-2').virtual.device('nvme').disk.slowerByMs = slowerByMs;
    await cluster.run(10_000);
    expect(manager.object('web/disk0').problems).not.toEqual([]);
    await cluster.until(() => manager.object('web/disk0').problems.length === 0, 300_000, 250);
    expect(cluster.boots('web')).toBe(1);
  },
);

it('leaves a copy where it is that has no other place', async () => {
  const timings = { repairDelayMs: 60_000 };
  const cluster = await Cluster.started({
    hosts: 3,
    writeIntervalMs: slowWrites(1000),
    witnesses: ['host-3'],
    devices: fastDevices,
    timings,
  });
  await cluster.runWeb({ disks: [{ sizeBytes: 8 * MiB }], policy: fastPolicy });
  const { disk } = cluster.machine('host-2').virtual.device('nvme');
  disk.slowerByMs = 1500;
  await cluster.run(300_000);
  disk.slowerByMs = 0;
  const { manager } = cluster.machine('host-1');
  await cluster.until(() => manager.object('web/disk0').problems.length === 0, 300_000, 250);
  expect(cluster.points.filter(({ at }) => at === 'copy.replaced')).toEqual([]);
});
