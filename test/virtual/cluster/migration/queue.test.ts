// A user's migrations: refusals, the choice of the target, the limits of the queue, and groups.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { GiB, MigrationCluster, slowly } from './migration-cluster.ts';

it('refuses a migration beforehand, with the reason', async () => {
  const cluster = await MigrationCluster.with(
    {
      big: { on: 1, memoryBytes: 5 * GiB },
      other: { on: 2, memoryBytes: 4 * GiB, separate: 'x', separateRequired: true },
      rival: { on: 1, separate: 'x' },
      pinned: { on: 1, affinity: { hosts: ['host-1'], required: true } },
      off: { on: 1 },
    },
    { hosts: 4, witnesses: ['host-4'] },
  );
  const { manager } = cluster.at(1);
  await cluster.wait(manager.stopVm('off', { force: true }));
  await cluster.run(500);
  const refusal = (name: string, to?: number) =>
    cluster.migrate(name, to, {}, 2).then(
      () => 'accepted',
      ({ code, message }) => `${code}: ${message.replace(/^Cannot migrate [^:]*: /, '')}`,
    );
  expect(await refusal('big', 1)).toBe('conflict: VM big is already running on host-1');
  expect(await refusal('big', 2)).toMatch(
    /^no-capacity: host-2 has 4 ?GiB of free .* needs 5 ?GiB/,
  );
  expect(await refusal('big', 4)).toBe('conflict: host-4 is a witness and runs no VMs');
  expect(await refusal('big', 9)).toBe('unknown-host: there is no host host-9');
  expect(await refusal('rival', 2)).toMatch(/^conflict: it must run apart from other on host-2/);
  expect(await refusal('pinned', 3)).toBe('conflict: its affinity allows only host-1');
  expect(await refusal('off', 2)).toBe('not-running: VM off is not running');
  cluster.world.isolate('storage', 'host-3');
  await cluster.run(4000);
  expect(await refusal('big', 3)).toMatch(/storage network does not connect host-1 and host-3/);
  cluster.at(3).crash();
  await cluster.run(3000);
  expect(await refusal('big')).toMatch(
    /^no-capacity: host-2 has .*; host-3 is down or unreachable$/,
  );
  expect(await cluster.history()).toEqual([]);
  expect(cluster.running('off')).toEqual([]);
});

it('runs two migrations of a host at once, shows them on every host, and cancels them', async () => {
  const cluster = await MigrationCluster.with({
    a: { on: 2 },
    b: { on: 2 },
    c: { on: 2 },
    d: { on: 2 },
  });
  const { manager } = cluster.at(3);
  const begun = [];
  for (const name of ['a', 'b', 'c', 'd'])
    begun.push(...(await cluster.migrate(name, 1, slowly, 3)));
  await cluster.run(2000);
  const phases = manager.status().migrations.map(({ phase }) => phase);
  expect(phases).toEqual(['copying', 'copying', 'queued', 'queued']);
  expect(manager.vm('a').migration?.progress?.sentBytes).toBeGreaterThan(0);
  await expect(cluster.migrate('c', 3)).rejects.toThrow('VM c is already migrating to host-1');
  await cluster.wait(manager.migrations.cancel('c'));
  await cluster.wait(manager.migrations.cancel('a'));
  const outcomes = [];
  for (const migration of begun) outcomes.push((await cluster.outcome(migration, 3)).phase);
  expect(outcomes).toEqual(['cancelled', 'completed', 'cancelled', 'completed']);
  expect(manager.vms().map(({ host }) => host)).toEqual(['host-2', 'host-1', 'host-2', 'host-1']);
  await expect(cluster.wait(manager.migrations.cancel('a'))).rejects.toThrow('not migrating');
  // The next migration can follow at once.
  const [back] = await cluster.migrate('d', 2);
  expect((await cluster.outcome(back)).phase).toBe('completed');
  expect(cluster.boots('d')).toBe(1);
});

it('counts queued migrations against their targets', async () => {
  const big = { on: 1, memoryBytes: 5 * GiB };
  const cluster = await MigrationCluster.with({
    a: { on: 1 },
    b: { on: 1 },
    c: big,
    d: { ...big, on: 2 },
  });
  await cluster.migrate('a', 2, slowly);
  await cluster.migrate('b', 2, slowly);
  expect(await cluster.migrate('c')).toMatchObject([{ to: 'host-3', phase: 'queued' }]);
  await expect(cluster.migrate('d', 3)).rejects.toThrow('host-3 has 3');
});

it('moves a group as one, and pulls no member back to the slower ones', async () => {
  const member = { on: 2, together: 'g' };
  const cluster = await MigrationCluster.with({ a: member, b: member, c: member });
  const begun = await cluster.migrate('b', 3, slowly);
  expect(begun.map(({ name }) => name).sort()).toEqual(['a', 'b', 'c']);
  expect(begun[0].name).toBe('b');
  await cluster.run(25_000);
  expect((await cluster.history()).sort()).toEqual(
    ['a', 'b', 'c'].map((name) => `${name} host-2>host-3 user completed`),
  );
});

it('cancels a migration whose memory a failover needs', async () => {
  const cluster = await MigrationCluster.with({
    moving: { on: 1, memoryBytes: 5 * GiB },
    victim: { on: 2, memoryBytes: 5 * GiB },
  });
  const [migration] = await cluster.migrate('moving', 3, slowly);
  await cluster.run(1000);
  cluster.at(2).crash();
  await cluster.untilOn('victim', 3, 10_000);
  expect(await cluster.outcome(migration)).toMatchObject({
    phase: 'failed',
    error: 'the restart of VM victim needs its memory',
  });
  expect(cluster.running('moving')).toEqual(['host-1']);
});

it('moves a replica to the target afterwards, if asked', async () => {
  const hosts = ['host-1', 'host-2', 'host-3'].map(hostId);
  const cluster = await MigrationCluster.with({ a: { on: 1, hosts } });
  const replicas = () =>
    cluster
      .at(1)
      .manager.object('a/disk0')
      .components.map(({ host }) => host);
  expect(replicas()).not.toContain('host-3');
  await cluster.run(1000); // voters that have just started protect every lock
  await cluster.migrate('a', 3, { moveReplicas: true });
  await cluster.until(
    () => replicas().includes(hostId('host-3')) && replicas().length === 2,
    20_000,
  );
});

it('names the user in the task of a migration, also after its source has reported', async () => {
  const cluster = await MigrationCluster.with({ web: { on: 1 } });
  await cluster.migrate('web', 2, { ...slowly, user: 'ann' });
  await cluster.run(10_000);
  const { tasks } = await cluster.wait(cluster.at(3).manager.tasks.list());
  expect(tasks.filter(({ kind }) => kind === 'vm.migrate')).toMatchObject([
    { state: 'succeeded', user: 'ann' },
  ]);
});
