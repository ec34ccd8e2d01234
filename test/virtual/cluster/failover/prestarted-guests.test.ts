// The guest that a target launches while a silent host's lease runs out: when it is used, and when it is discarded.

import { expect, it } from 'vitest';
import { MiB, QuietCluster } from '../maintenance/fixture.ts';

/** host-3 runs the VM and is cut off. Resolves when another host has a prestarted guest. */
async function withPrestarted(comesUpMs = 0) {
  const cluster = await QuietCluster.started({ hosts: 3 });
  await cluster.runVm('web', 3);
  await cluster.run(3000);
  for (const machine of cluster.world.machines) machine.comesUpMs = comesUpMs;
  cluster.world.isolate('both', 'host-3');
  const find = () => cluster.world.machines.find(({ incoming }) => incoming.size > 0);
  await cluster.until(() => find() !== undefined, 3000, 10);
  const target = find() as NonNullable<ReturnType<typeof find>>;
  const [prestarted] = target.incoming.keys();
  return { cluster, target, prestarted };
}

it('becomes the guest of the restart, under the deadline of its lease', async () => {
  const { cluster, target, prestarted } = await withPrestarted();
  expect([prestarted?.hasRead, prestarted?.isHeld]).toEqual([false, true]);
  await cluster.untilOn('web', target.name);
  expect(target.guest('web')).toBe(prestarted);
  target.killDaemon();
  await cluster.run(3100);
  expect(prestarted?.state).toBe('paused');
});

it('is discarded with its exports when the old host returns', async () => {
  const { cluster, target, prestarted } = await withPrestarted();
  cluster.world.heal('both');
  await cluster.run(2000);
  expect([prestarted?.state, target.streams.paths]).toEqual(['exited', []]);
  expect([cluster.running('web'), cluster.boots('web')]).toEqual([['host-3'], 1]);
});

it('is replaced if the definition has changed meanwhile', async () => {
  const { cluster, target, prestarted } = await withPrestarted();
  await cluster.wait(cluster.at(1).changeVm('web', { memoryBytes: 128 * MiB }));
  await cluster.untilOn('web', target.name);
  expect([prestarted?.state, prestarted?.hasRead]).toEqual(['exited', false]);
  expect(target.guest('web')?.memoryBytes).toBe(128 * MiB);
});

it('is killed by the next daemon', async () => {
  const { cluster, target, prestarted } = await withPrestarted();
  target.killDaemon();
  await cluster.machine(target.name).boot();
  expect([prestarted?.state, prestarted?.hasRead]).toEqual(['exited', false]);
  await cluster.until(() => cluster.boots('web') === 2, 15_000);
});

it('does not keep its exports or a stopping daemon waiting if its process hangs', async () => {
  const { cluster, target } = await withPrestarted(Number.POSITIVE_INFINITY);
  cluster.world.heal('both');
  await cluster.run(4000);
  expect(target.streams.paths).toEqual([]);
  await cluster.wait(target.host?.stop() ?? Promise.reject(new Error('no daemon')));
});

it('is launched for many VMs, sixteen at a time', async () => {
  const cluster = await QuietCluster.started({ hosts: 3 });
  const names = Array.from({ length: 36 }, (_, index) => `vm-${index}`);
  for (const name of names) await cluster.runVm(name, 3, { memoryBytes: 16 * MiB });
  for (const machine of cluster.world.machines) machine.comesUpMs = 400;
  cluster.world.isolate('both', 'host-3');
  const prestartedGuests = () =>
    cluster.world.machines.flatMap(({ incoming }) => [...incoming.keys()]);
  await cluster.until(() => prestartedGuests().length > 0, 3000, 10);
  await cluster.run(300);
  expect(prestartedGuests()).toHaveLength(32);
  await cluster.run(500);
  const all = prestartedGuests();
  await cluster.until(() => names.every((name) => cluster.boots(name) === 2), 15_000);
  expect(all.map(({ state }) => state)).toEqual(names.map(() => 'running'));
});
