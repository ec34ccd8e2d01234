// A VM whose lease has lapsed is started elsewhere, also where its guest was stopped by its guard or while it came up: as long
// as nobody says that it stands, a voter that its host still reaches keeps its lock.

import { expect, it, vi } from 'vitest';
import { HoldfastError } from '../../../../src/model/errors.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { GuestHandle } from '../../../../src/simulator/world/guest/guest-handle.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { firstOf, slowWrites } from '../../../support/effort.ts';
import { mustBeCalled } from '../../../support/must-happen.ts';

it.each(
  firstOf(2, [
    [0, 100],
    [4000, 300],
    [4000, 0],
    [2600, 100],
  ]),
)(
  'host-5 loses one voter of the two that are left (comes up in %d ms, cut after %d ms)',
  async (ms, cutMs) => {
    const cluster = await Cluster.started({ hosts: 5, writeIntervalMs: slowWrites(1000) });
    await cluster.makeWeb(
      {
        disks: [{ sizeBytes: 4 * MiB }],
        affinity: { hosts: ['host-1', 'host-5'].map(hostId) },
      },
      'host-4',
    );
    const { manager } = cluster.machine('host-4');
    await cluster.wait(manager.startVm('web', { on: hostId('host-1') }));
    await cluster.until(() => manager.vm('web').protection.status === 'protected', 10_000);
    cluster.machine('host-5').virtual.comesUpMs = ms;
    cluster.machine('host-1').crash();
    await cluster.until(
      () => cluster.points.filter((p) => p.at === 'guest.starting').length === 2,
      30_000,
    );
    await cluster.run(cutMs);
    cluster.world.block('storage', 'host-5', 'host-3');
    cluster.world.block('storage', 'host-3', 'host-5');
    await cluster.run(60_000);
    expect(cluster.running('web')).toHaveLength(1);
    expect(cluster.running('web')).not.toEqual(['host-5']);
  },
);

it('its guard does not answer when the lease lapses, and stops it by itself', async () => {
  const cluster = await Cluster.started({ hosts: 5, writeIntervalMs: slowWrites(1000) });
  await cluster.makeWeb({ disks: [{ sizeBytes: 4 * MiB }] }, 'host-4');
  const { manager } = cluster.machine('host-4');
  await cluster.wait(manager.startVm('web', { on: hostId('host-5') }));
  await cluster.until(() => manager.vm('web').protection.status === 'protected', 10_000);
  cluster.machine('host-1').crash();
  await cluster.run(10_000);
  expect(cluster.running('web')).toEqual(['host-5']);
  const spy = mustBeCalled(vi.spyOn(GuestHandle.prototype, 'pause')).mockRejectedValueOnce(
    new HoldfastError('timeout', 'the guard did not answer: pause'),
  );
  cluster.world.block('storage', 'host-5', 'host-3');
  cluster.world.block('storage', 'host-3', 'host-5');
  await cluster.run(60_000);
  spy.mockRestore();
  expect(cluster.running('web')).toHaveLength(1);
  expect(cluster.running('web')).not.toEqual(['host-5']);
});
