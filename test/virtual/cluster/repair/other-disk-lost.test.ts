// One disk of a VM had one copy, and that is gone for good. The others are to go on surviving what their policies say.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { isLongRun } from '../../../support/effort.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

const repairDelayMs = 20_000;
const hosts = (...numbers: number[]) => numbers.map((number) => hostId(`host-${number}`));

const disks = [
  { sizeBytes: 2 * MiB },
  { sizeBytes: 2 * MiB, policy: { failuresToTolerate: 0, stripes: 1 } },
];
const objectHosts = { namespace: hosts(1, 3, 4), disk0: hosts(1, 2, 3), disk1: hosts(2) };

it.each(['off', 'running there'])(
  'makes the copies of the other disks anew (the VM is %s)',
  async (power) => {
    const cluster = await Cluster.started({ hosts: 5, timings: { repairDelayMs } });
    await cluster.makeWeb({ disks, objectHosts });
    const { manager } = cluster.machine('host-1');
    if (power !== 'off') {
      await cluster.wait(manager.startVm('web', { on: hostId('host-2') }));
      await cluster.run(3000);
    }
    cluster.machine('host-2').crash();
    await settlesWithin(cluster, repairDelayMs + 600_000, () => {
      expect(manager.object('web/disk0').problems).toEqual([]);
    });
  },
);

it('a guest that hangs is restarted though its disk was away when its daemon was restarted', async () => {
  const cluster = await Cluster.started({ hosts: 4, timings: { repairDelayMs } });
  const policy = { failuresToTolerate: 0, stripes: 1 };
  await cluster.runWeb({
    disks: [{ sizeBytes: 2 * MiB, policy }],
    objectHosts: { namespace: hosts(1, 3, 4), disk0: hosts(2) },
  });
  await cluster.run(5000);
  cluster.world.partition('storage', [hosts(1, 3, 4), hosts(2)]);
  cluster.machine('host-1').virtual.restartDaemon();
  await cluster.run(repairDelayMs + 10_000);
  cluster.world.heal('both');
  await cluster.run(10_000);
  const guest = [...cluster.machine('host-1').virtual.guests.values()][0];
  if (guest !== undefined) guest.isHung = true;
  await settlesWithin(cluster, 600_000, () => {
    expect(cluster.boots('web')).toBe(2);
  });
});

it('makes them anew though the daemon of the running VM was restarted meanwhile', async () => {
  const cluster = await Cluster.started({ hosts: 5, timings: { repairDelayMs } });
  await cluster.runWeb({ disks, objectHosts });
  cluster.machine('host-2').crash();
  await cluster.run(5000);
  cluster.machine('host-1').killDaemon();
  await cluster.machine('host-1').boot(); // finds a guest with a disk that nobody can open
  await cluster.run(repairDelayMs + (isLongRun ? 600_000 : 120_000));
  expect(cluster.running('web')).toEqual(['host-1']);
  expect(cluster.machine('host-1').manager.object('web/disk0').problems).toEqual([]);
  // The lost disk is back after all: the VM goes on with both.
  const before = cluster.writes('web');
  await cluster.machine('host-2').boot();
  await cluster.run(10_000);
  expect(cluster.writes('web')).toBeGreaterThan(before + 10);
});
