// A daemon that has just started does not deny a VM that exists.

import { expect, it } from 'vitest';
import { Cluster, type Machine, MiB } from '../../../support/cluster.ts';

const request = { memoryBytes: 96 * MiB, disks: [{ sizeBytes: MiB }] };

/** Cuts the power, and returns the names that the next daemon lists as soon as the API would let it. */
async function listedAfterCrash(cluster: Cluster, machine: Machine): Promise<string[]> {
  machine.crash();
  machine.virtual.powerOn();
  await cluster.until(() => machine.host !== null, 10_000, 0.1);
  const { manager } = machine;
  expect(manager.isStarting()).toBe(true);
  const names = manager.hasLearnedVms().then(() => manager.vms().map(({ name }) => name));
  return cluster.wait(names);
}

it('waits for the records whose commit its journal has not kept', async () => {
  const cluster = await Cluster.started({ hosts: 1 });
  const machine = cluster.machine('host-1');
  await cluster.wait(machine.manager.createVm({ name: 'web', ...request, policy: 'single' }));
  expect(await listedAfterCrash(cluster, machine)).toEqual(['web']);
});

it('waits for the records of the hosts in reach, but not for a host that is down', async () => {
  const cluster = await Cluster.started({ hosts: 5 });
  await cluster.makeWeb(request);
  cluster.machine('host-4').crash();
  expect(await listedAfterCrash(cluster, cluster.machine('host-5'))).toEqual(['web']);
});

it('doubts a missing VM only while hosts that may know it have not been heard', async () => {
  const cluster = await Cluster.started({ hosts: 5 });
  await cluster.makeWeb(request);
  const [last, other] = [cluster.machine('host-5'), cluster.machine('host-4')];
  const { id } = last.manager.vm('web');
  const codeOf = (vm: string) =>
    cluster.wait(last.manager.showVm(vm).then(String, ({ code }) => code as string));
  for (const machine of cluster.machines) machine.crash();
  expect(await listedAfterCrash(cluster, last)).toEqual([]);
  expect([await codeOf(id), await codeOf('web')]).toEqual(['inaccessible', 'inaccessible']);

  await other.boot();
  await cluster.run(3000);
  expect([await codeOf(id), await codeOf('typo')]).toEqual(['inaccessible', 'unknown-vm']);

  for (const machine of cluster.machines) await machine.boot();
  await cluster.run(3000);
  expect(await codeOf('f'.repeat(32))).toBe('unknown-vm');
  await cluster.wait(last.manager.removeVm('web'));
  other.crash();
  await listedAfterCrash(cluster, last);
  expect(await codeOf(id)).toBe('unknown-vm');
});

it('denies a VM whose tombstone has gone, also while a host is down', async () => {
  const timings = { tombstoneAgeMs: 15_000, tombstoneIntervalMs: 2000 };
  const cluster = await Cluster.started({ hosts: 3, timings });
  await cluster.makeWeb(request);
  const machine = cluster.machine('host-1');
  const { id } = machine.manager.vm('web');
  await cluster.wait(machine.manager.removeVm('web'));
  await cluster.run(30_000);
  cluster.machine('host-3').crash();
  await listedAfterCrash(cluster, machine);
  await expect(cluster.wait(machine.manager.showVm(id))).rejects.toMatchObject({
    code: 'unknown-vm',
  });
});
