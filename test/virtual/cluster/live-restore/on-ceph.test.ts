// Live restores onto Ceph. The guest checks all that it reads, and the simulator that no former writer reaches an image.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { cephClientsKey, readClients } from '../../../../src/model/storage/clients.ts';
import { runnerService } from '../../../../src/model/vm/vm.ts';
import { onCeph, storage, WebOnCeph } from '../ceph/web-on-ceph.ts';
import { MiB } from '../maintenance/fixture.ts';
import { ended } from '../tasks/support.ts';
import { outdated } from './outdated-web.ts';
import { blocks, RestoredWeb } from './restored-web.ts';

const mixed = [onCeph, { sizeBytes: MiB, storage: 'builtin' }];

async function restoring(disks = [onCeph]) {
  const timings = { guestSilentAfterMs: 3000, guestHungAfterMs: 6000 };
  const web = await RestoredWeb.backedUp({ disks }, { ceph: true, timings });
  const { cluster, kept } = web;
  const { ceph } = cluster.world;
  kept.blockMs = 2000;
  await web.restore();
  await web.writes();
  await web.until(() => kept.copiedBlocks > 2);
  return { web, cluster, kept, ceph, rados: ceph.rados };
}

const listed = ({ cluster, vm }: RestoredWeb) =>
  readClients(cluster.ledger.namespace(vm.id)?.metadata[runnerService]?.[cephClientsKey]);
const writer = (web: RestoredWeb) => listed(web).find(({ use }) => use === 'base')!;

async function migrate(web: RestoredWeb): Promise<void> {
  const to = hostId(web.others[0].name);
  await web.cluster.wait(web.manager.migrations.start('web', { to }));
  await web.cluster.untilOn('web', to, 20_000);
  await web.reads();
}

it('fences the writer of a dead daemon and of a dead host, and goes on', async () => {
  const { web, cluster, kept, ceph, rados } = await restoring(mixed);
  const { home } = web;
  const first = writer(web);
  home.killDaemon();
  await home.boot();
  await web.until(() => ![first.address, undefined].includes(writer(web)?.address));
  await web.reads();
  expect([cluster.boots('web'), rados.isBlocklisted(first.address)]).toEqual([2, true]);
  const second = writer(web);
  home.crash();
  await web.until(() => cluster.boots('web') === 3);
  await web.writes();
  expect(rados.isBlocklisted(second.address)).toBe(true);
  await home.boot();
  await web.ends();
  const [image] = ceph.images.values();
  expect([ceph.images.size, image.snapshots.size, kept.pins.size]).toEqual([1, 0, 0]);
  expect(web.home.guest('web').opensImage(image.name)).toBe(true);
});

it('migrates during the restore and after it, and serves the image to the same guest meanwhile', async () => {
  const { web, cluster, ceph, rados } = await restoring();
  const first = writer(web);
  await migrate(web);
  await web.merged();
  expect(rados.isBlocklisted(first.address)).toBe(false);
  web.outage();
  const { home } = web;
  home.killDaemon();
  await home.boot();
  await web.reads();
  const begun = web.manager.snapshots.create('web', { name: 'one' }, null);
  expect((await ended(cluster, web.manager, begun)).error).toBeNull();
  await migrate(web);
  expect(web.home.guest('web').opensImage([...ceph.images.keys()][0])).toBe(true);
  expect([cluster.boots('web'), writer(web)]).toEqual([2, undefined]);
});

it('fences the writer of a dead daemon also if the guest writes nothing', async () => {
  const { web, cluster, rados } = await restoring();
  await web.merged();
  const { home } = web;
  const first = writer(web);
  home.guest('web').isHung = true;
  await cluster.run(100);
  home.killDaemon();
  await home.boot();
  await web.until(() => rados.isBlocklisted(first.address), 4000);
  expect(cluster.boots('web')).toBe(2);
});

it('stalls in a full pool, where the guest goes on, and gives nothing up for that', async () => {
  const { web, cluster, rados } = await restoring();
  const first = writer(web);
  rados.setFull(true);
  await web.is('stalled');
  await cluster.run(130_000);
  await web.reads();
  expect(web.vm.liveRestore?.problem).toContain('full');
  expect(web.manager.status().warnings.map(({ code }) => code)).toContain('restore-stalled');
  await expect(web.accept()).rejects.toThrow('Nothing has to be given up');
  rados.setFull(false);
  await web.merged();
  expect([cluster.boots('web'), rados.isBlocklisted(first.address)]).toEqual([2, false]);
  await web.ends();
});

it('replaces a writer that somebody has blocklisted', async () => {
  const { web, cluster, rados } = await restoring();
  const first = writer(web);
  rados.blocklist([first.address], 365 * 24 * 3_600_000);
  await web.merged();
  await web.reads();
  expect([cluster.boots('web'), writer(web).address === first.address]).toEqual([2, false]);
});

it.each(['copy', 'merge', 'end'])('lets the guest wait for a silent pool at the %s', async (at) => {
  const { web, cluster, kept, rados } = await restoring();
  if (at !== 'copy') kept.blockMs = 10;
  if (at === 'merge')
    await cluster.until(() => cluster.points.some((it) => it.at === 'snapshot.merging'), 20_000, 1);
  if (at === 'end') await web.merged();
  rados.freezeOsds(0, 1, 2);
  web.home.guest('web').reread();
  await cluster.run(150_000);
  expect(web.vm.liveRestore?.state).toBe(at === 'end' ? undefined : 'stalled');
  rados.thawOsds(0, 1, 2);
  await web.merged();
  await web.reads();
  expect(cluster.boots('web')).toBe(2);
  await web.ends();
});

it('refuses a snapshot and a cancellation until the writes are merged, also while the VM is off', async () => {
  const { web, cluster, kept, rados } = await restoring();
  const first = writer(web);
  await web.stop();
  kept.blockMs = 10;
  await cluster.until(() => web.vm.liveRestore?.state === 'merging', 20_000, 1);
  const { manager } = web;
  rados.setFull(true);
  const begun = manager.snapshots.create('web', { name: 'one' }, null);
  const { error } = await ended(cluster, manager, begun).catch((cause) => ({ error: cause }));
  expect(error?.message).toContain('still being restored');
  await expect(cluster.wait(manager.restores.live.cancel('web', true))).rejects.toThrow('copied');
  rados.setFull(false);
  await web.merged();
  expect(rados.isBlocklisted(first.address)).toBe(false);
  await web.start();
  await web.reads();
  expect(kept.copiedBlocks).toBeLessThanOrEqual(blocks + 2);
});

it('leaves no image after a cancellation, also in a full pool', async () => {
  const { web, cluster, ceph, rados } = await restoring(mixed);
  rados.setFull(true);
  await web.is('stalled');
  await cluster.wait(web.manager.restores.live.cancel('web', true));
  await web.until(() => ceph.images.size + cluster.ledger.disks().length === 0);
  expect(web.manager.vms()).toEqual([]);
});

it('stops a guest in the middle of its merge while the pool is silent', async () => {
  const { web, cluster, kept, rados } = await restoring();
  kept.blockMs = 10;
  await cluster.until(() => cluster.points.some((it) => it.at === 'snapshot.merging'), 20_000, 1);
  rados.freezeOsds(0, 1, 2);
  await web.is('stalled');
  await web.stop();
  rados.thawOsds(0, 1, 2);
  await web.merged();
  await web.start();
  await expect(web.reads()).resolves.toBeUndefined();
});

it('gives an image back with its layer to a guest that has let go of it', async () => {
  const web = await RestoredWeb.backedUp({ disks: [onCeph, onCeph] }, { ceph: true });
  const { cluster, kept, backup } = web;
  // No disk is plugged in during the copy. The guest never reads this block.
  backup.damaged.add('disk0/20');
  backup.blocks.get('disk0')!.set(20, new Uint8Array(4096));
  kept.blockMs = 10;
  await web.restore();
  await web.is('damaged');
  await web.writes();
  const guest = web.home.guest('web');
  guest.hotplug.eject('disk1');
  await cluster.until(() => !guest.diskNames.includes('disk1'), 5000);
  await cluster.until(() => guest.diskNames.includes('disk1'), 10_000);
  expect(guest.topLayer(1)).toMatch(/^disk1-s/);
  await web.reads();
  await web.accept();
  await web.ends();
});

it('lets another cluster recover its incomplete image only with consent', async () => {
  const { ceph } = await restoring();
  const other = await WebOnCeph.empty();
  for (const [name, { sizeBytes, metadata }] of ceph.images) {
    const copy = other.ceph.addImage(name, sizeBytes);
    for (const entry of metadata) copy.metadata.set(...entry);
  }
  const recover = async (request: object) =>
    (await other.cluster.wait(other.manager.recoverFromStorage(storage, request, () => null))).vms;
  expect(await recover({})).toMatchObject([{ refusal: expect.stringContaining('had not ended') }]);
  expect(await recover({ acceptDataLoss: true, start: true })).toMatchObject([
    { outcome: 'recovered', started: false },
  ]);
});

it('replaces the disks of a mixed VM, gives them back in a full pool, and replaces them through a failover', async () => {
  const { web, cluster, kept, done, replace, cancel, stored } = await outdated(
    { disks: mixed },
    { ceph: true },
  );
  await done(web.manager.addDisk('web', onCeph, null));
  const [{ disks }, former] = [web.vm.spec, stored()];
  kept.blockMs = 2000;
  await replace();
  await web.until(() => kept.copiedBlocks > 2);
  cluster.world.ceph.rados.setFull(true);
  await web.is('stalled');
  await cluster.wait(cancel());
  await web.until(() => stored().join() === former.join());
  cluster.world.ceph.rados.setFull(false);
  await cluster.run(3000);
  expect(web.vm.spec.disks).toEqual(disks);
  await web.start();
  await web.writes();
  await web.stop();
  await replace({ purge: true });
  await migrate(web);
  const { home } = web;
  home.crash();
  await cluster.run(15_000);
  await home.boot();
  await web.writes();
  await web.ends();
  await web.until(() => stored().length === former.length);
  expect(stored().filter((one) => former.includes(one))).toHaveLength(1);
  expect(web.vm.spec.disks[0]).toMatchObject({ storage });
});

it('keeps a guest that has booted on a served image when the voters fail during its launch', async () => {
  const { web, cluster } = await restoring();
  const { home, others } = web;
  await web.stop();
  home.virtual.comesUpMs = 1500;
  const started = home.manager.startVm('web', { on: hostId(home.name) });
  await cluster.until(() => home.isRunning('web'), 20_000, 10);
  for (const other of others) other.crash();
  await cluster.wait(started);
  for (const other of others) await other.boot();
  await web.writes(60_000);
  expect(cluster.boots('web')).toBe(3);
});
