// What one disk or VM needs does not take a look at the whole cluster. These tests count such looks.

import { expect, it, onTestFinished, vi } from 'vitest';
import { Values } from '../../../../src/storage/directory/values.ts';
import { HostViews } from '../../../../src/storage/objects/host-views.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { hour, ScheduledCluster } from '../backup/scheduled-cluster.ts';

const memoryBytes = 96 * MiB;

async function listingsInOutage(disks: number): Promise<number> {
  const cluster = await Cluster.started({ hosts: 3, writeIntervalMs: 5000 });
  await cluster.runWeb({ disks: Array.from({ length: disks }, () => ({ sizeBytes: MiB })) });
  cluster.machine('host-2').crash();
  // By then the partial replicas are made, and the votes have retreated.
  await cluster.run(45_000);
  const spy = vi.spyOn(HostViews.prototype, 'reportedHosts');
  await cluster.run(10_000);
  const listings = spy.mock.calls.filter(([only]) => only === undefined).length;
  spy.mockRestore();
  return listings;
}

it('lists the devices of the cluster no more often for many degraded disks than for one', async () => {
  expect(await listingsInOutage(8)).toBeLessThanOrEqual(await listingsInOutage(1));
});

it("reads the progress of all VMs with the surveys, and not at each step of a job's run", async () => {
  const jobs = new ScheduledCluster();
  const { cluster } = jobs;
  await cluster.start();
  for (let at = 0; at < 16; at += 1)
    await cluster.wait(
      jobs.manager.createVm({ name: `vm${at}`, memoryBytes, disks: [{ sizeBytes: MiB }] }),
    );
  const settings = { calendar: '02:00', repository: '/mnt/backup', parallel: 1 };
  await cluster.wait(jobs.manager.backupJobs.set('nightly', settings));
  await cluster.run(10_000);
  const spy = vi.spyOn(Values.prototype, 'all');
  onTestFinished(() => spy.mockRestore());
  const beganMs = cluster.now();
  await jobs.stepTo(1, 2 * hour, 0);
  await cluster.until(() => jobs.texts('backup.jobFinished').length > 0, 60_000, 100);
  expect(jobs.begun).toHaveLength(16);
  const surveys = cluster.machines.length * (2 + (cluster.now() - beganMs) / 5000);
  const reads = spy.mock.calls.filter(([, key]) => key === 'job-nightly');
  expect(reads.length).toBeLessThanOrEqual(surveys + 1);
});

it('scatters the VMs that many hosts create at the same time', async () => {
  const cluster = await Cluster.started({ hosts: 12 });
  const disks = [{ sizeBytes: MiB }];
  const made = cluster.machines.map(({ manager, name }) =>
    manager.createVm({ name: `of-${name}`, memoryBytes, disks }),
  );
  await cluster.wait(Promise.all(made));
  await cluster.run(1000);
  const { catalog } = cluster.machine('host-1').host!;
  expect(new Set(catalog.vms().flatMap(({ dataHosts }) => dataHosts)).size).toBeGreaterThan(7);
});
