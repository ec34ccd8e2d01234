// The images of a removed VM stay in their pool, until the VM is purged.

import { expect, it, vi } from 'vitest';
import { MiB, onCeph, storage, WebOnCeph } from '../ceph/web-on-ceph.ts';
import { binOf } from './bin.ts';

async function removedWeb() {
  const web = await WebOnCeph.running();
  const bin = binOf(web.cluster);
  await bin.stop();
  await bin.remove();
  return { web, bin, cluster: web.cluster, images: () => [...web.ceph.images.keys()] };
}

it('brings a VM back with its image, and deletes the image with the item', async () => {
  const { cluster, bin, images } = await removedWeb();
  cluster.machine('host-1').crash();
  await cluster.run(15_000);
  await bin.restore();
  await bin.runs();
  await bin.stop();
  await bin.remove();
  expect(images()).toHaveLength(1);
  await bin.settled(bin.at().bin.purge('web'));
  expect(images()).toEqual([]);
});

it('does not bring back a VM whose image was deleted', async () => {
  const { web, bin } = await removedWeb();
  web.ceph.images.clear();
  await expect(bin.restore()).rejects.toThrow('cannot come back without its disk0');
  await bin.settled(bin.at().bin.purge('web'));
  expect(bin.names()).toEqual([]);
});

it('is left out by a recovery from the pool', async () => {
  const { cluster, bin } = await removedWeb();
  await cluster.run(5000);
  const recover = (request: object) =>
    bin.settled(bin.at().recoverFromStorage(storage, request, () => {}));
  expect(await recover({})).toMatchObject({
    vms: [],
    skipped: [{ reason: expect.stringContaining('was removed') }],
  });
  expect((await recover({ vms: ['web'] })).vms[0]?.refusal).toContain('holdfast bin restore');
  await bin.restore();
  await cluster.run(5000);
  expect((await recover({})).vms).toMatchObject([{ outcome: 'present' }]);
});

it.each(['nearly full', 'full'])('gives way when the pool is %s', async (state) => {
  const { web, cluster, bin, images } = await removedWeb();
  await cluster.run(30_000);
  expect(bin.names()).toEqual(['web']);
  const { data } = web.ceph.image(images()[0] ?? '');
  if (state === 'full') web.ceph.rados.setFull(true);
  else vi.spyOn(data, 'heldBytes', 'get').mockReturnValue(0.9 * web.ceph.capacityBytes);
  await cluster.until(() => images().length === 0, 30_000);
  expect(bin.events('bin.gaveWay')).toEqual([expect.stringContaining('is nearly full')]);
});

it('goes with its storage only if that is removed with purge', async () => {
  const { bin, images } = await removedWeb();
  await expect(bin.settled(bin.at().storages.remove(storage))).rejects.toThrow('VM web');
  expect(bin.names()).toEqual(['web']);
  await bin.settled(bin.at().storages.remove(storage, true));
  expect([bin.names(), images()]).toEqual([[], []]);
});

it('keeps an adopted image from other VMs until it is purged', async () => {
  const { cluster, ceph } = await WebOnCeph.empty();
  const bin = binOf(cluster);
  ceph.addImage('legacy', 8 * MiB);
  const legacy = { storage, image: 'legacy' };
  await cluster.makeWeb({ disks: [onCeph, legacy] });
  await cluster.makeWeb({ name: 'db', disks: [onCeph] });
  await bin.remove();
  const refusal = { details: { kind: 'needs-purge' } };
  await expect(cluster.makeWeb({ name: 'next', disks: [legacy] })).rejects.toMatchObject(refusal);
  await expect(cluster.wait(bin.at().addDisk('db', legacy, null))).rejects.toMatchObject(refusal);
  await bin.settled(bin.at().bin.purge('web'));
  await cluster.makeWeb({ name: 'next', disks: [legacy] });
});

it('does not undo a revert whose RBD snapshot was deleted', async () => {
  const { cluster, ceph } = await WebOnCeph.running();
  const bin = binOf(cluster);
  const done = async (begun) => bin.settled(bin.at().tasks.resultOf(await cluster.wait(begun)));
  await done(bin.at().snapshots.create('web', { name: 'one' }, null));
  await bin.stop();
  await done(bin.at().snapshots.revert('web', 'one', true, null));
  const [{ snapshots }] = ceph.images.values();
  snapshots.delete([...snapshots.keys()].at(-1));
  await expect(bin.restore()).rejects.toThrow('has lost its snapshot');
  await bin.runs();
});

it('gives up the reverts that have an image, for the removal of its storage', async () => {
  const { cluster, ceph } = await WebOnCeph.empty();
  const bin = binOf(cluster);
  const done = async (begun) => bin.settled(bin.at().tasks.resultOf(await cluster.wait(begun)));
  await cluster.makeWeb({ disks: [{ sizeBytes: MiB, storage: 'builtin' }] });
  await done(bin.at().snapshots.create('web', { name: 'one' }, null));
  await done(bin.at().addDisk('web', onCeph, null));
  await done(bin.at().snapshots.create('web', { name: 'two' }, null));
  await done(bin.at().snapshots.revert('web', 'two', true, null));
  await done(bin.at().snapshots.revert('web', 'one', true, null));
  await bin.settled(bin.at().storages.remove(storage, true));
  await cluster.run(15_000);
  expect([bin.names(), ceph.images.size]).toEqual([[], 0]);
});
