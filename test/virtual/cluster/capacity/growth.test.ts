// More vCPUs and memory for a running guest, and all that must count them. Each host has 8 GiB.

import { afterEach, expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, GiB } from '../../../support/cluster.ts';
import { suspendableWeb } from '../saved-memory/suspendable-web.ts';
import { disks, MiB } from '../vm/support.ts';

const maxima = { maxCpus: 4, maxMemoryBytes: 8 * GiB };
let cluster: Cluster;
afterEach(() => cluster.assertSafe());

const manager = () => cluster.machine('host-2').manager;
const set = (change: object) => cluster.wait(manager().changeVm('web', change));
const guest = () => cluster.machine(cluster.running('web')[0] ?? '').guest('web').devices;

async function running(request = {}): Promise<void> {
  cluster = await Cluster.started({ hosts: 3, writeIntervalMs: 2000 });
  await cluster.runWeb({ disks, ...maxima, ...request });
}

async function startOther(name: string, on: string, memoryBytes: number): Promise<void> {
  await cluster.wait(manager().createVm({ name, memoryBytes, disks }));
  await cluster.wait(manager().startVm(name, { on: hostId(on) }));
  await cluster.run(1000);
}

async function migrate(): Promise<void> {
  await cluster.wait(manager().migrations.start('web', { to: hostId('host-3') }));
  await cluster.until(() => manager().vm('web').host === 'host-3', 60_000);
  await cluster.run(5000);
}

it('keeps the size through a restart of the daemon, a migration and a failover', async () => {
  await running({ topology: { cores: 2 } });
  const size = { cpus: 4, memoryBytes: GiB };
  expect(await set(size)).toMatchObject({ pending: [], spec: { topology: { sockets: 2 } } });
  cluster.machine('host-1').killDaemon();
  await cluster.machine('host-1').boot();
  await cluster.run(5000);
  await expect(startOther('db', 'host-1', 7.5 * GiB)).rejects.toThrow(/memory/);
  await migrate();
  expect([guest(), cluster.boots('web')]).toMatchObject([size, 1]);
  cluster.machine('host-3').crash();
  await cluster.run(10_000);
  expect([guest(), cluster.boots('web')]).toMatchObject([size, 2]);
});

it('waits for a host that has room', async () => {
  await running();
  await startOther('db', 'host-1', 7 * GiB);
  expect(await set({ cpus: 2, memoryBytes: 2 * GiB })).toMatchObject({
    warning: expect.stringContaining('when its host has room'),
    pending: [{ field: 'memoryBytes' }],
  });
  await migrate();
  expect(guest().memoryBytes).toBe(2 * GiB);
  expect(manager().vm('web').pending).toEqual([]);
});

it('never shrinks, and stays within the maxima of its start', async () => {
  await running({ maxCpus: 2 });
  await expect(set({ cpus: 3 })).rejects.toThrow('maximum of 2');
  const { warning } = await set({ cpus: 3, maxCpus: 4, memoryBytes: 64 * MiB });
  expect(warning).toContain('started with a maximum of 2 vCPUs');
  expect(guest()).toMatchObject({ cpus: 1, memoryBytes: 96 * MiB });
});

it('is subject to admission control', async () => {
  await running();
  await startOther('a', 'host-2', 5 * GiB);
  await startOther('b', 'host-3', 5 * GiB);
  await cluster.wait(manager().capacity.admission.set({ action: 'refuse' }));
  await set({ memoryBytes: 2 * GiB });
  await expect(set({ memoryBytes: 4 * GiB })).rejects.toThrow('would break the reserve');
  await cluster.wait(manager().capacity.admission.set({ action: 'warn' }));
  expect((await set({ memoryBytes: 4 * GiB })).warning).toContain('breaks the reserve');
});

it('continues from saved memory with the size that it had, and then follows its definition', async () => {
  const web = await suspendableWeb(maxima);
  ({ cluster } = web);
  await set({ memoryBytes: 224 * MiB });
  await web.createWithMemory('a');
  await web.suspend();
  await set({ cpus: 2 });
  await web.resume('host-3');
  await cluster.until(() => guest().cpus === 2, 10_000);
  expect(await web.outcome(manager().snapshots.revert('web', 'a', false, null))).toBeNull();
  await cluster.run(5000);
  expect([guest(), cluster.boots('web')]).toMatchObject([{ cpus: 1, memoryBytes: 224 * MiB }, 1]);
});
