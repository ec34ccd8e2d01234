// Each way in which a VM grows meets its project's limits, and nothing that recovers or shrinks a VM does.

import { expect, it, onTestFinished, vi } from 'vitest';
import { Resizer } from '../../../../src/runner/disk-resize/resizer.ts';
import { scenarioCeph } from '../../../../src/scenario/cluster.ts';
import type { Task } from '../../../../src/schema/tasks.ts';
import { interrupter, MiB, webWithSnapshots } from '../snapshots/web-with-snapshots.ts';
import { SitePair } from '../standby/site-pair.ts';
import { clusterWithRepository, ended, repository } from '../tasks/support.ts';

const exceeded = expect.stringContaining('would exceed');
const nothing = { cpus: 0, memoryBytes: 0, diskBytes: 0 };

/** `web` has two disks of 1 MiB. */
async function webInShop(isRunning: boolean, request = {}) {
  const web = await webWithSnapshots(isRunning, request);
  const { cluster, other } = web;
  await cluster.wait(other().projects.create('shop', {}));
  await cluster.wait(other().changeVm('web', { project: 'shop' }));
  return {
    ...web,
    manager: web.owner.manager,
    limit: (quota: object) => cluster.wait(other().projects.change('shop', { quota })),
    usedMiB: () => other().projects.show('shop').used.diskBytes / MiB,
  };
}

it('counts a disk that moves from a path, and no other move', async () => {
  const disks = [{ sizeBytes: MiB }, { path: '/shared/a.raw' }];
  const { cluster, manager, outcome, limit, usedMiB } = await webInShop(true, { disks });
  const move = (disk: string, to: string) => outcome(manager.moveDisk('web', disk, { to }, null));
  await limit(nothing);
  expect(await move('disk1', 'builtin')).toEqual(exceeded);
  expect(usedMiB()).toBe(1);
  await limit({ diskBytes: null });
  expect(await move('disk1', 'builtin')).toBeNull();
  expect(usedMiB()).toBeGreaterThan(1);
  await cluster.addCeph();
  await cluster.wait(manager.projects.change('shop', { storages: ['*'], quota: nothing }));
  expect(await move('disk0', scenarioCeph.storage)).toBeNull();
});

it('counts what each of several queued operations adds when its turn has come', async () => {
  const { manager, outcome, limit, usedMiB } = await webInShop(true);
  await limit({ diskBytes: 8 * MiB });
  const resize = manager.resizeDisk('web', 'disk0', { addBytes: 3 * MiB }, null);
  const snapshot = resize.then(() => manager.snapshots.create('web', {}, null));
  expect([await outcome(resize), await outcome(snapshot)]).toEqual([null, exceeded]);
  const adds = [1, 2, 3].map(() => manager.addDisk('web', { sizeBytes: 2 * MiB }, null));
  const ends = [];
  for (const add of adds) ends.push(await outcome(add));
  expect(ends.filter((end) => end !== null)).toEqual([exceeded, exceeded]);
  expect(usedMiB()).toBe(7);
});

it('counts the guest of a VM that moves into a project', async () => {
  const { cluster, manager, limit, stop } = await webInShop(true, { cpus: 2 });
  await cluster.wait(manager.changeVm('web', { project: null }));
  await limit({ cpus: 1 });
  const move = () => cluster.wait(manager.changeVm('web', { project: 'shop', cpus: 1 }));
  await expect(move()).rejects.toMatchObject({ code: 'quota-exceeded' });
  await stop();
  expect((await move()).spec.project).toBe('shop');
});

it('holds the quota when a VM grows on one host while another moves it into the project', async () => {
  const { cluster, manager, other, limit } = await webInShop(false);
  await cluster.wait(manager.changeVm('web', { project: null }));
  await limit({ cpus: 1 });
  const both = [manager.changeVm('web', { project: 'shop' }), other().changeVm('web', { cpus: 2 })];
  const ends = await cluster.wait(Promise.allSettled(both));
  expect(ends.flatMap((end) => (end.status === 'rejected' ? end.reason.code : []))).toEqual([
    'quota-exceeded',
  ]);
});

it('refuses the disk of an import that began before its VM was in the project', async () => {
  const { cluster, manager, limit, disks } = await webInShop(false);
  await cluster.wait(manager.changeVm('web', { project: null }));
  await limit({ diskBytes: 2 * MiB });
  const work = await cluster.wait(manager.importDisk('web', { sizeBytes: MiB }, null));
  await cluster.wait(manager.changeVm('web', { project: 'shop' }));
  work.finish();
  await expect(cluster.wait(work.done)).rejects.toMatchObject({ code: 'quota-exceeded' });
  expect(disks()).toEqual({ disk0: 1, disk1: 1 });
});

it('keeps the room of a disk that is being imported', async () => {
  const { cluster, manager, other, limit, usedMiB } = await webInShop(false);
  await limit({ diskBytes: 3 * MiB });
  const work = await cluster.wait(manager.importDisk('web', { sizeBytes: MiB }, null));
  const db = { name: 'db', project: 'shop', memoryBytes: 96 * MiB, disks: [{ sizeBytes: MiB }] };
  await expect(cluster.wait(other().createVm(db))).rejects.toThrow('would exceed');
  await cluster.wait(other().changeVm('web', { cpus: 2 }));
  await limit({ diskBytes: 0 });
  work.finish();
  await cluster.wait(work.done);
  await cluster.run(1000);
  expect(usedMiB()).toBe(3);
});

it('refuses a revert that grows and leaves the guest alone, but reverts to shrink', async () => {
  const web = await webInShop(true, { disks: [{ sizeBytes: 4 * MiB }, { sizeBytes: MiB }] });
  const { cluster, outcome, snapshots } = web;
  await web.create('a');
  await web.removeDisk('disk1');
  await web.limit(nothing);
  expect(await outcome(snapshots().revert('web', 'a', false, null))).toEqual(exceeded);
  expect(cluster.boots('web')).toBe(1);
  await web.limit({ diskBytes: null });
  await web.create('b');
  await web.limit(nothing);
  expect(web.usedMiB()).toBe(13);
  await web.revert('a');
  await cluster.until(() => web.listed().join() === 'a ready', 30_000);
  expect(web.usedMiB()).toBe(10);
  await web.remove('a', true);
  await web.removeDisk('disk1');
  expect(web.usedMiB()).toBe(4);
});

it('completes a revert after a failover, although the quota has shrunk', async () => {
  const web = await webInShop(true);
  await web.create('a');
  await web.removeDisk('disk1');
  web.cluster.world.observe({
    reached: (_host, { at }) => void (at === 'snapshot.revertBegun' && web.limit(nothing)),
  });
  await interrupter(web, 'crash')('snapshot.revertBegun', () =>
    web.snapshots().revert('web', 'a', false, null),
  );
  await web.writes();
  expect(web.other().projects.show('shop').quota).toEqual(nothing);
  expect([web.listed(), web.disks()]).toEqual([['a ready'], { disk0: 1, disk1: 1 }]);
});

it('completes a resize after a failover, although the quota has shrunk', async () => {
  const web = await webInShop(true);
  const { cluster, owner, manager } = web;
  await web.create('a');
  const settle = vi.spyOn(Resizer.prototype, 'settle').mockReturnValueOnce(new Promise(() => {}));
  onTestFinished(() => settle.mockRestore());
  await cluster.wait(manager.resizeDisk('web', 'disk0', { addBytes: MiB }, null));
  await cluster.until(() => settle.mock.calls.length > 0, 5000);
  await web.limit(nothing);
  owner.crash();
  await cluster.until(() => web.disks()['disk0'] === 2, 60_000);
});

it.each([0, 1, 2, 4, 8, 16, 32])(
  'holds the quota of a project that a VM joins %d ms into a resize',
  async (ms) => {
    const { cluster, owner, other, outcome } = await webWithSnapshots(true);
    await cluster.wait(other().projects.create('shop', { quota: { diskBytes: 4 * MiB } }));
    const resize = owner.manager.resizeDisk('web', 'disk0', { addBytes: 8 * MiB }, null);
    await cluster.run(ms);
    const hasMoved = await cluster.wait(
      other()
        .changeVm('web', { project: 'shop' })
        .then(Boolean, () => false),
    );
    const hasGrown = (await outcome(resize)) === null;
    expect(hasMoved).toBe(!hasGrown);
    await cluster.run(1000);
    expect(other().projects.show('shop').used.diskBytes).toBeLessThanOrEqual(4 * MiB);
  },
);

it('checks a restore, in place and as a new VM', async () => {
  const cluster = await clusterWithRepository(3);
  cluster.allowViolation('removed-by-user'); // a restore in place deletes the former disks
  const { manager } = cluster.machine('host-1');
  const errorOf = async (task: Promise<Task>) => (await ended(cluster, manager, task)).error?.code;
  await cluster.wait(manager.projects.create('shop', {}));
  await cluster.makeWeb({ project: 'shop', disks: [{ sizeBytes: MiB }, { sizeBytes: MiB }] });
  await errorOf(manager.createBackup('web', { repository }, null));
  await cluster.wait(manager.projects.change('shop', { quota: nothing }));
  const inPlace = () =>
    errorOf(manager.restores.inPlace('web', { repository, backup: 'last' }, () => null, null));
  expect(await inPlace()).toBeUndefined();
  await errorOf(manager.removeDisk('web', 'disk1', null));
  expect(await inPlace()).toBe('quota-exceeded');
  const checks = { vmProblem: () => null, isSchedule: () => true };
  const anew = manager.restores.asNewVm('last', { repository, name: 'again' }, checks, null);
  expect(await errorOf(anew)).toBe('quota-exceeded');
});

it('allows only the policies of the project, and repairs a VM whose policy it no longer has', async () => {
  const { cluster, manager, other, limit } = await webInShop(true);
  const striped = { failuresToTolerate: 1, stripes: 2 };
  const set = (disk: string) => cluster.wait(manager.setDiskPolicy('web', disk, striped));
  await cluster.wait(manager.projects.change('shop', { policies: ['*'] }));
  await limit(nothing);
  await set('disk0');
  await cluster.wait(manager.projects.change('shop', { policies: [], storages: [] }));
  await expect(set('disk1')).rejects.toMatchObject({ code: 'forbidden' });
  const isWhole = () =>
    other()
      .vm('web')
      .objects.every(({ problems }) => problems.length === 0);
  await cluster.until(isWhole, 60_000, 200);
  expect(other().vm('web').spec.disks).toMatchObject([
    { policy: striped },
    { policy: { stripes: 1 } },
  ]);
});

it('updates and promotes a standby VM beyond the quota, and then holds it to that', async () => {
  const pair = await new SitePair().start();
  const { first, second } = pair;
  await pair.wait(first.manager.projects.create('shop', {}));
  await pair.wait(first.manager.changeVm('web', { project: 'shop' }));
  await pair.wait(first.manager.projects.change('shop', { quota: nothing }));
  expect([await pair.wait(first.demote()), await pair.wait(second.promote())]).toEqual([[], []]);
  await pair.wait(second.manager.changeVm('web', { cpus: 2 }));
  await pair.wait(
    second.result(second.manager.resizeDisk('web', 'disk0', { addBytes: MiB }, null)),
  );
  expect([await pair.wait(second.demote()), await pair.wait(first.promote())]).toEqual([[], []]);
  expect(pair.guests).toEqual([1, 0]);
  expect(first.manager.vm('web').spec).toMatchObject({ project: 'shop', cpus: 2 });
  await expect(pair.wait(first.manager.changeVm('web', { cpus: 3 }))).rejects.toThrow(
    'would exceed',
  );
});
