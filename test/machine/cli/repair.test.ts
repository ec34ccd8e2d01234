// What the operator sees and sets of repair.

import { expect, it, onTestFinished, vi } from 'vitest';
import { DeviceQueues } from '../../../src/storage/component/scheduling/device-queues.ts';
import { Cluster, MiB } from '../../support/cluster.ts';
import { served } from './served-cluster.ts';

it('shows the delay and then the time left, and applies a priority to the running repair only', async () => {
  const cluster = new Cluster({
    hosts: 4,
    workers: [2, 2, 2, 2],
    timings: { repairDelayMs: 25_000 },
  });
  cluster.hideHoles();
  const { run, json, crash, manager } = await served(cluster);
  await cluster.makeWeb({ disks: [{ sizeBytes: 192 * MiB }] });
  const requests = vi.spyOn(DeviceQueues.prototype, 'queueFor');
  onTestFinished(() => requests.mockRestore());
  const shares = () => [...new Set(requests.mock.calls.flatMap(([, percent]) => percent ?? []))];
  expect((await run('cluster repair')).out).toMatch(/normal: 70%.*\n.*no disk lacks a replica/);
  expect((await run('cluster repair --priority urgent')).status).toBe(2);

  await crash('host-2');
  expect((await run('cluster status')).out).toMatch(
    /^Repair +1 disk lacks a replica; rebuilding begins in \d+ s$/m,
  );
  expect(await json('cluster repair')).toMatchObject({
    secondsLeft: null,
    waits: [{ reason: 'delay', names: ['web/disk0'] }],
  });
  const { disk } = cluster.machine('host-1');
  disk.slowerByMs = 150;
  await cluster.until(() => shares().length > 0, 60_000, 50);
  await cluster.wait(manager.repairs.setPriority('high'));
  await cluster.until(() => manager.status().repair?.secondsLeft != null, 10_000, 50);
  expect((await run('cluster repair')).out).toMatch(/high: 90%.*\n.*redundant in about/);
  const { copying, bytesLeft } = manager.status().repair;
  expect(copying).toMatchObject({ disks: 1, each: [{ name: 'web/disk0', replicas: 1 }] });
  expect([copying.bytesDone > 0, copying.bytesTotal - copying.bytesDone]).toEqual([
    true,
    bytesLeft,
  ]);
  await cluster.until(() => manager.status().repair === undefined, 60_000, 250);
  expect(shares()).toEqual([70, 90]);

  disk.slowerByMs = 0;
  requests.mockClear();
  const policy = { failuresToTolerate: 1, stripes: 1, replicas: 3 };
  await cluster.wait(manager.setDiskPolicy('web', 'disk0', policy));
  await cluster.until(() => manager.object('web/disk0').inSync.length === 3, 60_000, 250);
  expect(shares()).toEqual([]);
});
