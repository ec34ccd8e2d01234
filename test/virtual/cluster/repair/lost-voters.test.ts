// What most voters of an object have lost for good nobody can decide about any more; it must not stay for ever.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

it('a VM of a host whose disk was replaced can be removed, and its name used again', async () => {
  const cluster = await Cluster.started({ hosts: 2 });
  const request = {
    name: 'web',
    memoryBytes: 96 * 2 ** 20,
    disks: [{ sizeBytes: 2 ** 20, policy: 'single' }],
  };
  const { manager } = cluster.machine('host-1');
  await cluster.wait(manager.createVm({ ...request, hosts: [hostId('host-2')] }));
  await cluster.run(1000);
  cluster.machine('host-2').virtual.replaceDisk();
  await cluster.run(10_000);
  expect(manager.vms().map(({ name }) => name)).toEqual(['web']);
  await cluster.wait(manager.removeVm('web'));
  await cluster.run(1000);
  await cluster.wait(manager.createVm(request));
});

it('a VM that was removed so does not come back with the disk, whoever was restarted meanwhile', async () => {
  const cluster = await Cluster.started({ hosts: 2 });
  const disks = [{ sizeBytes: MiB, policy: 'single' }];
  const { manager } = cluster.machine('host-1');
  await cluster.wait(
    manager.createVm({ name: 'web', memoryBytes: 96 * MiB, disks, hosts: [hostId('host-2')] }),
  );
  await cluster.run(1000);
  const { virtual } = cluster.machine('host-2');
  virtual.disk.takeImage();
  virtual.replaceDisk();
  await cluster.run(10_000);
  await cluster.wait(manager.removeVm('web'));
  await cluster.run(1000);
  for (const machine of cluster.machines) machine.virtual.cutPower();
  virtual.disk.restore(virtual.disk);
  for (const machine of cluster.machines) machine.virtual.powerOn();
  await cluster.run(20_000);
  expect(cluster.machine('host-1').manager.vms()).toEqual([]);
  expect(cluster.machine('host-2').manager.vms()).toEqual([]);
});

it.each([
  ['both disks were replaced', false],
  ['one disk was replaced, and the other host removed', true],
])('a VM that is lost for good can be removed where %s', async (_, isRemoved) => {
  const cluster = await Cluster.started({ hosts: 5, timings: { repairDelayMs: 20_000 } });
  await cluster.makeWeb({ disks: [{ sizeBytes: 4 * MiB }] });
  const { manager } = cluster.machine('host-4');
  const [second, third] = ['host-2', 'host-3'].map((name) => cluster.machine(name));
  second?.crash();
  third?.crash();
  second?.virtual.replaceDisk();
  if (isRemoved) {
    await cluster.run(20_000);
    await second?.boot();
    await cluster.run(5000);
    await cluster.wait(manager.removeHost('host-3', { force: true }));
  } else {
    third?.virtual.replaceDisk();
    await second?.boot();
    await third?.boot();
  }
  // Longer than `repairDelay` below.
  await cluster.run(100_000);
  expect(manager.object('web/disk0').accessible.accessible).toBe(false);
  await cluster.wait(manager.removeVm('web'));
  await cluster.run(20_000);
  expect(manager.vms()).toEqual([]);
});

it('a removed VM leaves nothing of a disk whose hosts were removed from the cluster', async () => {
  const cluster = await Cluster.started({ hosts: 6 });
  const disks = [
    { sizeBytes: 4 * MiB, policy: 'mirror' },
    { sizeBytes: 4 * MiB, policy: 'mirror-3' },
  ];
  const made = cluster.machine('host-6').manager;
  await cluster.wait(made.createVm({ name: 'web', memoryBytes: 96 * MiB, disks }));
  await cluster.run(1000);
  const disk = cluster.machine('host-6').manager.object('web/disk0');
  const copies = disk.components.map(({ host }) => host);
  const witness = disk.voters.find((host) => !copies.includes(host)) as string;
  const left = cluster.machine(copies[0] as string);
  const { manager } = left;
  for (const name of [copies[1] as string, witness]) cluster.machine(name).crash();
  await cluster.run(20_000);
  for (const name of [copies[1] as string, witness]) {
    await cluster.wait(manager.removeHost(name, { force: true }));
  }
  await cluster.run(5_000);
  await cluster.wait(manager.removeVm('web'));
  await cluster.run(60_000);
  const files = [...left.disk.files.keys()].filter((file) => file.startsWith('components'));
  expect(files).toEqual([]);
});
