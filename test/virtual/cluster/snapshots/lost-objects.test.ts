// A VM with snapshots needs only what its guest reads, and has a way out when a disk is lost.

import { expect, it } from 'vitest';
import { uefiBuilds } from '../../../../src/model/vm/firmware.ts';
import { diskName } from '../../../../src/model/vm/vm.ts';
import { followed } from '../../../../src/storage/repair/policy-change.ts';
import { offer } from '../vm/support.ts';
import { MiB, webWithSnapshots } from './web-with-snapshots.ts';

const single = { failuresToTolerate: 0, stripes: 1 };

const guestOf = ({ owner }: Awaited<ReturnType<typeof webWithSnapshots>>) =>
  [...owner.guests.values()][0];

/** It is off, has the snapshots `a` and `b`, and the only host of its disk1 is down. */
async function withLostDisk(forcesQcow2 = false) {
  const request = {
    disks: [{ sizeBytes: MiB }, { sizeBytes: MiB, policy: single }],
    objectHosts: { disk1: ['host-2'] },
  };
  const web = await webWithSnapshots(true, request, undefined, { forcesQcow2 });
  for (const name of ['a', 'b']) {
    await web.create(name);
    await web.writes();
  }
  await web.stop();
  const lost = web.cluster.machine('host-2');
  lost.crash();
  await web.cluster.run(4000);
  await expect(web.start()).rejects.toThrow('disk1');
  return { ...web, lost, manager: web.owner.manager };
}

it('starts without a disk that is made optional, and plugs in its whole chain later', async () => {
  const web = await withLostDisk();
  const { cluster, manager } = web;
  await cluster.wait(manager.setRequired('web', 'disk1', false));
  await web.start();
  expect(await web.outcome(web.snapshots().revert('web', 'b', true, null))).toContain('disk1');
  await web.lost.boot();
  await cluster.until(
    () => manager.events().some(({ type }) => type === 'vm.diskAttached'),
    20_000,
  );
  await web.writes();
  await web.remove('a');
  await web.create('c');
  await web.revert('b');
  await web.writes();
});

it.each([false, true])(
  'resumes a guest that was suspended without the disk, and plugs in its whole chain then (qcow2: %s)',
  async (isQcow2) => {
    const web = await withLostDisk(isQcow2);
    const { cluster, manager } = web;
    await cluster.wait(manager.setRequired('web', 'disk1', false));
    await web.start();
    expect(await web.outcome(manager.suspendVm('web', null))).toBeNull();
    await web.lost.boot();
    await cluster.run(10_000);
    await cluster.wait(manager.startVm('web', { on: web.owner.name, onlyIfSuspended: true }));
    await cluster.until(() => guestOf(web).diskNames.includes('disk1'), 20_000);
    expect(guestOf(web).layers.names.disk1 ?? []).toHaveLength(isQcow2 ? 2 : 0);
    await web.writes();
  },
);

it.each([false, true])(
  'takes a snapshot of a disk that the guest has just let go of only with overlays (qcow2: %s)',
  async (forcesQcow2) => {
    const web = await webWithSnapshots(true, {}, undefined, { forcesQcow2 });
    guestOf(web).os.keepDisks(Number.POSITIVE_INFINITY);
    expect(await web.outcome(web.owner.manager.removeDisk('web', 'disk1', null))).not.toBeNull();
    guestOf(web).os.endDelays();
    await web.cluster.until(() => !guestOf(web).diskNames.includes('disk1'), 5000, 1);
    const snapshot = web.snapshots().create('web', { name: 'a' }, null);
    expect(await web.outcome(snapshot)).toEqual(
      forcesQcow2 ? expect.stringContaining('does not have disk1') : null,
    );
    await web.cluster.until(() => guestOf(web).diskNames.includes('disk1'), 20_000);
    if (forcesQcow2) await web.create('a');
    await web.writes();
    await web.revert('a');
    await web.writes();
  },
);

it('starts after the lost disk is removed, and reverts once the snapshots have given it up', async () => {
  const web = await withLostDisk();
  expect(await web.outcome(web.snapshots().remove('web', 'b', null))).toContain('disk1');
  await web.removeDisk('disk1');
  await web.start();
  await web.remove('b', true);
  expect(await web.outcome(web.snapshots().revert('web', 'a', true, null))).toContain('disk1');
  await web.removeDisk('disk1', true);
  await web.revert('a');
  await web.writes();
  expect(web.objects()).toEqual(['disk0', 'disk0+']);
});

it('skips a missing optional disk, which a revert then leaves as it is', async () => {
  const web = await webWithSnapshots(false, {
    disks: [
      { sizeBytes: MiB, policy: single },
      { sizeBytes: MiB, policy: single, required: false },
    ],
    objectHosts: { disk0: ['host-1'], disk1: ['host-2'] },
  });
  const { cluster } = web;
  cluster.machine('host-2').crash();
  await cluster.run(4000);
  await web.create('a');
  await cluster.machine('host-2').boot();
  await cluster.run(2000);
  await web.start();
  await web.create('b');
  await web.writes();
  await web.revert('a', true);
  await web.writes();
  await cluster.until(() => web.objects().join() === 'disk0,disk0+,disk1', 20_000);
});

it('passes each policy on to saved memory and firmware state, and needs neither', async () => {
  const web = await webWithSnapshots(
    true,
    { firmware: 'uefi', hosts: undefined, policy: single, disks: [{ sizeBytes: MiB }] },
    (cluster) => {
      for (const { name } of cluster.machines) offer(cluster, name, { firmwares: uefiBuilds });
    },
  );
  const { cluster, owner } = web;
  await web.done(web.snapshots().create('web', { memory: true }, null));
  await cluster.wait(
    owner.manager.setDiskPolicy('web', 'disk0', { failuresToTolerate: 1, stripes: 2 }),
  );
  const { id, objects } = owner.manager.vm('web');
  const kindOf = (name: string) => name.replace(/-s\d+$/, '+');
  const policies = objects
    .filter(({ name }) => /-s\d+$/.test(name))
    .map(({ name, policy }) => `${kindOf(name)} ${policy.failuresToTolerate}/${policy.stripes}`);
  expect(policies.sort()).toEqual(['disk0+ 1/2', 'efivars+ 1/1', 'memory+ 1/2']);
  const record = cluster.ledger.namespace(id)!;
  const optional = record.optional?.map((object) => kindOf(diskName(record, object)));
  expect(optional?.sort()).toEqual(['efivars+', 'memory+']);
  const { optional: _, ...ofOlderRelease } = record;
  expect(followed(ofOlderRelease, []).optional).toEqual(record.optional);
});

it('replaces a lost layer in a revert', async () => {
  const web = await webWithSnapshots(false, {
    disks: [{ sizeBytes: MiB, policy: single }],
    objectHosts: { disk0: ['host-1'] },
  });
  const { cluster } = web;
  const lost = cluster.machine('host-2');
  await web.leaveRoom(-MiB);
  lost.disk.capacityBytes *= 2;
  await cluster.run(600);
  await web.create('a');
  await web.leaveRoom(100 * MiB);
  lost.crash();
  await cluster.run(4000);
  await expect(web.start()).rejects.toThrow('disk0-s');
  await web.revert('a');
  await web.start();
});
