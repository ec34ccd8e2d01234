// Repair beside what stands in its way: other repairs that take long or never end, thick copies, VMs that HA can not start.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { slowWrites } from '../../../support/effort.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

const repairDelayMs = 20_000;
const on = (...numbers: number[]) => numbers.map((number) => hostId(`host-${number}`));

it('repairs a disk beside others that lost most of their voters while they were being repaired', async () => {
  const cluster = await Cluster.started({ hosts: 6, timings: { repairDelayMs } });
  const { manager } = cluster.machine('host-1');
  const disk = { sizeBytes: 2 * MiB };
  const [disk0, disk1, disk2, disk3, namespace] = [...Array(4).fill(on(1, 2, 3)), on(1, 4, 5)];
  await cluster.wait(
    manager.createVm({
      name: 'db',
      memoryBytes: 96 * MiB,
      disks: [disk, disk, disk, disk],
      objectHosts: { namespace, disk0, disk1, disk2, disk3 },
    }),
  );
  await cluster.wait(manager.startVm('db', { on: hostId('host-1') }));
  await cluster.runWeb({ disks: [disk], hosts: on(1, 2, 4) });
  cluster.machine('host-2').crash();
  // The copies are about to be made anew (at 24 s), and another host dies, which nobody has noticed yet.
  await cluster.until(() => cluster.now() >= 23_200, 60_000);
  cluster.machine('host-3').crash();
  cluster.workload.intervalMs = slowWrites(2000);
  await settlesWithin(cluster, 100_000, () => {
    expect(manager.object('web/disk0').problems).toEqual([]);
  });
});

it('replaces the votes of the host on which a VM ran that HA can not start', async () => {
  const cluster = await Cluster.started({
    hosts: 5,
    writeIntervalMs: slowWrites(2000),
    timings: { repairDelayMs },
  });
  const affinity = { hosts: on(1), required: true };
  // Its data is elsewhere.
  await cluster.runWeb({ disks: [{ sizeBytes: 2 * MiB }], affinity, hosts: on(2, 3, 1) });
  const { manager } = cluster.machine('host-4');
  cluster.machine('host-1').crash();
  await cluster.run(repairDelayMs + 100_000);
  expect.soft(manager.object('web/disk0').problems).toEqual([]);
  // Days later.
  cluster.machine('host-2').crash();
  await settlesWithin(cluster, repairDelayMs + 100_000, () => {
    expect(manager.object('web/disk0').problems).toEqual([]);
  });
});

it('goes on with the copy of a VM that HA can not start after the repairing daemon was restarted', async () => {
  const cluster = new Cluster({
    hosts: 5,
    writeIntervalMs: slowWrites(2000),
    timings: { repairDelayMs },
  });
  cluster.hideHoles();
  await cluster.start();
  const affinity = { hosts: on(1), required: true };
  await cluster.runWeb({ disks: [{ sizeBytes: 64 * MiB }], affinity });
  const { manager } = cluster.machine('host-4');
  const disk = () => manager.object('web/disk0');
  for (const host of ['host-3', 'host-4', 'host-5']) cluster.machine(host).disk.slowerByMs = 50;
  cluster.machine('host-1').crash();
  const isAnew = () => disk().components.every(({ host }) => host !== 'host-1');
  await cluster.until(isAnew, repairDelayMs + 60_000);
  await cluster.run(500);
  const by = 'host-2';
  cluster.machine(by).killDaemon();
  await cluster.run(1000);
  await cluster.machine(by).boot();
  for (const host of ['host-3', 'host-4', 'host-5']) cluster.machine(host).disk.slowerByMs = 0;
  await settlesWithin(cluster, 100_000, () => {
    expect(disk().problems).toEqual([]);
  });
});

it('makes a copy anew at another site than that of the other copy', async () => {
  const sites = ['a', 'a', 'a', 'b', 'b', 'b'];
  const cluster = await Cluster.started({
    hosts: 6,
    writeIntervalMs: slowWrites(2000),
    sites,
    timings: { repairDelayMs },
  });
  const { manager } = cluster.machine('host-1');
  const names = ['v1', 'v2', 'v3', 'v4', 'v5', 'v6'];
  const sitesOf = (name: string) =>
    manager
      .object(`${name}/disk0`)
      .components.map(({ host }) => sites[Number(host.slice(5)) - 1] as string)
      .sort((a, b) => a.localeCompare(b))
      .join('');
  for (const name of names) {
    await cluster.wait(
      manager.createVm({ name, memoryBytes: 96 * MiB, disks: [{ sizeBytes: 2 * MiB }] }),
    );
  }
  expect(names.map(sitesOf)).toEqual(names.map(() => 'ab'));
  await cluster.run(1000);
  for (const name of names) await cluster.wait(manager.startVm(name, { on: hostId('host-1') }));
  cluster.machine('host-4').crash();
  await settlesWithin(cluster, repairDelayMs + 100_000, () => {
    expect(names.flatMap((name) => manager.object(`${name}/disk0`).problems)).toEqual([]);
    expect(names.map(sitesOf)).toEqual(names.map(() => 'ab'));
  });
});

it('replaces the vote of a host that is gone while its thick copy is being made, however long that takes', async () => {
  const devices = [{ name: 'nvme', class: 'fast', diskBytes: 1024 * MiB }] as const;
  const cluster = new Cluster({
    hosts: 6,
    writeIntervalMs: slowWrites(2000),
    devices,
    timings: { repairDelayMs },
  });
  cluster.hideHoles();
  await cluster.start();
  const policy = { failuresToTolerate: 1, stripes: 1, thick: true, deviceClass: 'fast' } as const;
  await cluster.runWeb({ disks: [{ sizeBytes: 200 * MiB }], policy });
  const { manager } = cluster.machine('host-1');
  const slow = ['host-3', 'host-4', 'host-5', 'host-6'].map(
    (host) => cluster.machine(host).virtual.device('nvme').disk,
  );
  for (const one of slow) one.slowerByMs = 1500;
  cluster.machine('host-2').crash();
  // Long after the host counts as gone: its copy is being made anew.
  await cluster.run(repairDelayMs + 40_000);
  expect.soft(manager.object('web/disk0').voters).not.toContain(hostId('host-2'));
  cluster.machine('host-3').crash();
  await cluster.run(10_000);
  for (const one of slow) one.slowerByMs = 0;
  await settlesWithin(cluster, repairDelayMs + 100_000, () => {
    expect(manager.object('web/disk0').problems).toEqual([]);
  });
});

it('repairs a thin disk beside thick ones whose copies take hours to make', async () => {
  const devices = [{ name: 'nvme', class: 'fast', diskBytes: 2048 * MiB }] as const;
  const cluster = new Cluster({
    hosts: 6,
    writeIntervalMs: slowWrites(2000),
    devices,
    timings: { repairDelayMs },
  });
  cluster.hideHoles();
  await cluster.start();
  const { manager } = cluster.machine('host-1');
  const policy = { failuresToTolerate: 1, stripes: 1, thick: true, deviceClass: 'fast' } as const;
  const hosts = ['host-1', 'host-2', 'host-3'].map(hostId);
  const disks = [{ sizeBytes: 200 * MiB }];
  for (const name of ['a', 'b', 'c', 'd']) {
    await cluster.wait(manager.createVm({ name, memoryBytes: 96 * MiB, disks, policy, hosts }));
    await cluster.wait(manager.startVm(name, { on: hostId('host-1') }));
  }
  const onMainDevice = { failuresToTolerate: 1, stripes: 1, deviceClass: 'large' } as const;
  await cluster.runWeb({ disks: [{ sizeBytes: 2 * MiB }], policy: onMainDevice });
  for (const host of ['host-3', 'host-4', 'host-5', 'host-6']) {
    cluster.machine(host).virtual.device('nvme').disk.slowerByMs = 1500;
  }
  cluster.machine('host-2').crash();
  await cluster.run(repairDelayMs);
  await cluster.until(() => manager.object('web/disk0').problems.length === 0, 60_000, 250);
});

it('does not go on to fill what is removed when a disk that gets thick is opened anew', async () => {
  const devices = [{ name: 'nvme', class: 'fast', diskBytes: 120 * MiB }] as const;
  const cluster = new Cluster({ hosts: 3, writeIntervalMs: slowWrites(2000), devices });
  cluster.hideHoles();
  await cluster.start();
  const policy = { failuresToTolerate: 1, stripes: 1, deviceClass: 'fast' } as const;
  await cluster.runWeb({ disks: [{ sizeBytes: 90 * MiB }], policy });
  const { manager } = cluster.machine('host-1');
  const { disk: nvme } = cluster.machine('host-2').virtual.device('nvme');
  let vainBytes = 0;
  nvme.fault = ({ kind, file }) => {
    if (kind === 'write' && !nvme.files.has(file)) vainBytes += 4 * MiB;
    return null;
  };
  nvme.slowerByMs = 200;
  await cluster.wait(manager.setDiskPolicy('web', 'disk0', { ...policy, thick: true }));
  await cluster.until(() => nvme.usedBytes > 20 * MiB, 60_000);
  await cluster.wait(manager.stopVm('web', { force: true }));
  await cluster.wait(manager.startVm('web', { on: hostId('host-2') }));
  await cluster.run(60_000);
  // One piece may have been under way.
  expect(vainBytes).toBeLessThanOrEqual(4 * MiB);
});
