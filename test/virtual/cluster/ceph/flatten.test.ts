// What can happen to a running VM while one of its disks is flattened.

import { expect, it, vi } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { ImageSession } from '../../../../src/simulator/world/ceph/session.ts';
import { linksOf } from './links.ts';
import { MiB, onCeph, WebOnCeph } from './web-on-ceph.ts';

/** The linked clone `web` runs on host-1. */
async function linked() {
  const web = await WebOnCeph.empty();
  const { cluster, manager, ceph } = web;
  const links = linksOf(web);
  await cluster.wait(manager.createVm({ name: 'parent', memoryBytes: 96 * MiB, disks: [onCeph] }));
  await cluster.run(500);
  await links.done(manager.cloneVm('parent', { name: 'web' }, null));
  await cluster.wait(manager.startVm('web', { on: hostId('host-1') }));
  await cluster.run(3000);
  async function flatten() {
    ceph.delaysMs.set('flatten', 4000);
    const task = await cluster.wait(manager.flattenDisk('web', 'disk0', null));
    await cluster.until(() => links.callsOf('flatten') > 0, 5000, 1);
    return task;
  }
  return { ...links, web, flatten };
}

it.each(['daemon', 'worker'])(
  'lets the guest write soon after the death of a %s that owns the exclusive lock',
  async (what) => {
    const { web, cluster, manager, ceph, imageOf, flatten, ended } = await linked();
    const task = await flatten();
    const image = imageOf('web');
    const client = ceph.watchers(image).find(({ guest }) => guest === null)!;
    // It has taken the lock because the guest had not written yet, and does not answer the guest's request for it.
    image.lockOwner = client;
    image.watches.get(client)!.writesInFlight = Infinity;
    if (what === 'daemon') {
      cluster.machine('host-1').killDaemon();
      await cluster.machine('host-1').boot();
    } else {
      vi.spyOn(ImageSession.prototype, 'close').mockImplementationOnce(() => {});
      await cluster.wait(manager.tasks.cancel(task.id));
      await ended(Promise.resolve(task));
    }
    await cluster.run(3000);
    await web.expectUndisturbed();
  },
);

it('ends the flatten on the target of a migration', async () => {
  const { web, cluster, manager, flatten, done, depthOf } = await linked();
  const task = await flatten();
  await cluster.wait(manager.migrations.start('web', { to: hostId('host-3') }));
  await done(Promise.resolve(task));
  await cluster.until(() => cluster.running('web').join() === 'host-3', 20_000);
  await web.writes();
  expect([depthOf('web'), cluster.boots('web')]).toEqual([undefined, 1]);
});

it('fails over during a flatten, which can then be repeated', async () => {
  const { web, cluster, manager, flatten, done, depthOf } = await linked();
  await flatten();
  cluster.machine('host-1').crash();
  await web.restarted(15_000);
  await done(manager.flattenDisk('web', 'disk0', null));
  expect(depthOf('web')).toBeUndefined();
});
