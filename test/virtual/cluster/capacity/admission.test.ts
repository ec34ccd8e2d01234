// Admission control, and the tolerance in the status.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, GiB } from '../../../support/cluster.ts';

const names = ['a', 'b', 'c', 'd', 'e'];

/** Each host has the memory for two of the VMs. */
async function threeHosts() {
  const cluster = await Cluster.started({ hosts: 3, writeIntervalMs: 2000 });
  const { manager } = cluster.machine('host-1');
  const disks = [{ sizeBytes: 2 ** 22 }];
  for (const name of names)
    await cluster.wait(manager.createVm({ name, memoryBytes: 4 * GiB, disks }));
  await cluster.run(500);
  return { cluster, manager, capacity: manager.capacity };
}

it('refuses the one of five simultaneous starts that breaks the reserve, but no failover', async () => {
  const { cluster, manager, capacity } = await threeHosts();
  await cluster.wait(
    cluster.machine('host-2').manager.capacity.admission.set({ action: 'refuse' }),
  );
  const starts = await cluster.wait(Promise.allSettled(names.map((it) => manager.startVm(it, {}))));
  expect(starts.filter(({ status }) => status === 'rejected')).toMatchObject([
    {
      reason: {
        code: 'no-capacity',
        message: expect.stringMatching(
          /^Starting VM e would break the reserve for 1 host failure: if host-. failed, VM . would be down/,
        ),
      },
    },
  ]);
  await cluster.run(1000);
  expect(await cluster.wait(capacity.forecast())).toMatchObject({
    tolerance: { hostFailures: 1, isExact: true },
    warnings: [],
  });

  cluster.machine('host-2').crash();
  await cluster.run(8000);
  expect(names.filter((name) => cluster.running(name).length === 1)).toEqual(['a', 'b', 'c', 'd']);
  expect(await cluster.wait(capacity.forecast())).toMatchObject({
    tolerance: { hostFailures: 0 },
    warnings: [{ code: 'reserve-broken' }],
  });
});

it('warns by default, also of a start on a named host, until a VM is stopped', async () => {
  const { cluster, manager, capacity } = await threeHosts();
  await expect(cluster.wait(capacity.admission.set({ hostFailures: 3 }))).rejects.toThrow(
    'needs at least 4 hosts',
  );
  await cluster.wait(capacity.admission.set({ hostFailures: 1 }));
  const warnings = [];
  for (const [index, name] of names.entries()) {
    const on = hostId(`host-${1 + (index % 3)}`);
    warnings.push((await cluster.wait(manager.startVm(name, { on }))).warning?.split(':')[0]);
  }
  expect(warnings).toEqual([...Array(4), 'VM e breaks the reserve for 1 host failure']);
  expect(manager.events().filter(({ type }) => type === 'admission.warned')).toHaveLength(1);
  await cluster.run(500);
  expect((await cluster.wait(capacity.forecast())).warnings).toHaveLength(1);

  await cluster.wait(manager.stopVm('e', { force: true }));
  await cluster.run(500);
  expect((await cluster.wait(capacity.admission.status())).problem).toBeNull();
  expect((await cluster.wait(capacity.forecast())).warnings).toEqual([]);
  await cluster.wait(manager.ha.disarm({}));
  expect((await cluster.wait(capacity.forecast())).tolerance.hostFailures).toBe(0);
});

it('keeps a small VM off the only host that could take a large one', async () => {
  const { cluster, manager, capacity } = await threeHosts();
  const hosts = cluster.machines.map(({ name }) => name);
  const disks = [{ sizeBytes: 2 ** 22 }];
  const affinity = { hosts: ['host-3'] };
  await cluster.wait(manager.createVm({ name: 'large', memoryBytes: 7 * GiB, disks, hosts }));
  await cluster.wait(manager.createVm({ name: 'small', memoryBytes: 2 * GiB, disks, affinity }));
  await cluster.wait(capacity.admission.set({ action: 'refuse' }));
  await cluster.wait(manager.startVm('large', { on: hostId('host-1') }));
  await cluster.wait(manager.startVm('a', { on: hostId('host-2') }));
  const pinned = manager.startVm('small', { on: hostId('host-3') });
  await expect(cluster.wait(pinned)).rejects.toThrow('if host-1 failed, VM large would be down');
  expect(await cluster.wait(manager.startVm('small', {}))).toMatchObject({ host: 'host-2' });
});
