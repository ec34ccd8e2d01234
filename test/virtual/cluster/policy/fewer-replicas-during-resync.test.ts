// A disk with three copies shall have two, while one of them is brought up to date and the device of another is dead.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { firstOf } from '../../../support/effort.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

it.each(
  firstOf(1, [
    ['host-2', 'host-3'],
    ['host-3', 'host-2'],
  ]),
)('keeps the copy that returns (%s has a dead device, %s returns)', async (dead, returning) => {
  const devices = [{ name: 'nvme', class: 'fast', diskBytes: 2 ** 30 }] as const;
  const cluster = new Cluster({ hosts: 5, devices });
  cluster.hideHoles();
  await cluster.start();
  const policy = { failuresToTolerate: 2, stripes: 1, deviceClass: 'fast' } as const;
  await cluster.makeWeb({
    disks: [{ sizeBytes: 64 * MiB }],
    policy,
    hosts: cluster.machines.map(({ name }) => name),
  });
  const { manager } = cluster.machine('host-1');
  await cluster.wait(manager.startVm('web', { on: hostId('host-1') }));
  cluster.workload.blocks = 64;
  await cluster.run(5000);
  const states = () =>
    manager.object('web/disk0').components.map(({ host, state }) => `${host} ${state}`);
  cluster.machine(dead).virtual.device('nvme').disk.isFailed = true;
  cluster.machine(returning).crash();
  await cluster.run(30_000);
  cluster.machine(returning).virtual.device('nvme').disk.slowerByMs = 100;
  await cluster.machine(returning).boot();
  await cluster.run(1500);
  await cluster.wait(manager.setDiskPolicy('web', 'disk0', { ...policy, failuresToTolerate: 1 }));
  await cluster.run(10_000);
  cluster.machine(returning).virtual.device('nvme').disk.slowerByMs = 0;
  // much less than `repairDelay`
  await settlesWithin(cluster, 300_000, () => {
    expect(states().filter((one) => one.endsWith(' active'))).toHaveLength(2);
  });
});
