// The disks that a restore has replaced come back from the recycle bin. The guests check every block that they read.

import { expect, it } from 'vitest';
import { withDisksNoted } from '../../../../src/model/snapshots/disk-history.ts';
import { onCeph } from '../ceph/web-on-ceph.ts';
import { outdated } from '../live-restore/outdated-web.ts';
import { binOf } from './bin.ts';

it.each([
  { live: true, ceph: false },
  { live: false, ceph: false },
  { live: true, ceph: true },
  { live: false, ceph: true },
])('gives back the disks and snapshots; live: $live, Ceph: $ceph', async ({ live, ceph }) => {
  const request = ceph ? { disks: [onCeph] } : ({ firmware: 'uefi', tpm: true } as const);
  const { web, cluster, done, begin, stored } = await outdated(request, { ceph });
  const bin = binOf(cluster);
  await done(web.manager.snapshots.create('web', { name: 'one' }, null));
  const [{ spec }, former] = [web.vm, stored()];
  await done(begin({ live, removeSnapshots: true }));
  if (live) {
    expect(bin.names()).toEqual([]);
    await web.ends();
    await web.stop();
  }
  await cluster.run(12_000);
  expect(bin.at().bin.list()).toMatchObject([{ kind: 'restore', name: 'web', disks: ['disk0'] }]);
  const { binItem } = await bin.restore();
  const { generation, version } = web.vm.spec;
  expect(web.vm.spec).toEqual({ ...withDisksNoted(spec), generation, version });
  await bin.settled(bin.at().bin.purge(binItem!.id));
  expect(stored()).toEqual(former);
  await web.start();
  await web.writes();
  await done(web.manager.snapshots.revert('web', 'one', false, null));
  await web.writes();
});

it.each([
  { live: true, ceph: false },
  { live: false, ceph: false },
  { live: true, ceph: true },
  { live: false, ceph: true },
])(
  'keeps a removed disk whose snapshots it takes; live: $live, Ceph: $ceph',
  async ({ live, ceph }) => {
    const { web, cluster, done, begin } = await outdated(ceph ? { disks: [onCeph] } : {}, { ceph });
    const bin = binOf(cluster);
    await done(web.manager.addDisk('web', ceph ? onCeph : { sizeBytes: 2 ** 20 }, null));
    await done(web.manager.snapshots.create('web', { name: 'one' }, null));
    await web.start();
    await web.writes();
    await web.stop();
    await done(web.manager.removeDisk('web', 'disk1', null));
    await bin.settled(bin.at().bin.setKeep(0));
    const refused = await cluster.wait(begin({ live, removeSnapshots: true }));
    await expect(cluster.wait(web.manager.tasks.resultOf(refused))).rejects.toThrow(
      'disk web/disk1',
    );
    await bin.settled(bin.at().bin.setKeep(3_600_000));
    await done(begin({ live, removeSnapshots: true }));
    if (live) await web.ends().then(() => web.stop());
    await cluster.run(12_000);
    await expect(bin.restore('web/disk1')).rejects.toThrow('undo that one first');
    await bin.restore();
    await bin.restore('web/disk1');
    await web.start();
    await web.writes();
  },
);

it('keeps a disk that was added since, unless snapshots have it', async () => {
  const { web, cluster, done, begin } = await outdated();
  const bin = binOf(cluster);
  await done(begin({ live: false }));
  await done(web.manager.addDisk('web', { sizeBytes: 2 ** 20 }, null));
  await done(web.manager.snapshots.create('web', { name: 'later' }, null));
  await expect(bin.restore()).rejects.toThrow('snapshots of its disk1');
  await done(web.manager.snapshots.remove('web', 'later', null));
  await bin.restore();
  expect(web.vm.spec.disks.map(({ name }) => name)).toEqual(['disk0', 'disk1']);
  await web.start();
  await web.writes();
});
