// VMs with PCI or USB devices leave a host by a restart, and only with the admin's consent.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { addPool } from '../../../support/device-pools.ts';
import { QuietCluster } from './fixture.ts';

const allowed = { on: true, allowRestart: true };
const gpu = { pci: ['gpu'] };

async function withGpus(...hosts: number[]): Promise<QuietCluster> {
  const cluster = await QuietCluster.started({ hosts: 3 });
  await addPool(
    cluster,
    'gpu',
    'gpu',
    hosts.map((it) => `host-${it}`),
  );
  return cluster;
}

const status = (cluster: QuietCluster) => cluster.wait(cluster.at(3).maintenance.status('host-1'));
const set = (cluster: QuietCluster, request) =>
  cluster.wait(cluster.at(3).maintenance.set('host-1', request));

it('says what would happen, waits for consent, and restarts each VM once', async () => {
  const cluster = await withGpus(1, 1, 2);
  await cluster.runVm('infer', 1, { ...gpu, priority: 'high', together: 'ai', maxRestarts: 0 });
  await cluster.runVm('front', 1, { together: 'ai' });
  expect((await status(cluster)).restarts).toMatchObject([
    { name: 'infer', reason: 'it has a PCI device from pool gpu', to: 'host-2' },
  ]);

  await set(cluster, { on: true });
  await cluster.run(5000);
  expect((await status(cluster)).vms.map(({ state }) => state)).toEqual(Array(2).fill('blocked'));
  await cluster.wait(cluster.at(3).ha.disarm({}));
  await set(cluster, allowed);
  await cluster.run(2000);
  expect((await status(cluster)).vms[0]?.problem).toContain('HA is disarmed');
  expect(cluster.vmsOf('vm.shutDown')).toEqual([]);

  await cluster.wait(cluster.at(3).ha.arm());
  await cluster.untilOn('infer', 'host-2', 60_000);
  await cluster.untilOn('front', 'host-2');
  await cluster.run(1000);
  expect(await status(cluster)).toMatchObject({ vms: [], away: [] });
  await set(cluster, { on: false });
  await cluster.run(3000);
  expect(cluster.running('infer')).toEqual(['host-2']);
  expect(cluster.vmsOf('vm.leavesByRestart')).toEqual(['infer']);
  expect(cluster.at(2).metadata('ha', 'origin').values).toEqual([]);
});

it('gives the one free device to one VM, and starts the other when its host is back', async () => {
  const cluster = await withGpus(1, 1, 2);
  await cluster.runVm('infer', 1, { ...gpu, priority: 'high' });
  await cluster.runVm('batch', 1, { ...gpu, protected: false });
  expect((await status(cluster)).restarts).toMatchObject([{ to: null }, { to: 'host-2' }]);
  await set(cluster, allowed);
  await cluster.untilOn('infer', 'host-2');
  await cluster.run(2000);
  expect(await status(cluster)).toMatchObject({ vms: [], away: ['batch'] });

  for (const machine of cluster.machines) machine.crash();
  await Promise.all(cluster.machines.map((machine) => machine.boot()));
  await cluster.run(8000);
  await set(cluster, { on: false });
  await cluster.until(
    () => cluster.running('batch').length + cluster.running('infer').length === 2,
    30_000,
  );
  await cluster.run(2000);
  expect(cluster.at(3).vm('batch').protection.status).toBe('unprotected');
});

it.each([260, 520])(
  'starts an unprotected VM again if the daemon dies %d ms after the order',
  async (ms) => {
    const cluster = await withGpus(1, 2);
    await cluster.runVm('batch', 1, { ...gpu, protected: false });
    await set(cluster, allowed);
    await cluster.run(ms);
    cluster.machine('host-1').virtual.restartDaemon();
    await cluster.untilOn('batch', 'host-2', 30_000);
    expect(cluster.vmsOf('vm.stopped')).toEqual([]);
  },
);

it('restarts it at the shutdown of its host, without waiting for the migrations', async () => {
  const cluster = await QuietCluster.started({ hosts: 3 });
  await addPool(cluster, 'dongle', 'usb', ['host-1', 'host-3']);
  await cluster.runVm('licence', 1, { usb: ['dongle'], protected: false });
  await cluster.runVm('web', 1);
  const migration = cluster.at(2).migrations.start('licence', { to: hostId('host-3') });
  await expect(cluster.wait(migration)).rejects.toMatchObject({
    message: expect.stringContaining('a USB device from pool dongle'),
    hint: expect.stringContaining('holdfast vm set licence --unset usb'),
  });
  expect(await cluster.wait(cluster.at(1).shutdown.host())).toMatchObject({
    migrated: ['web'],
    stopped: [{ name: 'licence', reason: 'it has a USB device from pool dongle' }],
  });
  await cluster.untilOn('licence', 'host-3');
});

it('still starts a VM whose definition is changed while it waits, unless that turns HA off', async () => {
  const cluster = await withGpus(1, 1, 1);
  await cluster.runVm('batch', 1, { ...gpu, protected: false });
  await cluster.runVm('once', 1, { ...gpu, maxRestarts: 0 });
  await cluster.runVm('dropped', 1, gpu);
  await set(cluster, allowed);
  await cluster.until(() => cluster.vmsOf('vm.shutDown').length === 3, 30_000);
  await cluster.run(1000);
  const optional = { pci: ['gpu:optional'] };
  await cluster.wait(cluster.at(3).changeVm('dropped', { ...optional, protected: false }));
  for (const name of ['batch', 'once']) {
    await cluster.wait(cluster.at(3).changeVm(name, optional));
    await cluster.until(() => cluster.running(name).length === 1, 30_000);
  }
  await cluster.run(2000);
  expect(cluster.running('dropped')).toEqual([]);
  expect(cluster.at(3).vm('batch').protection.status).toBe('unprotected');
});

it('gives the one free device to the VM that requires it, whatever its priority', async () => {
  const cluster = await withGpus(1, 1, 2);
  await cluster.runVm('any', 1, { pci: ['gpu:optional'], priority: 'high' });
  await cluster.runVm('cad', 1, gpu);
  expect((await status(cluster)).restarts).toMatchObject([
    { name: 'any', without: ['gpu'] },
    { name: 'cad', to: 'host-2' },
  ]);
  await set(cluster, allowed);
  await cluster.untilOn('cad', 'host-2');
  await cluster.until(() => cluster.boots('any') === 2, 30_000);
  expect(cluster.vmsOf('vm.leavesByRestart')).toEqual(['cad', 'any']);
});
