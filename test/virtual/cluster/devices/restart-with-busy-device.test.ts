// A daemon's restart beside a further device that is busy or hangs: no VM of the host is on it.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, fastDevices, fastPolicy, MiB } from '../../../support/cluster.ts';

async function running() {
  const cluster = await Cluster.started({ hosts: 3, devices: fastDevices });
  await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }] });
  const { manager } = cluster.machine('host-2');
  await cluster.until(() => manager.vm('web').protection.status === 'protected', 10_000);
  return cluster;
}

it.each([
  ['answers', 0],
  ['answers slowly', 60_000],
])('killed, and the further device %s', async (_, slowerByMs) => {
  const cluster = await running();
  const { virtual } = cluster.machine('host-1');
  virtual.device('nvme').disk.slowerByMs = slowerByMs;
  virtual.killDaemon();
  virtual.startDaemon();
  await cluster.run(20_000);
  expect(cluster.boots('web')).toBe(1);
});

it('killed, and the further device has 8 s of writes to end before it is known that none is lost', async () => {
  const cluster = await running();
  const { virtual } = cluster.machine('host-1');
  const device = virtual.device('nvme');
  const port = device.port.bind(device);
  device.port = (receiver) => {
    const usual = port(receiver);
    return {
      ...usual,
      async open() {
        const opened = await usual.open();
        const settled = new Promise<void>((resolve) => {
          cluster.world.time.after(8000, resolve, receiver);
        });
        Object.defineProperty(opened.disk, 'settled', { value: settled });
        return opened;
      },
    };
  };
  virtual.killDaemon();
  virtual.startDaemon();
  await cluster.run(20_000);
  expect(cluster.boots('web')).toBe(1);
});

it('told to end, while a sync of a component on the further device takes long', async () => {
  const cluster = await running();
  const { virtual, manager, name } = cluster.machine('host-1');
  await cluster.makeWeb({ name: 'quick', disks: [{ sizeBytes: 4 * MiB }], policy: fastPolicy });
  await cluster.wait(manager.startVm('quick', { on: name }));
  await cluster.run(5000);
  virtual.device('nvme').disk.syncsAtMs = cluster.now() + 60_000;
  await cluster.run(1000);
  virtual.restartDaemon();
  await cluster.run(20_000);
  expect(cluster.boots('web')).toBe(1);
});

it('a copy on a device that takes a moment to open is waited for', async () => {
  const cluster = await running();
  const { manager, virtual } = cluster.machine('host-1');
  const hosts = ['host-1', 'host-2', 'host-3'].map(hostId);
  await cluster.makeWeb({
    name: 'quick',
    disks: [{ sizeBytes: 4 * MiB }],
    policy: fastPolicy,
    hosts,
  });
  await cluster.wait(manager.startVm('quick', { on: hostId('host-2') }));
  await cluster.run(5000);
  const changes = () => cluster.points.filter(({ at }) => at === 'disk.inSyncChanged').length;
  const before = changes();
  virtual.device('nvme').disk.slowerByMs = 300; // several calls
  virtual.killDaemon();
  virtual.startDaemon();
  await cluster.run(2000);
  virtual.device('nvme').disk.slowerByMs = 0;
  await cluster.run(10_000);
  expect(changes()).toBe(before);
});
