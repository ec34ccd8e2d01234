// Snapshots of VMs on Ceph, whose requests may arrive long after they have timed out. The checkers report a rollback that
// reaches an image after a guest has begun to use it.

import { expect, it } from 'vitest';
import { parseCopy } from '../../../../src/manager/data/ceph/definition-copy.ts';
import { hasTaskEnded } from '../../../../src/model/operations/task.ts';
import { keysOf } from '../../../../src/model/storage/image-metadata.ts';
import type { Task } from '../../../../src/schema/tasks.ts';
import { MiB, onCeph, storage, WebOnCeph } from './web-on-ceph.ts';

function helpersOf(web: WebOnCeph) {
  const { cluster, ceph, manager } = web;
  async function ended(begun: Promise<Task>): Promise<Task> {
    for (let task = await cluster.wait(begun); ; await cluster.run(200)) {
      task = await cluster.wait(manager.tasks.get(task.id));
      if (hasTaskEnded(task)) return task;
    }
  }
  const image = () => ceph.image(`holdfast-${manager.vm('web').id}-disk0`);
  return {
    web,
    cluster,
    ceph,
    manager,
    ended,
    image,
    create: (name: string) => ended(manager.snapshots.create('web', { name }, null)),
    states: () => manager.vm('web').spec.snapshots?.map(({ state }) => state) ?? [],
    /** Where the guest does not write. */
    mark: (value: number) => image().data.write(15 * MiB, Uint8Array.of(value)),
    marked: () => image().data.bytesAt(15 * MiB, 1)[0],
  };
}

it('creates, reverts and removes snapshots of a VM with disks of both kinds', async () => {
  const it = helpersOf(await WebOnCeph.running([onCeph, { sizeBytes: 2 * MiB }]));
  const { web, manager, ended, image, create, states, mark, marked } = it;
  for (const value of [1, 2]) {
    mark(value);
    expect((await create(`s${value}`)).error).toBeNull();
    await web.writes();
  }
  expect([image().snapshots.size, web.ceph.watchers(image()).length]).toEqual([2, 1]);
  expect((await ended(manager.snapshots.revert('web', 's1', true, null))).error).toBeNull();
  expect(marked()).toBe(1);
  await web.writes();
  await web.cluster.until(() => states().length === 1, 10_000);
  expect((await ended(manager.snapshots.remove('web', 's1', null, true))).error).toBeNull();
  expect([states(), image().snapshots.size]).toEqual([[], 0]);
  await web.writes();
});

it('removes an RBD snapshot that the guest took after the record had given it up', async () => {
  const { web, manager, ended, image, create } = helpersOf(await WebOnCeph.running());
  const { id } = manager.vm('web');
  const takenLate = (name: string) => image().snapshots.set(name, image().data.copy());
  for (const name of ['a', 'b', 'c']) await create(name);
  const [first, second] = [...image().snapshots.keys()];
  await ended(manager.snapshots.remove('web', 'a', null));
  const others = ['by-hand', 'holdfast-other-s1', `holdfast-${id}-s99`];
  for (const name of [first!, ...others]) takenLate(name);
  await ended(manager.snapshots.remove('web', 'c', null));
  expect([...image().snapshots.keys()]).toEqual([second, ...others]);

  for (const name of others.slice(0, 2)) image().snapshots.delete(name);
  await web.cluster.wait(manager.stopVm('web', { force: true }));
  await web.cluster.wait(manager.removeVm('web'));
  expect(web.ceph.images.size).toBe(0);
});

it('does not break the lock of a guest that has lost its watch', async () => {
  const { web, manager, ended, image, create, states } = helpersOf(await WebOnCeph.running());
  await create('earlier');
  const owner = image().lockOwner!;
  const watch = image().watches.get(owner)!;
  image().watches.delete(owner);
  const refusal = expect.stringContaining('has not yet reconnected');
  expect((await create('later')).error?.message).toEqual(refusal);
  const resized = await ended(manager.resizeDisk('web', 'disk0', { addBytes: MiB }, null));
  expect(resized.error).not.toBeNull();
  expect([image().snapshots.size, image().sizeBytes]).toEqual([1, onCeph.sizeBytes]);

  image().watches.set(owner, watch);
  await web.cluster.until(() => states().length === 1, 60_000, 500);
  expect((await create('later')).error).toBeNull();
  await web.writes();
});

it('reverts images that were added, grown and removed, and deletes those that nothing has', async () => {
  const { web, ceph, manager, ended, image } = helpersOf(await WebOnCeph.running([onCeph, onCeph]));
  const done = async (task: Promise<Task>) => expect((await ended(task)).error).toBeNull();
  const { sizeBytes } = image();
  await done(manager.snapshots.create('web', { name: 'a' }, null));
  await done(manager.resizeDisk('web', 'disk0', { addBytes: MiB }, null));
  await done(manager.addDisk('web', onCeph, null));
  web.cluster.world.notify('stepApplied', {
    kind: 'removeDisk',
    vm: 'web',
    disk: 'disk1',
    via: null,
  });
  await done(manager.removeDisk('web', 'disk1', null));
  await done(manager.snapshots.create('web', { name: 'b' }, null));
  expect([...ceph.images.values()].map(({ snapshots }) => snapshots.size)).toEqual([2, 1, 1]);
  await done(manager.snapshots.revert('web', 'a', true, null, true));
  await web.writes();
  expect(manager.vm('web').spec.disks).toMatchObject([{ sizeBytes }, { name: 'disk1' }]);
  expect([image().sizeBytes, ceph.images.size]).toEqual([sizeBytes, 2]);
  await done(manager.removeDisk('web', 'disk1', null));
  await done(manager.snapshots.remove('web', 'a', null, true));
  expect(ceph.images.size).toBe(1);
});

it('lets the guest go on if Ceph is slow, and the late creation leaves no RBD snapshot', async () => {
  const { web, cluster, ceph, image, create, states } = helpersOf(await WebOnCeph.running());
  ceph.delaysMs.set('createSnapshot', 15_000);
  expect((await create('late')).error?.code).toBe('storage-unavailable');
  await web.writes();
  await cluster.until(() => states().length === 0, 8000);
  await cluster.run(12_000);
  expect([image().snapshots.size, web.events('vm.started').length]).toEqual([0, 1]);
});

it.each(['dies', 'times out'])(
  'completes a revert whose host %s, and no late rollback counts',
  async (fault) => {
    const { web, cluster, ceph, manager, create, states, mark, marked } = helpersOf(
      await WebOnCeph.running(),
    );
    mark(1);
    await create('before');
    mark(2);
    const delayMs = 25_000;
    ceph.delaysMs.set('rollBack', delayMs);
    await cluster.wait(manager.snapshots.revert('web', 'before', false, null));
    await cluster.until(() => ceph.calls.some(({ call }) => call === 'rollBack'), 5000, 1);
    const lateAtMs = cluster.now() + delayMs;
    ceph.delaysMs.clear();
    if (fault === 'dies') cluster.machine('host-1').crash();
    await cluster.until(() => cluster.running('web').length > 0, 20_000);
    expect([states(), marked()]).toEqual([['ready'], 1]);
    mark(3);
    await cluster.run(lateAtMs - cluster.now() + 1000);
    expect(marked()).toBe(3);
    await web.writes();
  },
);

it("removes a VM's own RBD snapshots with it, and no others", async () => {
  const web = await WebOnCeph.empty();
  const { cluster, ceph, manager, image, create } = helpersOf(web);
  const legacy = ceph.addImage('legacy', 8 * MiB);
  await cluster.makeWeb({ disks: [onCeph, { storage, image: 'legacy' }] });
  const own = image();
  for (const one of [own, legacy]) one.snapshots.set('theirs', one.data.copy());
  expect((await create('ours')).error).toBeNull();
  expect(legacy.snapshots.size).toBe(2);
  await expect(cluster.wait(manager.removeVm('web'))).rejects.toThrow('has snapshots');
  expect([...own.snapshots.keys()]).toEqual(['theirs']);
  own.snapshots.clear();
  await cluster.until(() => manager.vms().length === 0, 70_000);
  expect([[...ceph.images.keys()], [...legacy.snapshots.keys()]]).toEqual([['legacy'], ['theirs']]);
});

it("tells a recovery from the VM's images that a revert is in progress", async () => {
  const { cluster, ceph, manager, image, create } = helpersOf(await WebOnCeph.running());
  const states = () =>
    keysOf(Object.fromEntries(image().metadata), 'vm').flatMap(
      ({ key }) =>
        parseCopy(image().metadata.get(key) ?? '').spec.snapshots?.map(({ state }) => state) ?? [],
    );
  await create('before');
  expect(states()).toEqual([]);
  ceph.delaysMs.set('rollBack', 4000);
  await cluster.wait(manager.snapshots.revert('web', 'before', false, null));
  await cluster.until(() => states().includes('reverting'), 4000, 100);
  await cluster.until(() => states().length === 0, 20_000, 200);
});
