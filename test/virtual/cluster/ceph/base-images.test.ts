// Disks on Ceph that are linked to the base image of a library image.

import { expect, it } from 'vitest';
import type { DiskRequest } from '../../../../src/manager/api.ts';
import { Control } from '../../../../src/model/operations/control.ts';
import type { ServedDisk } from '../../../../src/ports/guests.ts';
import { connectOnce } from '../../../../src/simulator/world/copies/connection.ts';
import { linksOf } from './links.ts';
import { MiB, storage, WebOnCeph } from './web-on-ceph.ts';

const sizeBytes = 8 * MiB;
const offsets = [0, 3 * MiB, 7 * MiB];
const fromLibrary = { from: 'image:debian', storage };
const request = (name: string, disk: DiskRequest = {}) => ({
  name,
  memoryBytes: 96 * MiB,
  disks: [{ ...fromLibrary, ...disk }],
});

async function library() {
  const links = linksOf(await WebOnCeph.empty());
  const { cluster, manager, ceph } = links;
  async function addImage(value: number): Promise<void> {
    const facts = { name: 'debian', kind: 'disk', sizeBytes, source: 'debian.raw' } as const;
    const work = await cluster.wait(manager.images.begin(facts));
    const { socket, name } = work.disks[0] as ServedDisk;
    const { streams } = cluster.machine('host-2').virtual;
    const client = await cluster.wait(connectOnce(streams, socket, name));
    for (const at of offsets)
      await cluster.wait(client.write(at, new Uint8Array(4096).fill(value)));
    work.finish();
    await cluster.wait(work.done);
    await cluster.run(500);
  }
  await addImage(1);
  return {
    ...links,
    addImage,
    create: (name: string, disk?: DiskRequest) =>
      cluster.wait(manager.createVm(request(name, disk)), 120_000),
    bases: () => [...ceph.images.keys()].filter((name) => name.includes('-base-')),
    contentOf: (vm: string, index = 0) =>
      offsets.map((at) => links.imageOf(vm, index).data.bytesAt(at, 1)[0]),
  };
}

it('fills one base for all hosts at once, and links larger and added disks to it', async () => {
  const it = await library();
  const { cluster, manager, ceph } = it;
  ceph.delaysMs.set('write', 300);
  await cluster.wait(
    Promise.all(
      cluster.machines.flatMap((one) =>
        ['a', 'b'].map((name) => one.manager.createVm(request(`${name}-${one.name}`))),
      ),
    ),
  );
  expect([it.bases().length, it.callsOf('createSnapshot')]).toEqual([1, 1]);
  const writes = it.callsOf('write');
  await it.create('large', { sizeBytes: 20 * MiB });
  await it.done(manager.addDisk('large', fromLibrary, null));
  expect([it.callsOf('write'), it.imageOf('large').sizeBytes]).toEqual([writes, 20 * MiB]);
  for (const { name } of manager.vms())
    expect([it.depthOf(name), it.contentOf(name)]).toEqual([1, [1, 1, 1]]);
  expect([it.depthOf('large', 1), it.contentOf('large', 1)]).toEqual([1, [1, 1, 1]]);
  await cluster.run(40_000);
  expect(manager.status().warnings).toEqual([]);
  expect(manager.images.show('debian').state).toBe('ready');
});

it('makes no base for a full copy', async () => {
  const it = await library();
  await it.create('a', { full: true });
  await it.done(it.manager.addDisk('a', { ...fromLibrary, full: true }, null));
  expect([it.bases(), it.depthOf('a'), it.depthOf('a', 1)]).toEqual([[], undefined, undefined]);
  expect([it.contentOf('a'), it.contentOf('a', 1)].flat()).toEqual([1, 1, 1, 1, 1, 1]);
});

it('removes the base with its image, and gives a new image of that name its own', async () => {
  const it = await library();
  await it.create('old');
  await it.cluster.wait(it.manager.images.remove('debian'));
  expect(it.bases()).toEqual([]);
  await it.addImage(2);
  await it.create('new');
  expect([it.contentOf('old')[0], it.contentOf('new')[0]]).toEqual([1, 2]);
});

it('fills a base again that was deleted in Ceph', async () => {
  const it = await library();
  await it.create('a');
  it.ceph.images.delete(it.bases()[0] as string);
  await it.create('b');
  expect([it.bases().length, it.contentOf('b')]).toEqual([1, [1, 1, 1]]);
});

it.each(['create', 'write', 'createSnapshot'])(
  'never uses a base whose host has died at %s',
  async (call) => {
    const it = await library();
    const { cluster, ceph } = it;
    ceph.delaysMs.set(call, 300);
    void cluster.machine('host-1').manager.createVm(request('lost'));
    await cluster.until(() => it.callsOf(call) > 0, 5000, 1);
    cluster.machine('host-1').crash();
    await cluster.run(1000);
    const [unfinished] = it.bases();
    await cluster.wait(it.manager.createVm({ ...request('a'), allowDegraded: true }), 120_000);
    expect([it.bases().length, it.contentOf('a')]).toEqual([1, [1, 1, 1]]);
    expect([unfinished === undefined, it.bases()[0] === unfinished]).toEqual([false, false]);
  },
);

it('keeps the image during a filling, and leaves nothing of a cancelled one', async () => {
  const it = await library();
  const { cluster, manager, ceph } = it;
  ceph.delaysMs.set('write', 2000);
  const control = new Control();
  const created = manager.createVm(request('a'), { control, progress() {} }).catch(String);
  await cluster.until(() => it.callsOf('write') > 0, 5000, 1);
  await expect(cluster.wait(manager.images.remove('debian'))).rejects.toThrow('is being copied');
  control.cancel();
  expect(await cluster.wait(created)).toMatch('cancelled');
  await cluster.until(() => ceph.images.size === 0, 30_000);
  expect(manager.vms()).toEqual([]);
});

it('removes a storage with its bases once no VM has a disk there', async () => {
  const it = await library();
  const { cluster, manager, ceph } = it;
  await it.create('a');
  await expect(cluster.wait(manager.storages.remove(storage))).rejects.toThrow(/disks of VM a$/);
  expect(it.bases()).toHaveLength(1);
  await cluster.wait(manager.removeVm('a'));
  await cluster.wait(manager.storages.remove(storage));
  expect(ceph.images.size).toBe(0);
  await cluster.wait(manager.images.remove('debian'));
});

it.each([
  ['forbidden', { storages: ['builtin'] }],
  ['quota-exceeded', { storages: ['*'], quota: { diskBytes: 4 * MiB } }],
])('fills no base for a project that may not have the disk: %s', async (code, limits) => {
  const it = await library();
  const { cluster, manager } = it;
  await cluster.wait(manager.projects.create('shop', limits));
  await cluster.run(500);
  const inShop = { ...request('a'), project: 'shop' };
  await expect(cluster.wait(manager.createVm(inShop))).rejects.toMatchObject({ code });
  expect(it.bases()).toEqual([]);

  await cluster.wait(manager.createVm({ ...inShop, disks: [{ sizeBytes: MiB }] }));
  await cluster.run(500);
  const added = await it.ended(manager.addDisk('a', fromLibrary, null));
  expect([added.error?.code, it.bases()]).toEqual([code, []]);
});
