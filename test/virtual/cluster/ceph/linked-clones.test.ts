// Linked clones of VMs on Ceph, and `disk flatten`. The oracle of the source judges whether a clone is of one instant.

import { expect, it } from 'vitest';
import { maxLinkDepth, maxParentSnapshots } from '../../../../src/model/storage/links.ts';
import type { CloneRequestBody } from '../../../../src/schema/vm/clone.ts';
import { Pages } from '../../../../src/simulator/world/disk/pages.ts';
import { linksOf } from './links.ts';
import { MiB, onCeph, storage, WebOnCeph } from './web-on-ceph.ts';

/** The checkers let only the clones of a `new` VM run: they know no guest that finds another's writes. */
async function withWeb(disks = [onCeph], state: 'running' | 'off' | 'new' = 'running') {
  const web = await (state === 'new' ? WebOnCeph.empty() : WebOnCeph.running(disks));
  const { cluster, manager } = web;
  if (state === 'off') await cluster.wait(manager.stopVm('web', { force: false }));
  if (state === 'new')
    await cluster.wait(manager.createVm({ name: 'web', memoryBytes: 96 * MiB, disks }));
  await cluster.run(500);
  const links = linksOf(web);
  const begin = (name: string, more: Partial<CloneRequestBody> = {}, source = 'web') =>
    manager.cloneVm(source, { name, ...more }, null);
  return {
    ...links,
    web,
    begin,
    clone: (...job: Parameters<typeof begin>) => links.done(begin(...job)),
    mark: (value: number) => links.imageOf('web').data.write(15 * MiB, Uint8Array.of(value)),
    marked: (vm: string) => links.imageOf(vm).data.bytesAt(15 * MiB, 1)[0],
    /** Those of the VM, and those in Ceph. */
    snapshots: () => [
      manager.vm('web').spec.snapshots?.length ?? 0,
      links.imageOf('web').snapshots.size,
    ],
  };
}

it('links the Ceph disk of a running VM, and copies its other disk from the same instant', async () => {
  const it = await withWeb([onCeph, { sizeBytes: 2 * MiB }]);
  const { web, cluster, manager, ceph } = it;
  cluster.workload.intervalMs = 20;
  ceph.delaysMs.set('clone', 1000);
  cluster.world.copies.expectClone(
    'a',
    cluster.world.vm({ vm: manager.vm('web').id, name: 'web', disks: [] }).truth,
  );
  expect(await it.clone('a')).toMatchObject({ linked: ['disk0'] });
  expect(manager.vm('a').spec.disks).toMatchObject([{ linkDepth: 1 }, { name: 'disk1' }]);
  expect(it.imageOf('a').parent).toBe(it.imageOf('web'));
  expect([it.snapshots(), it.callsOf('write'), web.events('snapshot.removed')]).toEqual([
    [0, 0],
    0,
    [],
  ]);
  await cluster.until(() => cluster.world.copies.unread.size === 0, 20_000);
  await web.writes();
});

it('links to a snapshot, and the clone outlives the snapshot and its VM', async () => {
  const it = await withWeb([onCeph], 'new');
  const { web, cluster, manager } = it;
  it.mark(1);
  await it.done(manager.snapshots.create('web', { name: 's' }, null));
  it.mark(2);
  await it.clone('then', { snapshot: 's' });
  await it.clone('now');
  expect([it.marked('then'), it.marked('now'), it.snapshots()]).toEqual([1, 2, [1, 1]]);
  expect([it.depthOf('then'), it.depthOf('now')]).toEqual([1, 1]);
  await cluster.wait(manager.removeVm('web'));
  await cluster.wait(manager.startVm('then', {}));
  expect([it.marked('then'), web.ceph.images.size]).toEqual([1, 2]);
});

it('links several clones at once into a project, each with its own size, up to the quota', async () => {
  const it = await withWeb([onCeph], 'new');
  const { cluster, manager } = it;
  it.mark(1);
  const limits = { storages: ['*'], quota: { cpus: 5 } };
  await cluster.wait(manager.projects.create('shop', limits));
  await cluster.run(1000);
  const begun = [2, 3].map((cpus) => it.begin(`c${cpus}`, { project: 'shop', cpus }));
  for (const task of begun) expect(await it.done(task)).toMatchObject({ linked: ['disk0'] });
  expect(manager.vm('c3').spec).toMatchObject({ project: 'shop', cpus: 3 });
  await expect(it.clone('more', { project: 'shop' })).rejects.toThrow(/quota/);
  expect([it.marked('c2'), it.snapshots(), it.web.ceph.images.size]).toEqual([1, [0, 0], 3]);
});

it('measures a snapshot on Ceph, and keeps the data of its linked clone when it expires', async () => {
  const it = await withWeb([onCeph], 'new');
  const { cluster, manager } = it;
  it.mark(1);
  await it.done(manager.snapshots.create('web', { name: 's', expiresInMs: 40_000 }, null));
  it.mark(2);
  await it.clone('then', { snapshot: 's' });
  await cluster.run(21_000);
  expect(await cluster.wait(manager.snapshots.list('web'))).toMatchObject([{ usedBytes: 2 ** 19 }]);
  await cluster.until(() => it.snapshots().every((count) => count === 0), 60_000);
  expect([it.marked('then'), it.marked('web'), it.depthOf('then')]).toEqual([1, 2, 1]);
});

it('copies on request, to another storage, and from an adopted image', async () => {
  const it = await withWeb([onCeph], 'new');
  it.mark(3);
  expect(await it.clone('full', { full: true })).not.toHaveProperty('linked');
  expect([it.marked('full'), it.imageOf('full').parent]).toEqual([3, null]);
  await it.clone('stored', { storage: 'builtin' });
  expect(it.manager.vm('stored').spec.disks[0]).toHaveProperty('policy');

  it.ceph.addImage('theirs', 16 * MiB);
  const disks = [{ storage, image: 'theirs' }, onCeph];
  await it.cluster.wait(it.manager.createVm({ name: 'guest', memoryBytes: 96 * MiB, disks }));
  const snapshotsBefore = it.callsOf('createSnapshot');
  expect(await it.clone('copy', {}, 'guest')).toMatchObject({
    linked: ['disk1'],
    notes: ['Its disk0 is a full copy: its source is an adopted image'],
  });
  expect(it.callsOf('createSnapshot') - snapshotsBefore).toBe(1);
});

it('ends a chain of clones with a full copy', async () => {
  const it = await withWeb([onCeph], 'new');
  const depths = [];
  for (let index = 1; index <= maxLinkDepth + 2; index++) {
    await it.clone(`c${index}`, {}, index === 1 ? 'web' : `c${index - 1}`);
    depths.push(it.depthOf(`c${index}`));
  }
  expect(depths).toEqual([1, 2, 3, 4, 5, 6, 7, 8, undefined, 1]);
});

it('copies a template that keeps too many snapshots for its clones, and links to its snapshot', async () => {
  const it = await withWeb([onCeph], 'new');
  const { cluster, manager, ceph } = it;
  it.mark(4);
  await cluster.wait(manager.changeVm('web', { template: true }));
  await cluster.run(500);
  for (let index = 1; index < maxParentSnapshots; index++) {
    const child = ceph.addImage(`child-${index}`, MiB);
    [child.parent, child.parentSnapshot] = [it.imageOf('web'), new Pages()];
  }
  expect(await it.clone('last')).toMatchObject({ linked: ['disk0'] });
  expect(await it.clone('copy')).toMatchObject({
    notes: [expect.stringContaining('Take a snapshot of it, and clone that')],
  });
  expect([it.marked('copy'), it.imageOf('copy').parent]).toEqual([4, null]);
  await it.done(manager.snapshots.create('web', { name: 's' }, null));
  expect(await it.clone('more', { snapshot: 's' })).toMatchObject({ linked: ['disk0'] });
  expect(manager.vm('more').spec.template).toBeUndefined();
});

it('links the clones of a template that all hosts are asked for at once', async () => {
  const it = await withWeb([onCeph], 'new');
  await it.cluster.wait(it.manager.changeVm('web', { template: true }));
  await it.cluster.run(500);
  const tasks = it.cluster.machines.map(({ manager, name }) =>
    manager.cloneVm('web', { name }, null),
  );
  for (const task of tasks) expect(await it.done(task)).toMatchObject({ linked: ['disk0'] });
  expect(it.snapshots()).toEqual([0, 0]);
});

it('needs room in the quota for the whole clone, and none for its snapshot', async () => {
  const it = await withWeb([onCeph], 'new');
  const { cluster, manager } = it;
  const quota = { diskBytes: 32 * MiB };
  await cluster.wait(manager.projects.create('shop', { storages: ['*'], quota }));
  await cluster.wait(manager.changeVm('web', { project: 'shop' }));
  await cluster.run(500);
  expect(await it.clone('a')).toMatchObject({ linked: ['disk0'] });
  expect((await it.ended(it.begin('b'))).error?.code).toBe('quota-exceeded');
  expect([it.snapshots(), it.ceph.images.size]).toEqual([[0, 0], 2]);
});

it('links a VM that is suspended', async () => {
  const it = await withWeb();
  await it.done(it.manager.suspendVm('web', null));
  expect(await it.clone('a')).toMatchObject({ linked: ['disk0'] });
  await it.cluster.wait(it.manager.startVm('web', {}));
  await it.web.writes();
});

const steps = ['createSnapshot', 'clone', 'removeSnapshot'];

it.each(
  steps.flatMap((call) => (['running', 'off'] as const).map((state) => [call, state] as const)),
)('leaves no snapshot and no image when the host dies at %s (%s)', async (call, state) => {
  const it = await withWeb([onCeph], state);
  const { cluster, ceph, manager } = it;
  ceph.delaysMs.set(call, 300);
  await cluster.wait(cluster.machine('host-1').manager.cloneVm('web', { name: 'a' }, null));
  await cluster.until(() => it.callsOf(call) > 0, 5000, 1);
  cluster.machine('host-1').crash();
  const kept = call === 'removeSnapshot' ? 2 : 1;
  await cluster.run(1000);
  await cluster.until(() => manager.vms().length === kept && it.snapshots()[0] === 0, 90_000);
  expect([it.snapshots(), ceph.images.size]).toEqual([[0, 0], kept]);
  if (state === 'running') await it.web.restarted(30_000);
});

it.each(['createSnapshot', 'clone'])(
  'lets the guest go on, and leaves nothing, when %s arrives after its timeout',
  async (call) => {
    const it = await withWeb();
    it.ceph.delaysMs.set(call, 8000);
    expect((await it.ended(it.begin('a'))).error?.code).toBe('storage-unavailable');
    await it.web.writes();
    await it.cluster.run(45_000);
    expect([it.snapshots()[0], it.ceph.images.size, it.manager.vms().length]).toEqual([0, 1, 1]);
    expect(it.web.events('vm.started')).toHaveLength(1);
  },
);

it('leaves nothing of a clone that is cancelled', async () => {
  const it = await withWeb();
  it.ceph.delaysMs.set('clone', 2000);
  const task = await it.cluster.wait(it.begin('a'));
  await it.cluster.until(() => it.callsOf('clone') > 0, 5000, 1);
  await it.cluster.wait(it.manager.tasks.cancel(task.id));
  expect((await it.ended(Promise.resolve(task))).state).toBe('cancelled');
  await it.cluster.until(() => it.snapshots()[0] === 0, 10_000);
  expect([it.snapshots(), it.ceph.images.size]).toEqual([[0, 0], 1]);
});

it('flattens a disk, stopped or running, and refuses one that is not on Ceph', async () => {
  const it = await withWeb([onCeph, { sizeBytes: 2 * MiB }], 'new');
  const { cluster, manager } = it;
  const flatten = (vm: string, disk = 'disk0') => manager.flattenDisk(vm, disk, null);
  for (const [name, start] of [['off', false] as const, ['on', true] as const]) {
    await it.clone(name, { start });
    expect(await it.done(flatten(name))).toEqual({ disk: 'disk0', wasLinked: true });
    expect([it.depthOf(name), it.imageOf(name).parent]).toEqual([undefined, null]);
    expect(await it.done(flatten(name))).toMatchObject({ wasLinked: false });
  }
  expect([cluster.running('on').length, manager.vm('on').pending]).toEqual([1, []]);
  await expect(cluster.wait(flatten('on', 'disk1'))).rejects.toThrow('on Ceph can be linked');
});

it('cancels a flatten, and continues another after the start that has ended it', async () => {
  const it = await withWeb([onCeph], 'new');
  const { cluster, manager, ceph } = it;
  await it.clone('a');
  ceph.delaysMs.set('flatten', 3000);
  async function underWay() {
    const before = it.callsOf('flatten');
    const task = await cluster.wait(manager.flattenDisk('a', 'disk0', null));
    await cluster.until(() => it.callsOf('flatten') > before, 5000, 1);
    return task;
  }
  const cancelled = await underWay();
  await cluster.wait(manager.tasks.cancel(cancelled.id));
  expect((await it.ended(Promise.resolve(cancelled))).state).toBe('cancelled');
  expect(it.depthOf('a')).toBe(1);

  const displaced = await underWay();
  await cluster.wait(manager.startVm('a', { on: cluster.machine('host-3').name }));
  await it.done(Promise.resolve(displaced));
  expect([it.depthOf('a'), cluster.running('a')]).toEqual([undefined, ['host-3']]);
});

it('keeps the link of a disk that grows, and ends it when the disk moves', async () => {
  const it = await withWeb([onCeph], 'new');
  await it.clone('a');
  await it.done(it.manager.resizeDisk('a', 'disk0', { addBytes: MiB }, null));
  expect(it.depthOf('a')).toBe(1);
  for (const to of ['builtin', storage])
    await it.done(it.manager.moveDisk('a', 'disk0', { to }, null));
  expect([it.depthOf('a'), it.imageOf('a').parent]).toEqual([undefined, null]);
});

it("does not break the lock of a parent's guest that has lost its watch", async () => {
  const it = await withWeb();
  const { web, cluster, manager, ceph } = it;
  for (const name of ['flat', 'removed', 'last']) await it.clone(name);
  const parent = it.imageOf('web');
  const owner = parent.lockOwner!;
  const watch = parent.watches.get(owner)!;
  parent.watches.delete(owner);
  const refusal = 'has not yet reconnected';
  const flattened = await it.ended(manager.flattenDisk('flat', 'disk0', null));
  expect(flattened.error?.message).toContain(refusal);
  await expect(cluster.wait(manager.removeVm('removed'))).rejects.toThrow(refusal);
  await cluster.run(20_000);
  expect([ceph.images.size, it.imageOf('flat').parent]).toEqual([4, parent]);

  parent.watches.set(owner, watch);
  await cluster.until(() => ceph.images.size === 3, 300_000, 1000);
  await it.done(manager.flattenDisk('flat', 'disk0', null));
  await web.writes();

  await cluster.wait(manager.stopVm('web', { force: true }));
  await cluster.run(40_000);
  expect([parent.lockOwner, ceph.watchers(parent)]).toEqual([owner, []]);
  await cluster.wait(manager.removeVm('last'));
});
