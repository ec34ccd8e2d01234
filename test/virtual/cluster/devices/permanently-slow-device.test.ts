// A device that works, and needs too long for everything from now on.

import { expect, it } from 'vitest';
import { Cluster } from '../../../support/cluster.ts';

const MiB = 2 ** 20;
const devices = [{ name: 'nvme', class: 'fast', diskBytes: 1000 * MiB }] as const;
const policy = { failuresToTolerate: 1, stripes: 1, deviceClass: 'fast' } as const;

it.each([1500, 5000])(
  'makes a copy anew elsewhere whose device takes %i ms longer for each operation',
  async (slowerByMs) => {
    const cluster = new Cluster({ hosts: 5, devices, timings: { repairDelayMs: 20_000 } });
    await cluster.start();
    await cluster.runWeb({ disks: [{ sizeBytes: 8 * MiB }], policy });
    const { manager } = cluster.machine('host-1');
    cluster.machine('host-2').virtual.device('nvme').disk.slowerByMs = slowerByMs;
    await cluster.run(10_000);
    expect(manager.object('web/disk0').problems).not.toEqual([]);
    await cluster.until(() => manager.object('web/disk0').problems.length === 0, 300_000);
    expect(cluster.boots('web')).toBe(1);
    cluster.assertSafe();
  },
);

it('leaves a copy where it is that has no other place', async () => {
  const timings = { repairDelayMs: 60_000 };
  const cluster = new Cluster({ hosts: 3, witnesses: ['host-3'], devices, timings });
  await cluster.start();
  await cluster.runWeb({ disks: [{ sizeBytes: 8 * MiB }], policy });
  const { disk } = cluster.machine('host-2').virtual.device('nvme');
  disk.slowerByMs = 1500;
  await cluster.run(300_000);
  disk.slowerByMs = 0;
  const { manager } = cluster.machine('host-1');
  await cluster.until(() => manager.object('web/disk0').problems.length === 0, 300_000);
  expect(cluster.points.filter(({ at }) => at === 'copy.replaced')).toEqual([]);
  cluster.assertSafe();
});
