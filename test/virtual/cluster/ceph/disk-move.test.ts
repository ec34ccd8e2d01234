// A disk moves between the built-in store and Ceph while its guest writes. Whatever fails, the record names one complete
// disk and the other is removed. The guests check every block that they read.

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { hasTaskEnded } from '../../../../src/model/operations/task.ts';
import { locationOf } from '../../../../src/model/storage/disk-move.ts';
import { ImageSession } from '../../../../src/simulator/world/ceph/session.ts';
import { everyOther } from '../../../support/effort.ts';
import { MiB, onCeph, storage, WebOnCeph } from './web-on-ceph.ts';

const inStore = { sizeBytes: 4 * MiB };

async function moving(to: string, isOff = false) {
  const web = await WebOnCeph.running([to === storage ? inStore : { ...onCeph, ...inStore }]);
  const { cluster, manager } = web;
  const owner = cluster.machine('host-1');
  const { blockCopy } = owner.guest('web');
  const begin = (where: string) =>
    cluster.wait((isOff ? owner.manager : manager).moveDisk('web', 'disk0', { to: where }, null));
  async function ended(id: string) {
    for (;;) {
      const task = await cluster.wait(manager.tasks.get(id));
      if (hasTaskEnded(task)) return task;
      await cluster.run(200);
    }
  }
  const where = () => locationOf(manager.vm('web').spec.disks[0]!);
  /** Waits until only the disk that the record names exists, and has a new guest read all of it. */
  async function expectOneCompleteDisk(): Promise<void> {
    const counts = () => [web.ceph.images.size, objects()].join();
    const objects = () =>
      cluster.machines.flatMap(({ disk }) => [...disk.files.keys()]).filter(isReplica).length;
    await cluster.until(() => counts() === (where() === storage ? '1,0' : '0,2'), 40_000);
    if (isOff) await cluster.wait(manager.startVm('web', {}));
    await cluster.until(() => cluster.running('web').length === 1, 20_000);
    await web.writes();
    await cluster.wait(manager.rebootVm('web'));
    await web.writes();
    cluster.assertSafe();
  }
  if (isOff) {
    await cluster.wait(manager.stopVm('web', { force: false }));
    await cluster.run(500);
    web.ceph.delaysMs.set('read', 2000).set('write', 2000);
  }
  const task = await begin(to);
  if (isOff) {
    await cluster.run(1000);
    web.ceph.delaysMs.clear();
  }
  return {
    web,
    cluster,
    manager,
    owner,
    blockCopy,
    task,
    begin,
    ended,
    where,
    expectOneCompleteDisk,
  };
}

const isReplica = (file: string) => /^components.*\.data$/.test(file);

it('moves to Ceph and back under one guest, whose next start does not need Ceph', async () => {
  const { web, cluster, manager, owner, task, begin, ended, where, expectOneCompleteDisk } =
    await moving(storage);
  const second = await begin(storage);
  await cluster.run(300);
  await expect(cluster.wait(manager.storages.remove(storage))).rejects.toThrow('disks of VM web');
  expect([(await ended(task.id)).state, where()]).toEqual(['succeeded', storage]);
  expect((await ended(second.id)).error?.message).toContain('already');
  await expect(begin(storage)).rejects.toThrow('already');
  await expect(begin('slow')).rejects.toThrow('no storage named slow');
  await expect(begin('a/b')).rejects.toThrow('absolute');

  owner.killDaemon();
  await owner.boot();
  await cluster.run(2000);
  await web.writes();
  expect([(await ended((await begin('builtin')).id)).state, where()]).toEqual([
    'succeeded',
    'builtin',
  ]);
  expect(cluster.boots('web')).toBe(1);
  const calls = web.ceph.calls.filter(({ call }) => call !== 'probe').length;
  await expectOneCompleteDisk();
  expect(web.ceph.calls.filter(({ call }) => call !== 'probe')).toHaveLength(calls);
});

it('a cancelled move, and one whose pool fills up, leave the guest on its disk', async () => {
  const { web, cluster, manager, blockCopy, task, begin, ended, where, expectOneCompleteDisk } =
    await moving(storage);
  await cluster.until(() => blockCopy.state === 'copying', 5000);
  await cluster.wait(manager.tasks.cancel(task.id));
  expect((await ended(task.id)).state).toBe('cancelled');
  const second = await begin(storage);
  await cluster.until(() => blockCopy.state === 'copying', 5000);
  web.ceph.rados.setFull(true);
  await cluster.run(8000);
  web.ceph.rados.setFull(false);
  const { state } = await ended(second.id);
  expect(where()).toBe(state === 'succeeded' ? storage : 'builtin');
  expect(cluster.boots('web')).toBe(1);
  await expectOneCompleteDisk();
});

describe.each([storage, 'builtin'])('a move to %s', (to) => {
  it.each(
    everyOther(to === storage, [
      ['host', 'named'],
      ['daemon', 'copying'],
      ['daemon', 'held'],
      ['network', 'held'],
      ['host', 'settled'],
    ]),
  )('survives the loss of its %s when %s', async (fault, step) => {
    const { cluster, owner, blockCopy, where, expectOneCompleteDisk } = await moving(to);
    const isAt = () => step === 'named' || blockCopy.state === step;
    await cluster.until(isAt, 5000, step === 'copying' ? 50 : 0.2);
    if (step === 'held') await cluster.run(0.3); // the commit is on its way
    if (fault === 'daemon') owner.killDaemon();
    else if (fault === 'host') owner.crash();
    else cluster.world.isolate('both', owner.name);
    await cluster.run(fault === 'network' ? 8000 : 100);
    if (fault === 'network') cluster.world.heal('both');
    else await owner.boot();
    await cluster.run(5000);
    await expectOneCompleteDisk();
    if (step === 'settled') expect(where()).toBe(to);
    if (fault === 'daemon') expect(cluster.boots('web')).toBe(2);
  });
});

describe.each([storage, 'builtin'])('a move to %s while the VM is off', (to) => {
  it('shows its progress, and keeps the VM from starting', async () => {
    const { cluster, manager, task, ended, where, expectOneCompleteDisk } = await moving(to, true);
    expect((await cluster.wait(manager.tasks.get(task.id))).progress.percent).toBeGreaterThan(0);
    const start = cluster.wait(manager.startVm('web', {}));
    await expect(start).rejects.toThrow(`a disk is being moved (task ${task.id})`);
    expect([(await ended(task.id)).error, where()]).toEqual([null, to]);
    await expectOneCompleteDisk();
  });

  it.each(everyOther(to === storage, ['cancel', 'crash', 'partition']))(
    'leaves the former disk after a %s',
    async (fault) => {
      const { cluster, manager, owner, task, ended, where, expectOneCompleteDisk } = await moving(
        to,
        true,
      );
      if (fault === 'cancel') await cluster.wait(manager.tasks.cancel(task.id));
      else if (fault === 'crash') owner.crash();
      else cluster.world.isolate('both', owner.name);
      await cluster.run(fault === 'partition' ? 30_000 : 1000);
      cluster.world.heal('both');
      if (fault === 'crash') await owner.boot();
      await cluster.run(8000);
      if (fault === 'cancel') expect((await ended(task.id)).state).toBe('cancelled');
      await expectOneCompleteDisk();
      expect(where()).not.toBe(to);
    },
  );
});

it('moves into the store while a host is down, with a warning', async () => {
  const { cluster, manager, task, begin, ended, where } = await moving(storage);
  await ended(task.id);
  const others = cluster.machines.slice(1).filter((one) => one.manager !== manager);
  others[0].crash();
  await cluster.run(8000);
  const { warning } = await ended((await begin('builtin')).id);
  expect([warning, where()]).toEqual([expect.stringContaining('A host is down'), 'builtin']);
});

it('removes the former image although its client still watched it, and the first fence came late', async () => {
  const { web, cluster, blockCopy, task, ended, expectOneCompleteDisk } = await moving('builtin');
  await cluster.until(() => blockCopy.state === 'copying', 5000);
  const close = vi.spyOn(ImageSession.prototype, 'close').mockImplementationOnce(() => {});
  onTestFinished(() => close.mockRestore());
  web.ceph.delaysMs.set('fence', 7000);
  await cluster.until(() => web.ceph.calls.some(({ call }) => call === 'fence'), 20_000);
  web.ceph.delaysMs.clear();
  expect((await ended(task.id)).state).toBe('succeeded');
  expect(web.ceph.images.size).toBe(1);
  await expectOneCompleteDisk();
});
