// RBD images are created and removed with their VMs, whatever is interrupted. Adopted ones are left alone.

import { expect, it } from 'vitest';
import type { VmDefinition } from '../../../../src/manager/api.ts';
import { cephDefinition } from '../../../../src/simulator/world/ceph/ceph.ts';
import { MiB, onCeph, storage, WebOnCeph } from './web-on-ceph.ts';

const request = { name: 'web', memoryBytes: 96 * MiB };

it('a VM mixes kinds of disks, and takes only the images that it created with it', async () => {
  const web = await WebOnCeph.empty();
  const { cluster, ceph, manager } = web;
  ceph.addImage('legacy', 8 * MiB);
  await cluster.runWeb({ disks: [onCeph, { sizeBytes: 4 * MiB }, { storage, image: 'legacy' }] });
  const { id, spec } = manager.vm('web');
  expect(spec.disks).toMatchObject([
    { storage, image: `holdfast-${id}-disk0` },
    { policy: { failuresToTolerate: 1 } },
    { image: 'legacy', sizeBytes: 8 * MiB, adopted: true },
  ]);
  await web.writes();
  const seen = JSON.stringify([manager.vm('web'), manager.status(), cluster.log]);
  expect(seen).not.toContain(cephDefinition.key);

  const twin = { ...request, name: 'twin', disks: [{ storage, image: 'legacy' }] };
  await expect(cluster.wait(manager.createVm(twin))).rejects.toThrow('already used by VM web');

  // The watches of the killed guest would keep its images in use.
  await cluster.wait(manager.stopVm('web', { force: true }));
  await cluster.wait(manager.removeVm('web'));
  expect([...ceph.images.keys()]).toEqual(['legacy']);
  await cluster.wait(manager.createVm(twin));
});

it('refuses what cannot work, and leaves nothing behind', async () => {
  const { cluster, ceph, manager } = await WebOnCeph.empty();
  const create = (disk: object) => cluster.wait(manager.createVm({ ...request, disks: [disk] }));
  await expect(create({ ...onCeph, storage: 'slow' })).rejects.toThrow('no storage named slow');
  await expect(create({ storage, image: 'lost' })).rejects.toThrow('has no image lost');
  await expect(create({ image: 'lost' })).rejects.toThrow('an image needs its storage');
  await expect(create({ ...onCeph, policy: 'mirror' })).rejects.toThrow('disks[0].policy');
  ceph.rados.setFull(true);
  await expect(create(onCeph)).rejects.toMatchObject({ code: 'disk-full' });
  expect([manager.vms(), ceph.images.size]).toEqual([[], 0]);
});

it('other hosts remove the images of a creation whose host has died', async () => {
  const { cluster, ceph, manager } = await WebOnCeph.empty();
  const creator = cluster.machine('host-1');
  creator.manager.createVm({ ...request, disks: [onCeph, onCeph] }).catch(() => undefined);
  await cluster.until(() => ceph.images.size === 1, 5000, 0.05);
  creator.crash();
  await cluster.until(() => manager.vms().length === 0, 20_000);
  expect(ceph.images.size).toBe(0);
});

it('removes an image whose creation takes effect after it has timed out', async () => {
  const { cluster, ceph, manager } = await WebOnCeph.empty();
  ceph.delaysMs.set('create', 8000);
  const created = cluster.wait(manager.createVm({ ...request, disks: [onCeph] }));
  await expect(created).rejects.toMatchObject({ code: 'storage-unavailable' });
  await cluster.until(() => ceph.images.size === 1, 5000);
  await cluster.until(() => ceph.images.size === 0, 31_000);
});

it('`apply` adopts an image once, and never moves or replaces a disk', async () => {
  const { cluster, ceph, manager } = await WebOnCeph.empty();
  ceph.addImage('legacy', 8 * MiB);
  const legacy = { storage, image: 'legacy' };
  const web = { ...request, disks: [onCeph, legacy] };
  const plan = async (...definitions: VmDefinition[]) =>
    (await cluster.wait(manager.planVms(definitions))).map(
      ({ action, refusals }) => refusals[0]?.message ?? action,
    );
  expect(
    await plan(web, { ...web, name: 'new', disks: [onCeph] }, { ...web, name: 'twin' }),
  ).toEqual(['create', 'create', 'The image ceph/legacy is also in the definition of VM web']);
  expect([...ceph.images.keys()]).toEqual(['legacy']);
  await cluster.wait(manager.createVm(web));
  expect(await plan(web)).toEqual(['none']);
  expect(await plan({ ...web, disks: [{ ...onCeph, storage: 'builtin' }, legacy] })).toEqual([
    expect.stringContaining('disk0 is on storage ceph'),
  ]);
  expect(await plan({ ...web, disks: [onCeph, { storage, image: 'other' }] })).toEqual([
    'disk1 is not image other, and cannot become it',
  ]);
});
