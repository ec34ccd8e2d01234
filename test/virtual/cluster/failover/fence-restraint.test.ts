// HA switches a silent host off only while that lets a VM restart.

import { beforeEach, expect, it } from 'vitest';
import type { VmRequest } from '../../../../src/manager/api.ts';
import { fenceTimings } from '../../../../src/model/ha/fence-agent.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster } from '../../../support/cluster.ts';

const path = '/dev/san/web';
let cluster: Cluster;

const manager = () => cluster.machine('host-3').manager;
const virtual = (number: number) => cluster.machine(`host-${number}`).virtual;

beforeEach(async () => {
  cluster = await Cluster.started({ hosts: 3 });
});

async function cutOff(request: Partial<VmRequest> = {}): Promise<void> {
  await cluster.runWeb({ disks: [{ path }], ...request });
  virtual(1).addFenceAgent();
  await cluster.run(fenceTimings.promiseMs);
  cluster.world.isolate('both', 'host-1');
}

async function expectResume(): Promise<void> {
  expect(virtual(1).isPowered).toBe(true);
  cluster.world.heal('both');
  await cluster.until(() => cluster.running('web').length > 0, 30_000);
  await cluster.run(5000);
  expect([cluster.running('web'), cluster.boots('web')]).toEqual([['host-1'], 1]);
}

const boundToHost = { affinity: { hosts: [hostId('host-1')], required: true } };

it('spares the only host that the VM may run on', async () => {
  await cutOff(boundToHost);
  await cluster.run(60_000);
  await expectResume();
});

it('switches that host off once the VM may run on another', async () => {
  await cutOff(boundToHost);
  await cluster.run(30_000);
  await cluster.wait(manager().changeVm('web', { affinity: null }));
  await cluster.until(() => cluster.boots('web') === 2, 60_000);
  expect(virtual(1).isPowered).toBe(false);
});

it('spares the only host that has the disk, until another has it', async () => {
  await cutOff();
  virtual(2).pathIds.set(path, 'local:2');
  virtual(3).pathIds.set(path, 'local:3');
  await cluster.run(60_000);
  expect(virtual(1).isPowered).toBe(true);
  virtual(3).pathIds.clear();
  await cluster.until(() => cluster.running('web').includes(hostId('host-3')), 30_000);
});

it.each([
  ['is stopped', () => manager().stopVm('web', {})],
  ['needs no proof', () => manager().changeVm('web', { disks: { disk0: { unfenced: true } } })],
])('spares the host if the VM %s while the hosts agree', async (_, request) => {
  await cutOff();
  const isWaiting = () => manager().status().waiting[0]?.text.includes(path) === true;
  await cluster.until(isWaiting, 30_000);
  await cluster.run(2000);
  await cluster.wait<unknown>(request());
  await cluster.run(60_000);
  expect(virtual(1).isPowered).toBe(true);
});

it('spares a host that returns while its controller is slow', async () => {
  virtual(1).controllerDelayMs = 30_000;
  await cutOff();
  await cluster.run(25_000);
  await expectResume();
  await cluster.run(60_000);
  expect(virtual(1).isPowered).toBe(true);
  expect(manager().status().warnings).toEqual([]);
});

it('lets a host boot again whose end cannot be recorded without it', async () => {
  await cutOff();
  cluster.machine('host-2').disk.isFull = true;
  await cluster.until(() => !virtual(1).isPowered, 30_000);
  await cluster.run(5000);
  // It stays silent for a while, as in its firmware.
  await cluster.machine('host-1').boot();
  await cluster.run(60_000);
  expect(virtual(1).isPowered).toBe(true);
  expect(cluster.running('web')).toEqual([]);
  cluster.machine('host-2').disk.isFull = false;
  await cluster.until(() => cluster.running('web').length > 0, 60_000);
});
