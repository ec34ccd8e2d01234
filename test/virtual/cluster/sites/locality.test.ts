// The link between two rooms is spared: reads stay in their room, and VMs go to a room that has their data.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { NbdClient } from '../../../../src/simulator/world/guest/nbd-client.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

const disks = [{ sizeBytes: 4 * MiB }];

it.each([0, 1])(
  'a host with %i workers reads from its own room, whichever replica is first',
  async (count) => {
    const sites = ['east', 'west', 'far', 'west'];
    const cluster = await Cluster.started({
      hosts: 4,
      hostPrefix: 'h',
      sites,
      workers: [count, count, 0, count],
    });
    const reader = cluster.machine('h4');
    const { time, storageNetwork } = cluster.world;
    for (const hosts of [
      ['h1', 'h2', 'h3'],
      ['h2', 'h1', 'h3'],
    ]) {
      const name = `from-${hosts[0]}`;
      await cluster.wait(reader.manager.createVm({ name, memoryBytes: 96 * MiB, disks, hosts }));
      const socket = `/s/${name}`;
      await cluster.wait(
        reader.manager.serveDisk(name, { disk: 'disk0', socket, readOnly: false, onEnded() {} }),
      );
      const receiver = { receive: (callback: () => void) => callback() };
      const client = new NbdClient(time, reader.virtual.streams, socket, receiver);
      const block = new Uint8Array(4096).fill(7);
      await cluster.wait(new Promise((resolve) => client.write(0, block, true, resolve)));
      // The cut ends before anybody notices it, so only a read that stays in the room completes meanwhile.
      storageNetwork.cut(hostId('h1'), reader.name);
      let read: number | undefined;
      client.read(0, 4096, (data) => (read = data[0]));
      await cluster.run(300);
      expect(read).toBe(7);
      storageNetwork.heal(hostId('h1'), reader.name);
      await cluster.run(1000);
    }
  },
);

it('starts, migrates and restarts a VM in a room that has its data', async () => {
  // Without that preference, ties would go to h3 and h4, by their names.
  const sites = ['east', 'west', 'north', 'east', 'west', 'west'];
  const cluster = await Cluster.started({
    hosts: 6,
    hostPrefix: 'h',
    sites,
    cpus: [8, 1, 8, 8, 8, 8],
  });
  const { manager } = cluster.machine('h3');
  const request = { memoryBytes: 96 * MiB, cpus: 2, disks };
  await cluster.wait(manager.createVm({ ...request, name: 'web', hosts: ['h1', 'h2', 'h3'] }));
  await cluster.machine('h1').startVm('web');
  await cluster.run(3000);

  // h2 has the other replica, and too few CPUs. The dead host's replica does not count for its room.
  cluster.machine('h1').crash();
  await cluster.run(8000);
  expect(cluster.running('web')).toEqual(['h5']);

  await cluster.wait(manager.migrations.start('web', {}));
  await cluster.until(() => cluster.running('web').some((host) => host !== 'h5'), 30_000);
  expect(cluster.running('web')).toEqual(['h6']);

  await cluster.run(2000);
  await cluster.wait(manager.stopVm('web', { force: true }));
  await cluster.run(1000);
  await cluster.wait(manager.startVm('web', {}));
  expect(cluster.running('web')).toEqual(['h5']);
});
