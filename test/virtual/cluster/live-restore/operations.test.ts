// Live restores in a healthy cluster, beside what users do meanwhile.

import { expect, it, onTestFinished, vi } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Operations } from '../../../../src/runner/operations/operations.ts';
import { connectOnce } from '../../../../src/simulator/world/copies/connection.ts';
import { MiB } from '../../../support/cluster.ts';
import { onCeph } from '../ceph/web-on-ceph.ts';
import { QuietCluster } from '../maintenance/fixture.ts';
import { ended } from '../tasks/support.ts';
import { blocks, checks, RestoredWeb } from './restored-web.ts';

it('runs a protected guest before its disk is filled, refuses other operations, and leaves an ordinary VM', async () => {
  const web = await RestoredWeb.restoring();
  const { cluster, manager, kept } = web;
  expect(web.vm).toMatchObject({
    protection: { status: 'protected' },
    liveRestore: { state: 'copying' },
  });
  expect([...kept.pins]).toEqual([web.vm.id]);
  for (const request of [
    () => manager.createBackup('web', { repository: kept.path }, null),
    () => manager.cloneVm('web', { name: 'copy' }, null),
    () => manager.cloneVm('web', { name: 'copy', snapshot: 'live-restore' }, null),
    () => manager.snapshots.create('web', { name: 'one' }, null),
    () => manager.snapshots.revert('web', 'live-restore', true, null),
    () => manager.snapshots.remove('web', 'live-restore', null),
    () => manager.resizeDisk('web', 'disk0', { addBytes: MiB }, null),
    () => manager.addDisk('web', { sizeBytes: MiB }, null),
    () => manager.suspendVm('web', null),
  ]) {
    const { error } = await ended(cluster, manager, request()).catch((error) => ({ error }));
    expect(error?.message, String(request)).toContain('still being restored');
  }
  await expect(web.accept()).rejects.toThrow('still copying');
  await web.ends();
  expect([kept.pins.size, kept.copiedBlocks]).toEqual([0, blocks]);
  expect(web.vm.spec.disks).toHaveLength(1);
  expect(cluster.vmsOf('backup.restored')).toEqual(['web']);
});

it('migrates, also for maintenance, only to hosts that read the repository', async () => {
  const web = await RestoredWeb.restoring();
  const { cluster, manager, kept, home } = web;
  const [cut, other] = web.others.map(({ name }) => name);
  kept.blockMs = 3000;
  kept.cut(cut, Number.POSITIVE_INFINITY);
  await cluster.run(5000);
  await expect(cluster.wait(manager.migrations.start('web', { to: cut }))).rejects.toThrow(
    'backup repository',
  );
  await cluster.wait(manager.migrations.start('web', { to: other }));
  await cluster.untilOn('web', other);
  await cluster.run(1000);
  await web.reads();
  await cluster.wait(manager.maintenance.set(other, { on: true }));
  await cluster.untilOn('web', home.name);
  expect([web.vm.liveRestore?.state, cluster.boots('web')]).toEqual(['copying', 2]);
  await web.ends();
});

it('reboots, stops and starts, and fills the disk while the VM is off', async () => {
  const web = await RestoredWeb.restoring();
  const { cluster, manager, kept } = web;
  await cluster.wait(manager.rebootVm('web'));
  await web.writes();
  await web.stop();
  const service = { disk: 'disk0', socket: 'export', readOnly: true, onEnded() {} };
  for (const one of [service, { ...service, snapshot: 'live-restore' }])
    await expect(cluster.wait(manager.serveDisk('web', one))).rejects.toThrow('being restored');
  const before = kept.copiedBlocks;
  await web.until(() => kept.copiedBlocks > before + 2);
  const { holder } = cluster.ledger.namespace(web.vm.id)!.lock;
  await cluster.machines.find(({ name }) => name !== holder)!.startVm('web');
  await web.writes();
  expect(web.vm.liveRestore?.state).toBe('copying');
  await web.stop();
  await web.merged();
  await web.start();
  await web.writes();
  expect(kept.pins.size).toBe(0);
});

it('keeps the gaps of a disk that moves between workers', async () => {
  const web = await RestoredWeb.restoring({}, { workers: [2, 2, 2], forcesQcow2: true });
  const { cluster } = web;
  web.home.virtual.threads!.shuffleMs = 300;
  await web.until(() => cluster.points.filter(({ at }) => at === 'disk.leftWorker').length > 7);
  await web.reads();
  expect(web.vm.liveRestore?.state).toBe('copying');
  await web.ends();
});

it('is cancelled only with consent, or removed while it is off', async () => {
  const web = await RestoredWeb.restoring();
  const { cluster, manager, kept } = web;
  const cancel = (isSure: boolean) => cluster.wait(manager.restores.live.cancel('web', isSure));
  const isGone = () => kept.pins.size === 0 && cluster.ledger.disks().length === 0;
  await expect(cancel(false)).rejects.toThrow('is lost');
  const both = [1, 2].map((on) => cluster.at(on).restores.live.cancel('web', true));
  const outcomes = await cluster.wait(Promise.allSettled(both));
  expect(outcomes.flatMap((one) => (one.status === 'rejected' ? one.reason.message : []))).toEqual([
    'Another request has just ended the restore of VM web',
  ]);
  await web.until(isGone);
  await web.restore();
  await web.stop();
  const before = kept.copiedBlocks;
  await web.until(() => kept.copiedBlocks > before);
  await cluster.wait(manager.removeVm('web'));
  await web.until(isGone);
  expect(cluster.machines.flatMap(({ virtual }) => virtual.streams.paths)).toEqual([]);
});

it('restores optional, scratch and CD-ROM disks, and the state of UEFI and TPM', async () => {
  const disk = { sizeBytes: MiB };
  const web = await RestoredWeb.backedUp({
    firmware: 'uefi',
    tpm: true,
    cdrom: disk,
    disks: [disk, { ...disk, required: false }, { ...disk, scratch: true }],
  });
  const content = new Uint8Array(4096).fill(7);
  const unused = ['disk1', 'cdrom', 'efivars', 'tpm'];
  for (const name of unused) web.backup.blocks.get(name)!.set(1, content);
  async function expectContent(): Promise<void> {
    const { streams } = web.home.virtual;
    for (const name of unused) {
      const path = streams.paths.find((one) => new RegExp(`/${name}(\\.|$)`).test(one))!;
      const client = await web.cluster.wait(connectOnce(streams, path, name));
      expect(new Set(await web.cluster.wait(client.read(4096, 4096))), name).toEqual(new Set([7]));
      client.close();
    }
  }
  await web.restore();
  await web.writes();
  expect(web.vm.liveRestore?.totalBytes).toBe(3 * MiB);
  await expectContent();
  await web.stop();
  await web.start();
  await web.ends();
  await expectContent();
});

it("needs no more of a project's quota than an ordinary restore", async () => {
  const web = await RestoredWeb.backedUp();
  const { cluster, manager } = web;
  await cluster.wait(manager.projects.create('shop', { quota: { diskBytes: MiB } }));
  await web.restore({ project: 'shop' });
  await expect(web.restore({ project: 'shop', name: 'more', identity: 'new' })).rejects.toThrow(
    /quota/,
  );
  await web.ends();
  expect(web.kept.pins.size).toBe(0);
});

it('starts a whole cluster by priority and order, also on Ceph, but no template', async () => {
  const web = new RestoredWeb(await QuietCluster.started({ hosts: 3, ceph: true }));
  const { cluster, manager, kept } = web;
  await cluster.addCeph();
  await web.addBackupOf('base', { template: true });
  await web.addBackupOf('big', { disks: [onCeph] });
  await expect(web.begin({}, 'base')).rejects.toThrow('it is a template');
  await web.addBackupOf('cache', { priority: 'low' });
  await web.addBackupOf('db', { priority: 'lowest' });
  await web.addBackupOf('shop', { priority: 'highest', after: ['db'] });
  const request = { repository: kept.path, live: true };
  const { error } = await ended(cluster, manager, manager.restores.all(request, checks, null));
  expect(cluster.vmsOf('backup.restoring')).toEqual(['db', 'shop', 'big', 'cache']);
  expect([error, manager.vm('base').power]).toEqual([null, 'off']);
  await web.until(() => kept.pins.size === 0);
});

it('lets a scheduled backup wait for its end', async () => {
  const web = await RestoredWeb.restoring();
  const { cluster, manager, kept } = web;
  kept.blockMs = 6000;
  const settings = { calendar: 'minutely', repository: kept.path };
  await cluster.wait(manager.backupSchedules.set('web', 'often', settings));
  await cluster.run(65_000);
  await web.merged();
  await web.until(() => kept.backups.size === 2, 30_000);
  expect(cluster.vmsOf('backup.failed')).toEqual([]);
});

it('advises only what works when the name is in use', async () => {
  const web = await RestoredWeb.restoring();
  await expect(web.begin()).rejects.toMatchObject({
    hint: expect.stringContaining('--as NAME --identity new'),
  });
  await web.restore({ name: 'twin', identity: 'new' });
});

it('starts although the copy has the lock on another host, which misses the first request to give way', async () => {
  const web = await RestoredWeb.restoring();
  const { cluster, kept } = web;
  const { id } = web.vm;
  const copier = () => cluster.ledger.namespace(id)!.lock.holder;
  kept.blockMs = 30_000;
  await cluster.run(6000);
  await web.stop();
  const stoppedAtMs = cluster.now();
  await cluster.run(200);
  await web.until(() => copier() !== null);
  expect(cluster.now() - stoppedAtMs).toBeGreaterThan(2500);
  await cluster.run(500);
  const missed = vi.spyOn(Operations.prototype, 'makeWay').mockResolvedValueOnce();
  onTestFinished(() => missed.mockRestore());
  const other = cluster.machines.find(({ name }) => name !== copier())!;
  const started = await cluster.wait(other.manager.startVm('web', { on: hostId(other.name) }));
  expect(started.power).toBe('running');
});
