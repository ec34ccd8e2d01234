// A checkpoint is resumed at most once, and only on the disks that its guest has left.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { hasTaskEnded } from '../../../../src/model/operations/task.ts';
import type { Task } from '../../../../src/schema/tasks.ts';
import { onCeph, WebOnCeph } from '../ceph/web-on-ceph.ts';
import { MiB } from '../snapshots/web-with-snapshots.ts';
import { suspendableWeb } from './suspendable-web.ts';

it('stays suspended when its host dies, and continues on another with the hardware that it had', async () => {
  const web = await suspendableWeb();
  const { cluster, owner, other } = web;
  await cluster.wait(other().changeVm('web', { memoryBytes: 128 * MiB }));
  await web.suspend();
  expect(other().vm('web')).toMatchObject({
    power: 'off',
    protection: { status: 'unprotected' },
    suspended: { snapshot: null },
    pending: [{ field: 'memoryBytes' }],
  });
  owner.crash();
  await cluster.run(15_000);
  expect([cluster.running('web'), web.isSuspended()]).toEqual([[], true]);

  await web.resume('host-2');
  expect(cluster.machine('host-2').guest('web').memoryBytes).toBe(96 * MiB);
  expect([cluster.boots('web'), web.isSuspended(), web.objects()]).toEqual([1, false, ['disk0']]);
  await owner.boot();
  await cluster.until(() => web.components() === 2, 20_000, 200);

  // It is protected again, and the restart is a boot.
  cluster.machine('host-2').guest('web').exit(false, 'it crashed');
  await web.writes();
  expect([cluster.boots('web'), web.resumes()]).toEqual([2, 1]);
});

it('refuses whatever would change its disks, until its memory is discarded', async () => {
  const web = await suspendableWeb({ disks: [{ sizeBytes: MiB }, { sizeBytes: MiB }] });
  const { cluster, owner, outcome } = web;
  const { manager } = owner;
  await web.suspend();
  const serve = (readOnly: boolean) =>
    cluster.wait(
      manager.serveDisk('web', { disk: 'disk0', socket: '/s/web.sock', readOnly, onEnded() {} }),
    );
  const refusal = (work: Promise<string | null>) => work.catch(({ message }: Error) => message);
  await expect(serve(false)).rejects.toThrow('VM web is suspended');
  for (const change of [
    () => manager.addDisk('web', { sizeBytes: MiB }, null),
    () => manager.removeDisk('web', 'disk1', null),
    () => manager.resizeDisk('web', 'disk0', { addBytes: MiB }, null),
    () => manager.snapshots.create('web', {}, null),
  ]) {
    expect(await refusal(outcome(change()))).toContain('is suspended');
  }
  await expect(cluster.wait(manager.stopVm('web', { force: false }))).rejects.toThrow('suspended');
  await cluster.wait((await serve(true)).close());
  await web.resume('host-2');
  expect(cluster.boots('web')).toBe(1);

  await web.suspend();
  await web.stop();
  await cluster.wait((await serve(false)).close());
  await expect(web.resume('host-1')).rejects.toThrow('is not suspended');
  await web.start();
  expect([cluster.boots('web'), web.components()]).toEqual([2, 4]);
});

it('resumes on merged layers, boots after a revert, and leaves nothing when it is removed', async () => {
  const web = await suspendableWeb();
  const { cluster, owner } = web;
  for (const name of ['a', 'b']) {
    await web.create(name);
    await web.writes();
  }
  await web.suspend();
  await web.remove('b');
  await web.resume('host-2');
  await web.suspend();
  await web.revert('a');
  await web.start();
  expect([cluster.boots('web'), web.resumes(), web.objects()]).toEqual([2, 1, ['disk0', 'disk0+']]);
  await web.suspend();
  await cluster.wait(owner.manager.removeVm('web'));
  await cluster.until(() => web.components() === 0, 20_000, 200);
});

it('is recovered without its memory', async () => {
  const web = await suspendableWeb();
  const { cluster, owner } = web;
  await web.suspend();
  for (const name of ['host-2', 'host-3']) cluster.machine(name).crash();
  await cluster.run(8000);
  const policy = { failuresToTolerate: 0, stripes: 1 };
  const request = { name: 'copy', policy, acceptDataLoss: true };
  const { vm } = await cluster.wait(owner.manager.recoverVm('web', request));
  expect([vm.suspended, vm.spec.disks.map(({ name }) => name)]).toEqual([undefined, ['disk0']]);
});

it('continues from a snapshot with memory at each revert, and boots after a failover', async () => {
  const web = await suspendableWeb();
  const { cluster, other } = web;
  await web.createWithMemory('a');
  await web.writes();
  await web.revert('a');
  await web.writes();
  const [migration] = await cluster.wait(other().migrations.start('web', { to: hostId('host-2') }));
  await cluster.wait(other().migrations.wait(migration!.id));

  await web.suspend();
  await web.revert('a');
  await cluster.run(600);
  expect(other().vm('web')).toMatchObject({ power: 'off', suspended: { snapshot: 'a' } });
  await web.resume('host-2');
  expect([cluster.boots('web'), web.resumes()]).toEqual([1, 2]);
  expect(web.objects()).toEqual(['disk0', 'disk0+', 'memory+']);

  cluster.machine('host-2').crash();
  await web.writes();
  expect([cluster.boots('web'), web.resumes()]).toEqual([2, 2]);
  await cluster.machine('host-2').boot();
  await web.remove('a', true);
  await cluster.until(() => web.components() === 2, 20_000, 200);
});

it('resumes with a disk on Ceph, after a suspend and after a revert', async () => {
  const web = await WebOnCeph.running([onCeph, { sizeBytes: MiB }]);
  const { cluster, manager } = web;
  const done = async (begun: Promise<Task>) => {
    const { id } = await cluster.wait(begun);
    let task = await cluster.wait(manager.tasks.get(id));
    for (; !hasTaskEnded(task); await cluster.run(100))
      task = await cluster.wait(manager.tasks.get(id));
    expect(task.error).toBeNull();
  };
  await done(manager.snapshots.create('web', { name: 'a', memory: true }, null));
  await web.writes();
  await done(manager.suspendVm('web', null));
  await cluster.wait(manager.startVm('web', { on: hostId('host-3') }));
  await web.writes();
  await done(manager.snapshots.revert('web', 'a', false, null));
  await web.writes();
  expect([cluster.running('web'), cluster.boots('web')]).toEqual([['host-3'], 1]);
});
