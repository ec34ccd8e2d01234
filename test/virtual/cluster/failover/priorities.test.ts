// When capacity is short, VMs of higher priority get it, whichever VM could be started first.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import type { RestartPriority } from '../../../../src/model/vm/vm.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { slowWrites } from '../../../support/effort.ts';

let cluster: Cluster;

async function runVm(
  name: string,
  on: string,
  mebibytes: number,
  priority: RestartPriority = 'medium',
): Promise<void> {
  const { manager } = cluster.machine('host-1');
  const disks = [{ sizeBytes: 4 * MiB }];
  const request = { name, memoryBytes: mebibytes * MiB, disks, priority };
  await cluster.wait(manager.createVm(request));
  await cluster.run(300);
  await cluster.wait(manager.startVm(name, { on: hostId(on) }));
  await cluster.until(() => manager.vm(name).protection.status === 'protected', 10_000);
}

/** `db` runs on host-3, and `batch`, whose host is dead, waits for room. */
async function waitForRoom(db: RestartPriority, batch: RestartPriority): Promise<void> {
  cluster = await Cluster.started({ hosts: 4, writeIntervalMs: slowWrites(2000) });
  await runVm('other-1', 'host-1', 7000);
  await runVm('other-2', 'host-2', 7000);
  await runVm('db', 'host-3', 7000, db);
  await runVm('batch', 'host-4', 4000, batch);
  cluster.machine('host-4').crash();
  await cluster.run(30_000);
}

it.each([4, 12])('when a host dies whose VMs do not all fit elsewhere (seed %i)', async (seed) => {
  cluster = await Cluster.started({ hosts: 4, seed });
  await runVm('other-1', 'host-1', 7000);
  await runVm('other-2', 'host-2', 7000);
  await runVm('other-3', 'host-3', 4000);
  await runVm('db', 'host-4', 4000, 'highest');
  await runVm('batch', 'host-4', 4000, 'lowest');
  await cluster.run(5000);
  cluster.machine('host-4').crash();
  cluster.workload.intervalMs = slowWrites(2000);
  await cluster.run(30_000);
  expect([cluster.running('db'), cluster.running('batch')]).toEqual([['host-3'], []]);
});

it('when a guest panics while others wait for room', async () => {
  await waitForRoom('highest', 'lowest');
  cluster.machine('host-3').guest('db').panic();
  await cluster.run(30_000);
  expect([cluster.running('db'), cluster.running('batch')]).toEqual([['host-3'], []]);
});

it('a guest that is ended because it hangs does not lose its room to one that waits', async () => {
  await waitForRoom('medium', 'medium');
  cluster.machine('host-3').guest('db').isHung = true;
  await cluster.run(120_000);
  expect([cluster.running('db'), cluster.running('batch')]).toEqual([['host-3'], []]);
  expect(cluster.boots('db')).toBe(2);
});
