// Guests that fill the devices of all hosts leave the registers some room: VMs are taken over, and what fills the devices
// can be removed.

import { expect, it } from 'vitest';
import { Cluster, MiB } from '../../../support/cluster.ts';

it('a VM of a dead host is started, and another one removed, where all devices are full in the first minute', async () => {
  const cluster = new Cluster({ hosts: 3 });
  for (const { virtual } of cluster.machines) virtual.hostOptions = { spareAfterMs: 500 };
  await cluster.start();
  await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }] });
  await cluster.makeWeb({ name: 'big', disks: [{ sizeBytes: 512 * MiB }] });
  for (const { disk } of cluster.machines) disk.capacityBytes = disk.usedBytes;
  await cluster.run(60_000);
  cluster.machine('host-1').crash();
  await cluster.run(30_000);
  expect(cluster.running('web')).toHaveLength(1);
  const { manager } = cluster.machine('host-2');
  await cluster.wait(manager.removeVm('big'));
  expect(manager.vms().map(({ name }) => name)).toEqual(['web']);
});
