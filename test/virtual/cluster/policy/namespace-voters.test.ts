// One disk of a VM can not get what its policy asks for at present; another one shall survive two failures.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, fastPolicy, MiB } from '../../../support/cluster.ts';
import { slowWrites } from '../../../support/effort.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

/** Its first disk, and so the VM, shall survive two failures, and does. */
async function assertSurvivesTwo(cluster: Cluster): Promise<void> {
  const { manager } = cluster.machine('host-1');
  await cluster.run(10_000);
  await cluster.wait(manager.setDiskPolicy('web', 'disk0', 'mirror-3'));
  await settlesWithin(cluster, 600_000, () => {
    expect(manager.object('web/disk0').problems).toEqual([]);
    expect(manager.object('web/namespace').problems).toEqual([]);
  });
}

it('the VM survives them, too', async () => {
  const devices = [{ name: 'nvme', class: 'fast', diskBytes: 2 ** 30 }] as const;
  const cluster = await Cluster.started({ hosts: 7, writeIntervalMs: slowWrites(1000), devices });
  await cluster.runWeb({
    disks: [{ sizeBytes: 4 * MiB }, { sizeBytes: 4 * MiB, required: false }],
    policy: { ...fastPolicy, deviceClass: 'large' },
  });
  const { manager } = cluster.machine('host-1');
  await cluster.wait(manager.setDiskPolicy('web', 'disk1', fastPolicy));
  for (const { virtual } of cluster.machines) virtual.device('nvme').disk.isFailed = true;
  await assertSurvivesTwo(cluster);
});

it('the VM survives them, too, where the other disk is lost', async () => {
  const cluster = await Cluster.started({ hosts: 7, writeIntervalMs: slowWrites(1000) });
  const one = { failuresToTolerate: 0, stripes: 1 };
  await cluster.runWeb({
    disks: [{ sizeBytes: 4 * MiB }, { sizeBytes: 4 * MiB, required: false, policy: one }],
    objectHosts: { disk1: [hostId('host-7')] },
  });
  const { manager } = cluster.machine('host-1');
  cluster.machine('host-7').virtual.disk.slowerByMs = 300;
  await cluster.wait(manager.setDiskPolicy('web', 'disk1', 'mirror'));
  cluster.machine('host-7').crash(); // for good, before it is copied
  await assertSurvivesTwo(cluster);
});

it('the VM survives them, too, where a host with a copy has lost its main device', async () => {
  const devices = [{ name: 'nvme', class: 'fast', diskBytes: 2 ** 30 }] as const;
  const cluster = await Cluster.started({
    hosts: 7,
    writeIntervalMs: slowWrites(1000),
    devices,
    timings: { repairDelayMs: 60_000 },
  });
  const policy = { failuresToTolerate: 1, stripes: 1, deviceClass: 'fast' } as const;
  await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }], policy });
  const { manager } = cluster.machine('host-1');
  cluster.machine('host-2').virtual.disk.isFailed = true; // its other device works
  await settlesWithin(cluster, 300_000, () => {
    expect(manager.objects({ problems: true }).map((one) => [one.label, ...one.problems])).toEqual(
      [],
    );
  });
  await cluster.wait(manager.setDiskPolicy('web', 'disk0', { ...policy, failuresToTolerate: 2 }));
  await settlesWithin(cluster, 600_000, () => {
    expect(manager.objects({ problems: true }).map((one) => [one.label, ...one.problems])).toEqual(
      [],
    );
  });
});
