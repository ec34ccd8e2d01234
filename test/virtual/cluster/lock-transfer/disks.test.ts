// A guest's disks during its migration: flushed on the source, parked on the target, and opened while it already runs.

import { afterEach, expect, it, vi } from 'vitest';
import { HoldfastError } from '../../../../src/model/errors.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { DiskOpener } from '../../../../src/storage/export/disk-opener.ts';
import { Mirror } from '../../../../src/storage/mirror/mirror.ts';
import { MiB, Migrating } from './support.ts';

afterEach(() => void vi.restoreAllMocks());

const disk = { sizeBytes: 4 * MiB };

it('flushes only disks that were written to, and leaves the target nothing to reconcile', async () => {
  const web = await Migrating.setUp({
    vm: { disks: [disk, disk, disk] },
    beforeStart: async ({ cluster }) =>
      void Object.assign(cluster.workload, { usesFirstOnly: true }),
  });
  const checkpoint = vi.spyOn(Mirror.prototype, 'checkpoint');
  const reconcile = vi.spyOn(Mirror.prototype, 'reconcile');
  web.cluster.points.length = 0;
  await web.migrate();
  expect(checkpoint).toHaveBeenCalledTimes(1);
  expect(reconcile).not.toHaveBeenCalled();
  const order = web.cluster.points.map(({ at }) => at).filter((at) => /^disk\.|activated/.test(at));
  const three = (point: string) => [point, point, point];
  expect(order).toEqual(['migration.activated', ...three('disk.fenced'), ...three('disk.opened')]);
});

it('keeps the guest on the source if its writes cannot be made durable', async () => {
  const web = await Migrating.setUp();
  const stuck = vi.spyOn(Mirror.prototype, 'checkpoint').mockImplementation(() => {});
  expect(await web.migrate()).toMatchObject({
    phase: 'failed',
    error: 'the switch-over took more than 10 s',
  });
  expect(stuck).toHaveBeenCalled();
  expect(web.hasReached('migration.yielded')).toBe(false);
  await web.expectWorking(web.source, 1);
});

it('holds the requests of a resumed guest until its disk can be opened', async () => {
  const web = await Migrating.setUp();
  const unreachable = new HoldfastError('inaccessible', 'no replica responds');
  const open = vi.spyOn(DiskOpener.prototype, 'open').mockRejectedValue(unreachable);
  expect((await web.migrate()).phase).toBe('completed');
  const writes = web.cluster.writes('web');
  await web.cluster.run(1500);
  expect(web.cluster.writes('web')).toBe(writes);
  open.mockRestore();
  await web.expectWorking(web.target, 1);
});

it('plugs an optional disk in on the target that the guest was started without', async () => {
  const web = await Migrating.setUp({
    hosts: 4,
    vm: {
      disks: [disk, { ...disk, required: false, policy: { failuresToTolerate: 0, stripes: 1 } }],
      objectHosts: { disk1: [hostId('host-4')] },
    },
    async beforeStart({ cluster }) {
      cluster.machine('host-4').crash();
      await cluster.run(3000);
    },
  });
  const { cluster, source, target, master } = web;
  const id = await web.beginSlow();
  await cluster.machine('host-4').boot();
  await cluster.until(() => web.hasReached('migration.converged'), 5000, 1);
  expect(source.guest('web').diskNames).toEqual(['disk0']);
  await web.ended(id);
  expect(master.manager.vm('web').detached).toEqual(['disk1']);
  await cluster.until(() => master.manager.vm('web').detached.length === 0, 5000);
  expect(target.guest('web').diskNames).toEqual(['disk0', 'disk1']);
  await web.expectWorking(target, 1);
});

it('gives up before the processors stop if an optional disk becomes inaccessible', async () => {
  const web = await Migrating.setUp({
    hosts: 4,
    vm: {
      disks: [disk, { ...disk, required: false, policy: { failuresToTolerate: 0, stripes: 1 } }],
      objectHosts: { disk1: [hostId('host-4')] },
    },
  });
  const id = await web.beginSlow();
  web.cluster.machine('host-4').crash();
  expect(await web.ended(id)).toMatchObject({ phase: 'failed', error: 'disk1 is inaccessible' });
  expect(web.hasReached('migration.converged')).toBe(false);
});

it('moves a guest with a disk on shared storage only to a host that can use it', async () => {
  const web = await Migrating.setUp({ vm: { disks: [disk, { path: '/shared/web.img' }] } });
  web.target.virtual.sharedStorageProblem = 'it does not exist';
  expect((await web.migrate()).error).toMatch(/\/shared\/web\.img.*it does not exist/);
  web.target.virtual.sharedStorageProblem = null;
  web.target.virtual.pathIds.set('/shared/web.img', 'local:copy');
  expect((await web.migrate()).error).toMatch(/web\.img.*it names another file or device/);
  web.target.virtual.pathIds.clear();
  expect((await web.migrate()).phase).toBe('completed');
  await web.expectWorking(web.target, 1);
});
