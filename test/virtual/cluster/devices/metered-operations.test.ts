// Standby updates, conversions, live restores and live moves ask for their space, and no guest waits for that.

import { expect, it, onTestFinished, vi } from 'vitest';
import { OperationSpace } from '../../../../src/storage/devices/operation-space.ts';
import { WebOnCeph } from '../ceph/web-on-ceph.ts';
import { RestoredWeb } from '../live-restore/restored-web.ts';
import { MiB, webWithSnapshots } from '../snapshots/web-with-snapshots.ts';
import { FollowedCluster } from '../standby/followed-cluster.ts';
import { ended } from '../tasks/support.ts';

/** Until `mockRestore`, no host grants any space. */
function withholdGrants() {
  const grant = vi.spyOn(OperationSpace.prototype, 'grant').mockReturnValue(0);
  onTestFinished(() => grant.mockRestore());
  return grant;
}

it('stops a standby update before a device is full, and applies the backup when there is room', async () => {
  const site = await FollowedCluster.start();
  const { cluster } = site;
  const first = site.backUp({ disk0: [1, 1, 1] });
  await site.add();
  await cluster.run(10_000);
  const disks = cluster.machines.map(({ disk }) => disk);
  for (const disk of disks) disk.capacityBytes = disk.usedBytes + 4 * MiB;
  await cluster.run(1000);
  let fullest = 0;
  site.onBlock = () => {
    fullest = Math.max(fullest, ...disks.map((disk) => disk.usedBytes / disk.capacityBytes));
  };
  const id = site.backUp({ disk0: Array.from({ length: 1200 }, () => 2) });
  await cluster.until(() => site.db.problem !== null, 60_000, 200);
  expect(site.db.problem).toContain('has run short of space');
  expect(fullest).toBeGreaterThan(0.9);
  expect(fullest).toBeLessThan(0.98);
  expect(site.db.points.map(({ backup }) => backup)).toEqual([first]);
  await site.expectPointsWhole();
  for (const disk of disks) disk.capacityBytes = 1000 * MiB;
  await site.follow(id);
  expect(await site.read(null)).toEqual({ disk0: [2, 2, 2] });
});

it('undoes a conversion that has waited for a grant until its device was full', async () => {
  const web = await webWithSnapshots(true, { disks: [{ sizeBytes: MiB, bus: 'sata' }] });
  await web.stop();
  const grant = withholdGrants();
  const begun = web.owner.manager.guestConversions.start('web', null);
  await web.cluster.wait(begun);
  await web.cluster.until(() => grant.mock.calls.length > 40, 10_000, 100);
  await web.leaveRoom(-MiB);
  const { error } = await ended(web.cluster, web.owner.manager, begun);
  expect(error).toMatchObject({
    message: expect.stringContaining('has run short of space'),
    todo: expect.stringContaining('Free space'),
  });
  await web.start();
  expect([web.listed(), web.other().vm('web').spec.disks]).toMatchObject([[], [{ bus: 'sata' }]]);
});

it.each([0, 2])(
  'holds back the copy of a live restore, and neither its guest nor the merge, with %i workers',
  async (count) => {
    const web = await RestoredWeb.backedUp({}, { workers: [count, count, count] });
    const grant = withholdGrants();
    web.kept.blockMs = 10;
    await web.restore();
    await web.cluster.run(5000);
    await web.reads();
    expect(web.vm.liveRestore).toMatchObject({ state: 'copying', missingBytes: MiB });
    grant.mockRestore();
    await web.until(() => web.vm.liveRestore === undefined);
    withholdGrants();
    await web.ends();
  },
);

it('paces a live move by its grants, and lets the guest write meanwhile', async () => {
  const web = await WebOnCeph.running();
  const { cluster, manager } = web;
  const { blockCopy } = cluster.machine('host-1').guest('web');
  for (const { disk } of cluster.machines) disk.capacityBytes = disk.usedBytes + 120 * MiB;
  await cluster.run(1000);
  const begun = manager.moveDisk('web', 'disk0', { to: 'builtin' }, null);
  await cluster.wait(begun);
  await cluster.until(() => blockCopy.state === 'copying', 10_000, 10);
  expect(blockCopy.bytesPerSecond).toBeGreaterThan(5 * MiB);
  expect(blockCopy.bytesPerSecond).toBeLessThan(10 * MiB);
  withholdGrants();
  await cluster.until(() => blockCopy.bytesPerSecond === 0, 500, 10);
  expect((await ended(cluster, manager, begun)).error).toBeNull();
  expect(blockCopy.bytesPerSecond).toBeNull();
  await web.writes();
});
