// Migrations, maintenance and shutdown while a VM is busy.

import { expect, it } from 'vitest';
import { busyWeb } from './busy-web.ts';

const backedUp = 'it is being backed up (task backup)';

it('a migration shows what it waits for, and can be cancelled meanwhile', async () => {
  const { cluster, begin } = await busyWeb();
  const backup = begin('backup');
  const { migrations, tasks } = cluster.at(2);
  const [{ id }] = await cluster.wait(migrations.start('web', {}));
  await cluster.run(2000);
  const task = await cluster.wait(tasks.get(id));
  expect(task).toMatchObject({
    state: 'queued',
    progress: { text: expect.stringContaining(backedUp) },
  });
  expect(await cluster.wait(tasks.cancel(id))).toMatchObject({ state: 'cancelled' });
  expect(backup.state).toBe('running');
});

it('maintenance moves the idle VMs at once, and the others when they are free', async () => {
  const { cluster, begin } = await busyWeb();
  for (const name of ['db', 'idle']) await cluster.runVm(name, 1);
  const busy = [begin('backup'), begin('snapshotExport', 'user', 'db')];
  const { maintenance } = cluster.at(2);
  const remaining = async () => (await cluster.wait(maintenance.status('host-1'))).vms;
  await cluster.wait(maintenance.set('host-1', { on: true }));
  await cluster.run(60_000);
  expect(await remaining()).toMatchObject([
    { name: 'web', state: 'pending', problem: backedUp },
    { name: 'db', state: 'pending' },
  ]);
  for (const one of busy) one.end();
  await cluster.run(10_000);
  expect(await remaining()).toEqual([]);
  expect(cluster.vmsOf('vm.migrationFailed')).toEqual([]);
});

it('a shutdown cancels a backup after half of its time, and migrates the guest', async () => {
  const { cluster, begin } = await busyWeb();
  const backup = begin('backup');
  const down = cluster.at(1).shutdown.host({ timeoutMs: 60_000 });
  await cluster.run(28_000);
  expect(backup.state).toBe('running');
  expect(await cluster.wait(down)).toMatchObject({ migrated: ['web'], stopped: [] });
  expect(backup.state).toBe('stopped: host-1 is shutting down');
});

it('maintenance goes on by itself after many failed migrations', async () => {
  const { cluster } = await busyWeb();
  const faults = ['host-2', 'host-3'].map(
    (host) => cluster.machine(host).virtual.startsFailUntilMs,
  );
  for (const fault of faults) fault.set('web', Number.POSITIVE_INFINITY);
  await cluster.wait(cluster.at(2).maintenance.set('host-1', { on: true }));
  await cluster.until(() => cluster.vmsOf('vm.migrationFailed').length === 4, 100_000);
  expect(cluster.vmsOf('vm.cannotLeave')).toEqual(['web']);
  for (const fault of faults) fault.clear();
  await cluster.until(() => /host-[23]/.test(cluster.running('web').join()), 60_000);
});
