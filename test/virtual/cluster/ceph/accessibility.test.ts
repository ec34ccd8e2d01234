// Each host probes Ceph. A pool that nobody can use makes VMs wait; a host that cannot use a working pool loses its VMs.

import { expect, it } from 'vitest';
import type { VirtualCeph } from '../../../../src/simulator/world/ceph/ceph.ts';
import { MiB, onCeph, WebOnCeph } from './web-on-ceph.ts';

it('a VM waits for inactive placement groups without a failed attempt, and no other VM does', async () => {
  const web = await WebOnCeph.running();
  const { cluster, ceph, manager } = web;
  const other = { name: 'db', memoryBytes: 96 * MiB, disks: [{ sizeBytes: 4 * MiB }] };
  await cluster.wait(manager.createVm(other));
  await cluster.wait(manager.startVm('db', { on: cluster.machine('host-1').name }));
  await cluster.run(1000);
  ceph.rados.stopOsds(0, 1);
  cluster.machine('host-1').crash();
  // The first start is ordered before any probe has shown the fault.
  await cluster.run(12_000);
  expect([cluster.running('web').length, cluster.running('db').length]).toEqual([0, 1]);
  const { reason, summary } = await web.why();
  expect(reason).toBe('storage');
  expect(summary).toMatch(/inactive \(pool \w+; placement groups 1\.0, .*osd\.0, osd\.1 down\)/);
  expect(web.warnings()).toContainEqual(expect.stringMatching(/^storage-unavailable: No host/));
  ceph.rados.startOsds(0, 1);
  await web.restarted(4000);
  expect(web.events('failover.failed')).toEqual([]);
});

it.each([
  ['the pool is full', (ceph: VirtualCeph, isSo: boolean) => ceph.rados.setFull(isSo)],
  ['reject the key', (ceph: VirtualCeph, isSo: boolean) => ceph.rados.setKeyRevoked(isSo)],
])('a start is refused, and a restart waits, while Ceph says: %s', async (text, set) => {
  const web = await WebOnCeph.running();
  const { cluster, ceph, manager } = web;
  set(ceph, true);
  cluster.machine('host-1').crash();
  await cluster.run(6000);
  expect(manager.vm('web').note).toContain(text);
  await expect(cluster.wait(manager.startVm('web', {}))).rejects.toThrow(text);
  set(ceph, false);
  await web.restarted(4000);
  expect(web.events('failover.placed')).toHaveLength(1);
});

it('the VMs of a host that is cut off from Ceph are restarted on one that is not', async () => {
  const web = await WebOnCeph.running();
  const { cluster, ceph } = web;
  ceph.rados.cut('host-1');
  await cluster.run(7000);
  expect((await web.why()).summary).toContain('host-1 cannot use storage');
  expect(web.warnings()).toEqual([expect.stringMatching(/^storage-unreachable: host-1 cannot/)]);
  await web.restarted(15_000);
  ceph.rados.reconnect('host-1'); // its last write arrives now, and must be refused
  await cluster.run(2000);
  expect(web.events('storage.available')).toEqual([expect.stringContaining('host-1')]);
});

it('so is a paused guest whose hot-plugged image a new daemon cannot open', async () => {
  const web = await WebOnCeph.running();
  const { cluster, ceph } = web;
  const owner = cluster.machine('host-1');
  await cluster.wait(web.manager.addDisk('web', onCeph, null));
  await cluster.run(3000);
  owner.killDaemon();
  ceph.rados.cut('host-1');
  await cluster.until(() => !owner.isRunning('web'), 5000, 10);
  await owner.boot();
  await cluster.run(7000);
  expect([owner.guest('web').state, cluster.boots('web')]).toEqual(['paused', 1]);
  await web.restarted(25_000);
});

it('a guest that waits for frozen OSDs is neither hung nor moved', async () => {
  const timings = { guestSilentAfterMs: 3000, guestHungAfterMs: 6000 };
  const web = await WebOnCeph.running([onCeph], timings);
  const { cluster, ceph } = web;
  ceph.rados.freezeOsds(0, 1, 2);
  cluster.machine('host-1').guest('web').isHung = true;
  await cluster.run(18_000);
  expect((await web.why()).summary).toContain('osd.0, osd.1, osd.2 not answering');
  expect(web.events('vm.silent')).toHaveLength(1);
  expect([...web.events('vm.hung'), ...web.events('vm.evacuating')]).toEqual([]);
  ceph.rados.thawOsds(0, 1, 2);
  await cluster.until(() => web.events('vm.hung').length > 0, 10_000);
});

it('nothing is placed on a host that lacks a package', async () => {
  const web = await WebOnCeph.empty();
  const { cluster, ceph, manager } = web;
  ceph.lacksLibrary.add('host-2').add('host-3');
  await cluster.runWeb({ disks: [onCeph] });
  const moved = cluster.wait(manager.migrations.start('web', { to: 'host-3' }));
  await expect(moved).rejects.toThrow('librbd1');
  const [outcome] = await cluster
    .wait(manager.capacity.whatIf({ hosts: ['host-1'] }))
    .then((it) => it.failures);
  expect(outcome?.lost).toMatchObject([{ name: 'web', cause: 'storage' }]);
  cluster.machine('host-1').crash();
  await cluster.run(6000);
  expect((await web.why()).summary).toContain('install the package librbd1');
  ceph.lacksLibrary.delete('host-3');
  await web.restarted(4000);
  expect(cluster.running('web')).toEqual(['host-3']);
});

it('hot-plugs no built-in disk while the guest waits for Ceph', async () => {
  const web = await WebOnCeph.empty();
  const { cluster, ceph } = web;
  const policy = { failuresToTolerate: 0, stripes: 1 };
  await cluster.makeWeb({
    disks: [onCeph, { sizeBytes: 4 * MiB, policy, required: false }],
    objectHosts: { disk1: ['host-3'] },
  });
  cluster.machine('host-3').crash();
  await cluster.run(4000);
  await cluster.wait(web.manager.startVm('web', { on: cluster.machine('host-1').name }));
  ceph.rados.stopOsds(0, 1);
  await cluster.run(5000);
  await cluster.machine('host-3').boot();
  await cluster.run(8000);
  expect(web.events('vm.diskAttached')).toEqual([]);
  ceph.rados.startOsds(0, 1);
  await cluster.until(() => web.events('vm.diskAttached').length === 1, 10_000);
});
