// Snapshots of a VM in the built-in store, without faults during the requests.

import { expect, it } from 'vitest';
import { uefiBuilds } from '../../../../src/model/vm/firmware.ts';
import { offer } from '../vm/support.ts';
import { interrupter, MiB, webWithSnapshots } from './web-with-snapshots.ts';

it('keeps a chain through a migration and a failover, reverts with a host down, and merges it away', async () => {
  const web = await webWithSnapshots(true);
  const { cluster, other } = web;
  for (const name of ['a', 'b', 'c']) {
    await web.create(name);
    await web.writes();
  }
  await web.remove('b');
  expect([web.listed(), cluster.boots('web')]).toEqual([['a ready', 'c ready'], 1]);

  const to = cluster.machine('host-2');
  const [migration] = await cluster.wait(other().migrations.start('web', { to: to.name }));
  await cluster.wait(other().migrations.wait(migration!.id));
  await web.writes();
  expect(cluster.running('web')).toEqual(['host-2']);
  to.crash();
  await cluster.until(() => cluster.running('web').length === 1, 20_000);
  await web.writes();

  await cluster.wait(other().changeVm('web', { memoryBytes: 128 * MiB }));
  await expect(cluster.wait(web.snapshots().revert('web', 'a', false, null))).rejects.toThrow(
    'would remove its later snapshot c',
  );
  await web.revert('a');
  await web.writes();
  expect([other().vm('web').spec.memoryBytes, cluster.boots('web')]).toEqual([96 * MiB, 3]);
  await to.boot();
  await cluster.until(() => web.listed().join() === 'a ready', 10_000);
  await web.remove('a', true);
  await web.writes();
  await cluster.until(() => web.components() === 4, 20_000);
  expect([web.listed(), web.objects()]).toEqual([[], ['disk0', 'disk1']]);
});

it('empties the layer in a revert that keeps nothing in the recycle bin', async () => {
  const web = await webWithSnapshots(true);
  await web.create('a');
  await web.writes();
  await web.revert('a', true);
  await web.writes();
  web.cluster.assertSafe();
});

it('clears an interrupted snapshot of a VM that HA has given up', async () => {
  const web = await webWithSnapshots(true, { maxRestarts: 0 });
  const interrupt = interrupter(web, 'crash');
  await interrupt('snapshot.switched', () => web.snapshots().create('web', { name: 'a' }, null));
  expect(web.listed()).toEqual(['a creating']);
  await web.cluster.until(() => web.listed().length === 0, 45_000, 500);
  await web.cluster.run(2000);
  expect(web.cluster.running('web')).toEqual([]);
  await web.start();
});

it('reverts the firmware and the TPM of a VM that is off, and a start interrupts a merge', async () => {
  const web = await webWithSnapshots(true, { firmware: 'uefi' }, (cluster) => {
    for (const { name } of cluster.machines)
      offer(cluster, name, { firmwares: uefiBuilds, hasTpm: true });
  });
  const { cluster, owner } = web;
  await web.stop();
  await web.create('a');
  await cluster.wait(owner.manager.changeVm('web', { tpm: true }));
  await web.start();
  await web.create('b');
  await web.stop();
  expect(web.objects().slice(6)).toEqual(['efivars', 'efivars+', 'efivars+', 'tpm', 'tpm+']);
  await web.revert('a');
  await cluster.until(() => web.listed().join() === 'a ready', 10_000);
  expect(owner.manager.vm('web').spec.tpm).toBeUndefined();
  expect(web.objects().slice(4)).toEqual(['efivars', 'efivars+']);

  await cluster.run(1000); // until no other host's sweep tries for the lock
  const removal = web.snapshots().remove('web', 'a', null, true);
  await cluster.until(() => cluster.points.some(({ at }) => at === 'snapshot.merging'), 5000, 1);
  await cluster.wait(web.other().startVm('web', { on: cluster.machine('host-2').name }));
  expect(web.listed()).toEqual(['a removing']);
  expect(await web.outcome(removal)).toBeNull();
  await web.writes();
  expect(web.objects()).toEqual(['disk0', 'disk1', 'efivars']);
});

it('refuses a 33rd snapshot, and the move of a chain', async () => {
  const web = await webWithSnapshots(true, { disks: [{ sizeBytes: MiB }] });
  const { cluster, owner, outcome } = web;
  const { manager } = owner;
  for (let count = 0; count < 32; count += 1)
    await outcome(web.snapshots().create('web', {}, null));
  expect(web.listed().at(-1)).toBe('snap32 ready');
  const create = (name: string) => cluster.wait(web.snapshots().create('web', { name }, null));
  await expect(create('snap1')).rejects.toThrow('has a snapshot snap1 already');
  await expect(create('more')).rejects.toThrow('the most that a VM can have');
  await expect(
    cluster.wait(manager.moveDisk('web', 'disk0', { to: '/shared/a.raw' }, null)),
  ).rejects.toThrow('has snapshots');
  await web.stop();
  await cluster.wait(manager.removeVm('web'));
  await cluster.until(() => web.components() === 0, 20_000);
});

it('is no difference for `apply`, and passes a new policy on to its layers', async () => {
  const web = await webWithSnapshots(false);
  const { cluster, owner } = web;
  const { manager } = owner;
  await web.create('a');
  const { memoryBytes, cpus, boot, disks } = manager.vm('web').spec;
  const definition = { name: 'web', memoryBytes, cpus, boot };
  const plan = manager.planVms([
    { ...definition, disks: [{ sizeBytes: MiB }, { sizeBytes: MiB }] },
  ]);
  expect(await cluster.wait(plan)).toMatchObject([{ action: 'none' }]);

  const policy = { failuresToTolerate: 1, stripes: 2 };
  const layer = disks.find(({ name }) => name.startsWith('disk0-'))?.name ?? '';
  await expect(cluster.wait(manager.setDiskPolicy('web', layer, policy))).rejects.toThrow(
    'is a layer of disk0',
  );
  await cluster.wait(manager.setDiskPolicy('web', 'disk0', policy));
  await web.create('b');
  const striped = manager.vm('web').objects.filter((it) => it.policy.stripes === 2);
  expect(striped.map(({ name }) => name.split('-')[0])).toEqual(['disk0', 'disk0', 'disk0']);
});

it('refuses a disk at a path', async () => {
  const web = await webWithSnapshots(false);
  const { cluster, owner } = web;
  const create = (vm: string) => web.snapshots().create(vm, {}, null);
  const { memoryBytes, cpus, boot } = owner.manager.vm('web').spec;
  const disks = [{ sizeBytes: MiB }, { path: '/shared/a.raw' }];
  await cluster.wait(owner.manager.createVm({ name: 'shared', memoryBytes, cpus, boot, disks }));
  await expect(cluster.wait(create('shared'))).rejects.toThrow('disk1 is at a path');
});

it.each([true, false])('lets a snapshot wait for a revert (running: %s)', async (isRunning) => {
  const web = await webWithSnapshots(isRunning);
  const { cluster } = web;
  await web.create('a');
  const reverted = web.snapshots().revert('web', 'a', false, null);
  const isReverting = () => web.owner.manager.vm('web').spec.snapshots[0].state === 'reverting';
  await cluster.until(isReverting, 5000, 0.1);
  await web.create('b');
  await web.done(reverted);
  await cluster.run(1000);
  expect(web.listed()).toEqual(['a ready', 'b ready']);
});
