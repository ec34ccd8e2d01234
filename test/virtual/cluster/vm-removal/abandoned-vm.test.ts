// A VM whose hosts were lost and removed from the cluster: nobody can decide about it any more, and yet it can be removed.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { firstOf } from '../../../support/effort.ts';

const disks = [{ sizeBytes: 4 * MiB }];

it.each(['host-1', 'host-4'])(
  'a VM that ran on %s goes with its hosts, and another one has its name',
  async (runsOn) => {
    const cluster = await Cluster.started({ hosts: 5 });
    await cluster.makeWeb({ disks });
    const { manager } = cluster.machine('host-4');
    await cluster.wait(manager.startVm('web', { on: hostId(runsOn) }));
    await cluster.run(5000);
    for (const name of ['host-1', 'host-2']) cluster.machine(name).crash();
    await cluster.run(20_000);
    expect(cluster.running('web')).toEqual([]);
    // Both may have gone on together, out of sight.
    await expect(cluster.wait(manager.removeHost('host-1'))).rejects.toMatchObject({
      code: 'last-copy',
      message: expect.stringContaining('host-1 may have the only in-sync replica of these'),
    });
    await cluster.wait(manager.removeHost('host-1', { force: true })); // the other one may come back
    const last = manager.removeHost('host-2');
    await expect(cluster.wait(last)).rejects.toMatchObject({
      code: 'last-copy',
      message: 'Without host-2 these objects are lost permanently: web, web/disk0',
    });
    await cluster.wait(manager.removeHost('host-2', { force: true }));
    await cluster.run(20_000);
    if (runsOn === 'host-4') await cluster.wait(manager.stopVm('web', { force: true }));
    await cluster.wait(manager.removeVm('web'));
    await cluster.run(5000);
    for (const name of ['host-3', 'host-4', 'host-5']) {
      const machine = cluster.machine(name);
      expect(machine.manager.vms()).toEqual([]);
      expect(machine.guests.size).toBe(0);
      expect(
        [...machine.disk.files.keys()].filter((file) => file.startsWith('components')),
      ).toEqual([]);
    }
    await cluster.wait(manager.createVm({ name: 'web', memoryBytes: 96 * MiB, disks }));
  },
);

it('a host that is cut off does not remove those that go on without it', async () => {
  const cluster = await Cluster.started({ hosts: 5 });
  const most = cluster.machines.slice(0, 4).map(({ name }) => name);
  for (const network of ['storage', 'ha'] as const) {
    cluster.world.partition(network, [most, ['host-5']]);
  }
  await cluster.run(20_000);
  const removal = cluster.machine('host-5').manager.removeHost('host-1');
  await expect(cluster.wait(removal)).rejects.toMatchObject({
    code: 'conflict',
    message: expect.stringContaining('cannot reach host-2, host-3, host-4 either'),
  });
  await cluster.wait(cluster.machine('host-1').manager.removeHost('host-5'));
});

it('a VM that has other voters by now is not taken for lost by who was cut off', async () => {
  const cluster = await Cluster.started({ hosts: 7 });
  await cluster.makeWeb({ disks });
  const { manager } = cluster.machine('host-7');
  // One after the other is replaced, and `host-7` does not hear of it; its user removes them there, too.
  const others = cluster.machines.slice(0, 6).map(({ name }) => name);
  for (const network of ['storage', 'ha'] as const) {
    cluster.world.partition(network, [others, ['host-7']]);
  }
  for (const name of ['host-1', 'host-2']) {
    cluster.machine(name).crash();
    await cluster.run(20_000);
    await cluster.wait(cluster.machine('host-6').manager.removeHost(name));
    await cluster.run(60_000);
    await cluster.wait(manager.removeHost(name, { force: true }));
  }
  await cluster.machine('host-6').startVm('web');
  await expect(cluster.wait(manager.removeVm('web'))).rejects.toThrow('cannot be reached');
  for (const network of ['storage', 'ha'] as const) cluster.world.heal(network);
  await cluster.run(20_000);
  expect(cluster.running('web')).toEqual(['host-6']);
});

it.each(firstOf(1, [500, 300, 700]))(
  'a VM whose hosts were lost goes only where its user wants it: one host knows it as half-made (%i)',
  async (ms) => {
    const cluster = await Cluster.started({ hosts: 5 });
    const { manager } = cluster.machine('host-1');
    const late = cluster.machine('host-3');
    const others = cluster.machines.map(({ name }) => name).filter((name) => name !== late.name);
    const hosts = ['host-1', 'host-2', 'host-3'].map(hostId);
    const made = manager.createVm({ name: 'web', memoryBytes: 96 * MiB, hosts, disks });
    await cluster.until(() => late.manager.vms().length === 1, 5000);
    cluster.world.partition('both', [others, [late.name]]);
    await cluster.wait(made);
    for (const name of ['host-1', 'host-2']) cluster.machine(name).crash();
    await cluster.run(20_000);
    const { manager: other } = cluster.machine('host-4');
    for (const name of ['host-1', 'host-2']) {
      await cluster.wait(other.removeHost(name, { force: true }));
    }
    // It has tried to clean up 10 s after its start, and does so again 65 s later.
    await cluster.run(75_000 - ms - cluster.now());
    cluster.world.heal('both');
    await cluster.run(30_000);
    expect(other.vms().map(({ name }) => name)).toEqual(['web']);
  },
);
