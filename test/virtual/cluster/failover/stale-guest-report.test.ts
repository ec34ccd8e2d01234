// A host whose storage link is dead keeps listing a paused guest, long after another host has taken over the VM. Its
// list says nothing about the guest that is running.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { slowWrites } from '../../../support/effort.ts';

const others = ['host-1', 'host-2', 'host-3', 'host-4'];

/** `web` was cut off on host-5, which still lists it, and runs on host-4. */
async function webOnFour(): Promise<Cluster> {
  const cluster = await Cluster.started({ hosts: 5, writeIntervalMs: slowWrites(1000) });
  const { manager } = cluster.machine('host-1');
  const hosts = ['host-1', 'host-2', 'host-3'].map(hostId);
  const disks = [{ sizeBytes: 4 * MiB }];
  const affinity = { hosts: [hostId('host-4')] };
  await cluster.wait(
    manager.createVm({ name: 'web', memoryBytes: 96 * MiB, disks, hosts, affinity }),
  );
  await cluster.run(1000);
  await cluster.wait(manager.startVm('web', { on: hostId('host-5') }));
  await cluster.until(() => manager.vm('web').protection.status === 'protected', 10_000);
  cluster.world.partition('storage', [['host-5'], others]);
  await cluster.until(() => cluster.running('web').includes(hostId('host-4')), 20_000);
  await cluster.run(20_000);
  return cluster;
}

it('a guest that stands for a moment goes on where it is', async () => {
  const cluster = await webOnFour();
  const boots = cluster.boots('web');
  cluster.world.partition('storage', [['host-5'], ['host-4'], ['host-1', 'host-2', 'host-3']]);
  await cluster.run(4000); // its lease has lapsed for a second and a half by then
  cluster.world.partition('storage', [['host-5'], others]);
  await cluster.run(10_000);
  expect(cluster.boots('web')).toBe(boots);
  expect(cluster.running('web')).toEqual(['host-4']);
});

it('a guest that ends by itself is told as such', async () => {
  const cluster = await webOnFour();
  const { events, manager } = cluster.machine('host-1');
  const before = events.length;
  cluster.machine('host-4').guest('web').exit(false, 'killed by SIGSEGV');
  await cluster.run(10_000);
  expect(cluster.running('web')).toHaveLength(1);
  const texts = events.slice(before).map(({ text }) => text);
  expect(texts).toContain('The guest of VM web exited on host-4');
  expect(manager.vm('web').restart).toMatchObject({ finding: 'guestEnded', host: 'host-4' });
});

it('a guest that keeps ending is started with pauses', async () => {
  const cluster = await webOnFour();
  const boots = cluster.boots('web');
  for (let second = 0; second < 60; second += 1) {
    for (const host of cluster.running('web')) {
      cluster.machine(host).guest('web').exit(false, 'killed by SIGSEGV');
    }
    await cluster.run(1000);
  }
  expect(cluster.boots('web') - boots).toBeLessThanOrEqual(5);
});

it('the death of the host that runs it is told as such', async () => {
  const cluster = await webOnFour();
  const { manager } = cluster.machine('host-1');
  cluster.machine('host-4').crash();
  await cluster.run(15_000);
  expect(cluster.running('web')).toHaveLength(1);
  expect(manager.vm('web').restart).toMatchObject({ finding: 'hostSilent', host: 'host-4' });
});
