// A VM's start order and placement rules, also while the cluster changes.

import { beforeEach, expect, it } from 'vitest';
import type { VmRequest } from '../../../../src/manager/api.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { firstOf, slowHeartbeats, slowWrites } from '../../../support/effort.ts';

let cluster: Cluster;

beforeEach(async () => {
  cluster = await Cluster.started({ hosts: 5 });
});

async function runVm(name: string, on: string, rules: Partial<VmRequest>): Promise<void> {
  const { manager } = cluster.machine('host-5');
  const hosts = ['host-2', 'host-3', 'host-5'].map(hostId);
  const request = { name, memoryBytes: 96 * MiB, disks: [{ sizeBytes: 4 * MiB }], hosts };
  await cluster.wait(manager.createVm({ ...request, ...rules }));
  await cluster.run(1000);
  await cluster.wait(manager.startVm(name, { on: hostId(on) }));
  await cluster.until(() => manager.vm(name).protection.status === 'protected', 10_000);
}

it('a VM starts after one that was heard since its start, though it is silent by now', async () => {
  await runVm('db', 'host-4', { readyWhen: 'heard', whenHung: 'leave' });
  await runVm('web', 'host-1', { after: ['db'] });
  const { manager } = cluster.machine('host-5');
  await cluster.until(() => manager.vm('db').ready, 10_000);
  cluster.machine('host-4').guest('db').isHung = true;
  await cluster.until(() => !manager.vm('db').ready, 30_000);
  cluster.machine('host-1').crash();
  await cluster.until(() => cluster.running('web').length === 1, 20_000);
  expect(cluster.running('db')).toEqual(['host-4']);
});

it('a VM that must run on one host waits for it, and runs elsewhere when that is removed by force', async () => {
  await runVm('web', 'host-1', { affinity: { hosts: ['host-1'], required: true } });
  const { manager } = cluster.machine('host-5');
  cluster.machine('host-1').crash();
  await cluster.run(30_000);
  await expect(cluster.wait(manager.startVm('web', {}))).rejects.toThrow(
    'its affinity allows only host-1, which is down or unavailable',
  );
  expect(cluster.running('web')).toEqual([]);
  await expect(cluster.wait(manager.removeHost('host-1'))).rejects.toThrow('could run on any host');
  await cluster.wait(manager.removeHost('host-1', { force: true }));
  await cluster.until(() => cluster.running('web').length === 1, 30_000);
  await cluster.wait(manager.stopVm('web', { force: true }));
  await cluster.until(() => manager.vm('web').power === 'off', 10_000);
  await cluster.wait(manager.startVm('web', {}));
});

it.each(firstOf(1, [700_000, 30_000]))(
  'a VM that waits for room starts after the one that it names, whose host died %i ms later',
  async (laterMs) => {
    cluster = await Cluster.started({
      hosts: 5,
      timings: slowHeartbeats,
      writeIntervalMs: slowWrites(10_000),
    });
    const memoryBytes = 7000 * MiB;
    await runVm('db', 'host-5', { memoryBytes, readyWhen: 'heard' });
    await runVm('app', 'host-4', { memoryBytes, after: ['db'] });
    for (const number of [1, 2, 3])
      await runVm(`other-${number}`, `host-${number}`, { memoryBytes });
    cluster.machine('host-4').crash();
    await cluster.run(laterMs);
    cluster.machine('host-5').crash();
    await cluster.run(20_000);
    await cluster.machine('host-4').boot();
    await cluster.run(15_000);
    await cluster.machine('host-5').boot();
    await cluster.until(() => cluster.running('app').length === 1, 60_000);
    expect(cluster.machine('host-1').manager.vm('db').ready).toBe(true);
  },
);
