// A daemon that restarts within its process must release everything, whatever it was doing.

import { expect, it } from 'vitest';
import type { Host } from '../../../../src/host/create-host.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, fastDevices, MiB } from '../../../support/cluster.ts';

it('does not wait for a device that hangs', async () => {
  const cluster = await Cluster.started({ hosts: 3, devices: fastDevices });
  const policy = { failuresToTolerate: 0, stripes: 1, deviceClass: 'fast' } as const;
  await cluster.runWeb({ disks: [{ sizeBytes: 8 * MiB }], policy, hosts: [hostId('host-1')] });
  const { virtual, host } = cluster.machine('host-1');
  virtual.device('nvme').disk.syncsAtMs = cluster.now() + 10 * 60_000;
  await cluster.run(5000);
  let hasEnded = false;
  void (host as Host).stop().then(() => {
    hasEnded = true;
  });
  await cluster.until(() => hasEnded, 30_000);
});

it('serves no disk any more of a guest whose other disks it was still opening', async () => {
  const cluster = await Cluster.started({ hosts: 3 });
  const policy = { failuresToTolerate: 1, stripes: 1 };
  await cluster.runWeb({ disks: [{ sizeBytes: 8 * MiB }, { sizeBytes: 8 * MiB }], policy });
  const { virtual } = cluster.machine('host-1');
  virtual.killDaemon();
  let fenced = 0;
  cluster.world.observe({
    reached(_, { at }) {
      if (at !== 'disk.fenced') return;
      fenced += 1;
      if (fenced === 2) for (const { disk } of cluster.machines.slice(1)) disk.slowerByMs = 1500;
    },
  });
  virtual.startDaemon();
  await cluster.until(() => fenced === 2, 10_000);
  const { vm } = cluster.machine('host-1').guest('web');
  const program = { receive: (callback: () => void) => callback() };
  const served = () =>
    ['disk0', 'disk1'].filter((disk) => {
      const path = `${vm}/${disk}`;
      return virtual.streams.connect(path, program, { data: () => {}, closed: () => {} }) !== null;
    });
  expect(served()).toHaveLength(1);
  await cluster.wait((virtual.host as Host).stop());
  expect(served()).toEqual([]);
});
