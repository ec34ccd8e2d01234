// What was true when an operation was requested may no longer be when it acts.

import { expect, it } from 'vitest';
import type { DiskRequest } from '../../../../src/manager/api.ts';
import type { Task } from '../../../../src/schema/tasks.ts';
import { Cluster } from '../../../support/cluster.ts';
import { WebOnCeph } from '../ceph/web-on-ceph.ts';
import { ended, MiB } from '../tasks/support.ts';
import { busyWeb } from './busy-web.ts';

async function queueing() {
  const { cluster, begin } = await busyWeb();
  const manager = cluster.at(1);
  /** Has the requests wait for a backup. Resolves with the error of each, or null. */
  async function queued(...requests: (() => Promise<Task>)[]) {
    const backup = begin('backup');
    const tasks: Task[] = [];
    for (const request of requests) tasks.push(await cluster.wait(request()));
    backup.end();
    const errors: (string | null)[] = [];
    for (const task of tasks)
      errors.push((await ended(cluster, manager, task)).error?.message ?? null);
    return errors;
  }
  const add = (disk: DiskRequest) => () => manager.addDisk('web', disk, null);
  return { cluster, manager, queued, add };
}

it('leaves a disk in its snapshots if it was removed during the wait', async () => {
  const { cluster, manager, queued, add } = await queueing();
  await queued(add({ sizeBytes: MiB }), () => manager.snapshots.create('web', {}, null));
  cluster.world.notify('stepApplied', { kind: 'removeDisk', vm: 'web', disk: 'disk1', via: null });
  const remove = () => manager.removeDisk('web', 'disk1', null);
  const resize = () => manager.resizeDisk('web', 'disk1', { addBytes: MiB }, null);
  const kept = () => manager.vm('web').spec.snapshots?.[0]?.disks?.['disk1'];
  const refusal: unknown = expect.stringContaining('it was removed meanwhile');
  expect(await queued(remove, remove, resize)).toEqual([null, refusal, refusal]);
  expect(kept()).toBe(MiB);
  expect(await queued(() => manager.removeDisk('web', 'disk1', null, true))).toEqual([null]);
  expect(kept()).toBeUndefined();
});

it('removes no disk that has got the name during the wait', async () => {
  const { cluster, manager, queued, add } = await queueing();
  await queued(add({ sizeBytes: MiB }));
  cluster.world.notify('stepApplied', { kind: 'removeDisk', vm: 'web', disk: 'disk1', via: null });
  const remove = () => manager.removeDisk('web', 'disk1', null);
  const errors = await queued(remove, add({ sizeBytes: 2 * MiB }), remove);
  expect(errors).toEqual([null, null, expect.stringContaining('replaced or moved meanwhile')]);
  expect(manager.vm('web').spec.disks[1]).toMatchObject({ name: 'disk1', sizeBytes: 2 * MiB });
});

it.each(['host-1', 'host-2'])(
  'gives a file to only one VM if host-1 and %s ask at once',
  async (other) => {
    const cluster = await Cluster.started({ hosts: 3 });
    const vms = Object.entries({ web: cluster.machine('host-1'), db: cluster.machine(other) });
    for (const [name] of vms) await cluster.makeWeb({ name, disks: [{ sizeBytes: MiB }] });
    const oneRefusal: unknown[] = [expect.stringContaining('.img is already used by VM')];

    const adding = vms.map(([name, { manager }]) =>
      manager.addDisk(name, { path: '/mnt/a.img' }, null),
    );
    const errors: (string | undefined)[] = [];
    for (const task of await cluster.wait(Promise.all(adding)))
      errors.push((await ended(cluster, cluster.machine(other).manager, task)).error?.message);
    expect.soft(errors.filter(Boolean)).toEqual(oneRefusal);

    const request = { memoryBytes: 96 * MiB, disks: [{ path: '/mnt/b.img' }] };
    const creating = vms.map(([name, { manager }]) =>
      manager.createVm({ ...request, name: `new-${name}` }).then(() => null, String),
    );
    expect((await cluster.wait(Promise.all(creating))).filter(Boolean)).toEqual(oneRefusal);
  },
);

it('adds no file that has come into use during the wait', async () => {
  const { cluster, manager, queued, add } = await queueing();
  await cluster.wait(manager.stopVm('web', { force: true }));
  await cluster.run(1000);
  const file = add({ path: '/mnt/nfs/data.img' });
  expect(await queued(file, file)).toEqual([null, expect.stringContaining('already used by')]);
});

it('publishes no backup of a stopped VM whose lease has lapsed during the copy', async () => {
  const web = await WebOnCeph.running();
  const { cluster, ceph } = web;
  const { world } = cluster;
  const { manager, name } = cluster.machine('host-1');
  const { truth } = world.vm({ vm: manager.vm('web').id, name: 'web', disks: [] });
  await cluster.wait(manager.stopVm('web', { force: false }));
  await cluster.run(500);
  ceph.delaysMs.set('read', 4800);
  const repository = world.copies.expectBackup(truth);
  const task = await cluster.wait(manager.createBackup('web', { repository }, null));
  await cluster.run(500);
  ceph.delaysMs.clear();
  world.partition('storage', [[name]]);
  expect((await ended(cluster, manager, task)).error?.message).toContain('lost its lock');
});

it('lets a start wait for an operation that is still taking the lock', async () => {
  const { cluster, begin } = await busyWeb();
  await cluster.wait(cluster.at(1).stopVm('web', { force: true }));
  await cluster.run(2000);
  const resize = begin('diskResize');
  const started = cluster
    .at(1)
    .startVm('web', { on: cluster.machine('host-1').name })
    .catch(String);
  await cluster.run(500);
  resize.end();
  expect(await cluster.wait(started)).toMatchObject({ host: 'host-1' });
  expect(resize.state).toBe('done');
});
