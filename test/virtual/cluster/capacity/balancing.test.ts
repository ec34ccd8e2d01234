// Automatic balancing, on guests whose load is measured by their hosts.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster } from '../../../support/cluster.ts';

const minute = 60_000;

it('moves one VM for a lasting overload, not while off or disarmed, and not back', async () => {
  // Fewer heartbeats make these twenty minutes cheaper.
  const timings = {
    heartbeatIntervalMs: 2000,
    suspectAfterMs: 6000,
    failAfterMs: 10_000,
    leaseDurationMs: 16_000,
    safetyMarginMs: 4000,
  };
  const cluster = await Cluster.started({ hosts: 3, timings, writeIntervalMs: 10_000 });
  const { manager } = cluster.machine('host-3');
  const names = ['a', 'b'];
  for (const name of names) {
    const disks = [{ sizeBytes: 2 ** 22 }];
    const hosts = cluster.machines.map((it) => it.name);
    await cluster.wait(manager.createVm({ name, cpus: 4, memoryBytes: 2 ** 27, disks, hosts }));
    await cluster.wait(manager.startVm(name, { on: hostId('host-1') }));
  }
  const setLoad = (share: number): void => {
    for (const name of names) cluster.world.load(name).setCpuShare(share, cluster.world.time.now());
  };
  const places = (): string => names.map((name) => cluster.running(name)).join(' ');

  setLoad(0.9);
  await cluster.run(4 * minute);
  await cluster.wait(manager.ha.disarm({}));
  await cluster.wait(manager.capacity.balancing.setAutomatic(true));
  await cluster.run(4 * minute);
  expect(places()).toBe('host-1 host-1');

  await cluster.wait(manager.ha.arm());
  await cluster.run(2 * minute);
  setLoad(0.1);
  await cluster.run(1.5 * minute);
  setLoad(0.9);
  await cluster.run(3 * minute);
  expect(places()).toBe('host-1 host-1');
  await cluster.run(1.5 * minute);
  expect(places().split(' ').sort()).toEqual(['host-1', 'host-2']);

  // The user puts the moved VM back, and the other one away and back. Now both are left alone.
  const [moved = '', other = ''] = places() === 'host-2 host-1' ? names : names.toReversed();
  for (const [name, to] of [
    [other, 'host-3'],
    [other, 'host-1'],
    [moved, 'host-1'],
  ] as const) {
    const [migration] = await cluster.wait(manager.migrations.start(name, { to: hostId(to) }));
    await cluster.wait(manager.migrations.wait(migration?.id ?? ''));
  }
  await cluster.run(5 * minute);
  expect(places()).toBe('host-1 host-1');
  expect((await cluster.wait(manager.capacity.balancing.plan())).moves).toHaveLength(1);
  expect(names.map((name) => cluster.boots(name))).toEqual([1, 1]);
});
