// Tasks find their VM, wait for it and follow it, whichever host is asked.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import type { Task } from '../../../../src/schema/tasks.ts';
import { busyWeb } from '../operations/busy-web.ts';
import { clusterWithRepository, ended, MiB, repository } from './support.ts';

it('shows what a task waits for, and cancels it from another host', async () => {
  const { cluster, begin } = await busyWeb();
  begin('backup');
  const manager = cluster.at(2);
  const requests = [
    () => manager.snapshots.create('web', {}, null),
    () => manager.addDisk('web', { sizeBytes: MiB }, null),
    () => manager.resizeDisk('web', 'disk0', { addBytes: MiB }, null),
    () => manager.cloneVm('web', { name: 'copy' }, null),
    () => manager.suspendVm('web', null),
  ];
  const before = manager.vm('web').spec;
  for (const request of requests) {
    const task = await cluster.wait<Task>(request());
    expect(await cluster.wait(manager.tasks.get(task.id))).toMatchObject({
      state: 'queued',
      progress: { text: 'Waiting: it is being backed up (task backup)' },
    });
    await cluster.wait(cluster.at(3).tasks.cancel(task.id));
    expect(await ended(cluster, manager, task)).toMatchObject({ state: 'cancelled' });
  }
  expect(manager.vms().map(({ spec }) => spec)).toEqual([before]);
});

it('names the step from which a task cannot be cancelled', async () => {
  const { cluster } = await busyWeb();
  const { id } = cluster
    .at(1)
    .tasks.start({ kind: 'disk.resize', title: 'Resize' }, ({ control }) => {
      control.commit('the disk has begun to grow');
      return new Promise(() => {});
    });
  const { tasks } = cluster.at(2);
  expect(await cluster.wait(tasks.get(id))).toMatchObject({ cancelRole: null });
  await expect(cluster.wait(tasks.cancel(id))).rejects.toThrow(
    'can no longer be cancelled: the disk has begun to grow',
  );
});

it('follows a VM that is evacuated under the same id, and outlives the former host', async () => {
  const { cluster, begin } = await busyWeb();
  const backup = begin('backup');
  const manager = cluster.at(3);
  const task = await cluster.wait(manager.resizeDisk('web', 'disk0', { addBytes: MiB }, 'ann'));
  const down = cluster.at(1).shutdown.host({ timeoutMs: 60_000 });
  await cluster.run(3000);
  backup.end();
  await cluster.wait(down);
  const { tasks } = await cluster.wait(manager.tasks.list());
  expect(tasks.filter(({ kind }) => kind === 'disk.resize')).toHaveLength(1);
  cluster.machine('host-1').crash();
  const [host] = cluster.running('web');
  expect(await ended(cluster, manager, task)).toMatchObject({
    id: task.id,
    host,
    user: 'ann',
    error: null,
  });
});

it('goes on with a VM that is stopped while the task waits', async () => {
  const { cluster, begin } = await busyWeb();
  begin('backup');
  const manager = cluster.at(2);
  const task = await cluster.wait(manager.snapshots.create('web', {}, null));
  await cluster.wait(manager.stopVm('web', { force: true }));
  expect((await ended(cluster, manager, task)).error).toBeNull();
  expect(manager.vm('web').spec.snapshots).toMatchObject([{ guest: 'off' }]);
});

it('takes turns on a stopped VM when all hosts are asked at once', async () => {
  const { cluster } = await busyWeb();
  await cluster.wait(cluster.at(1).stopVm('web', { force: true }));
  await cluster.run(1000);
  const tasks = [1, 2, 3].map((at) => cluster.at(at).addDisk('web', { sizeBytes: MiB }, null));
  for (const task of tasks) expect((await ended(cluster, cluster.at(1), task)).error).toBeNull();
  expect(cluster.at(1).vm('web').spec.disks).toHaveLength(4);
});

it('forwards every operation across a split storage network', async () => {
  const cluster = await clusterWithRepository(4);
  cluster.world.isolate('storage', 'host-4');
  await cluster.run(4000);
  await cluster.makeWeb({ disks: [{ sizeBytes: MiB }] });
  const { manager } = cluster.machine('host-4');
  expect(manager.vms()).toEqual([]);
  const done = async (task: Promise<Task>) =>
    expect((await ended(cluster, manager, task)).error).toBeNull();
  await done(manager.addDisk('web', { sizeBytes: MiB }, null));
  await done(manager.resizeDisk('web', 'disk1', { addBytes: MiB }, null));
  cluster.world.notify('stepApplied', { kind: 'removeDisk', vm: 'web', disk: 'disk1', via: null });
  await done(manager.removeDisk('web', 'disk1', null));
  await done(manager.cloneVm('web', { name: 'clone' }, null));
  await done(manager.createBackup('web', { repository }, null));
  await done(
    manager.restores.asNewVm(
      'last',
      { repository, name: 'restored' },
      { vmProblem: () => null, isSchedule: () => true },
      null,
    ),
  );
  await done(manager.snapshots.create('web', { name: 'a' }, null));
  expect(await cluster.wait(manager.snapshots.list('web'))).toMatchObject([{ name: 'a' }]);
  await done(manager.snapshots.revert('web', 'a', false, null));
  await done(manager.snapshots.remove('web', 'a', null, true));
  await cluster.wait(manager.startVm('web', { on: hostId('host-2') }));
  await cluster.run(1000);
  const move = cluster.wait(manager.moveDisk('web', 'disk0', { to: 'builtin' }, null));
  await expect(move).rejects.toThrow(/^Forwarded to host-1: .*already/);
  const [migration] = await cluster.wait(manager.migrations.start('web', {}));
  await done(manager.tasks.get(migration?.id ?? ''));
  await done(manager.suspendVm('web', null));
});
