// An orphaned guest on a host that has lost the lock is not the VM: users and HA go by the guest that holds it.

import { afterEach, expect, it, vi } from 'vitest';
import { HoldfastError } from '../../../../src/model/errors.ts';
import { GuestHandle } from '../../../../src/simulator/world/guest/guest-handle.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { mustBeCalled } from '../../../support/must-happen.ts';

const others = ['host-2', 'host-3', 'host-4', 'host-5'];
afterEach(() => void vi.restoreAllMocks());

/** `web` was restarted elsewhere, and its old guest cannot be ended on host-1, which only the HA network reaches. */
async function restarted(): Promise<Cluster> {
  const cluster = await Cluster.started({ hosts: 5 });
  await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }] });
  const unended = new HoldfastError('timeout', 'processes of VM web do not end');
  const { epoch } = cluster.machine('host-1').guest('web');
  const { kill } = GuestHandle.prototype;
  mustBeCalled(vi.spyOn(GuestHandle.prototype, 'kill')).mockImplementation(function (
    this: GuestHandle,
  ) {
    return this.epoch === epoch ? Promise.reject(unended) : kill.call(this);
  });
  cluster.world.partition('storage', [['host-1'], others]);
  await cluster.until(() => cluster.running('web').some((host) => host !== 'host-1'), 30_000);
  await cluster.run(5000);
  return cluster;
}

it('is not shown, and not switched off in place of the VM', async () => {
  const cluster = await restarted();
  const { manager } = cluster.machine('host-3');
  const [host] = cluster.running('web');
  expect(manager.vm('web')).toMatchObject({ power: 'running', host });
  expect(manager.status().vms.running).toBe(1);
  await cluster.wait(manager.stopVm('web', { force: true }));
  await cluster.run(5000);
  expect(manager.vm('web').power).toBe('off');
  cluster.world.heal('storage');
  await cluster.run(60_000);
  expect(cluster.running('web')).toEqual([]);
});

/** The same after the split. */
async function restartedBesideRemnant(): Promise<Cluster> {
  const cluster = await restarted();
  cluster.world.heal('storage');
  await cluster.run(5000);
  return cluster;
}

it('does not hide that the VM is gone, though it can not be ended', async () => {
  const cluster = await restartedBesideRemnant();
  const [host = ''] = cluster.running('web');
  cluster.machine(host).crash();
  await cluster.until(() => cluster.running('web').length === 1, 20_000);
});

it('keeps nobody from saying that the VM shall stay off', async () => {
  const cluster = await restartedBesideRemnant();
  const broken = new HoldfastError('guest-failed', 'its definition is broken');
  for (const { virtual } of cluster.machines) virtual.startFailure = broken;
  const [host = ''] = cluster.running('web');
  cluster.machine(host).crash();
  await cluster.run(20_000);
  const { manager } = cluster.machine('host-1');
  await cluster.wait(manager.stopVm('web', { force: false }));
  await cluster.until(() => manager.vm('web').protection.status === 'unprotected', 10_000);
});

it('does not go on under a newer lock of its host', async () => {
  const cluster = await restarted();
  cluster.world.heal('storage');
  await cluster.run(5000);
  const { manager } = cluster.machine('host-1');
  await cluster.wait(manager.stopVm('web', { force: true }));
  await cluster.run(3000);
  expect(manager.vm('web').power).toBe('off');
  // host-1 has the lock for a disk that it serves, and is cut off for a moment.
  const service = await cluster.wait(
    manager.serveDisk('web', {
      disk: 'disk0',
      socket: '/s/web.sock',
      readOnly: false,
      onEnded() {},
    }),
  );
  await cluster.run(2000);
  cluster.world.partition('storage', [['host-1'], others]);
  await cluster.run(3500);
  cluster.world.heal('storage');
  await cluster.run(3000);
  await cluster.wait(service.close());
  await cluster.run(200);
  await cluster.wait(
    cluster.machine('host-2').manager.startVm('web', { on: cluster.machine('host-2').name }),
  );
  await cluster.run(2000);
  expect(cluster.running('web')).toEqual(['host-2']);
});
