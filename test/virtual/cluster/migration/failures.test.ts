// Whoever waits for a migration gets its outcome, whichever host fails meanwhile.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { MiB, MigrationCluster, slowly } from './migration-cluster.ts';

it('a new master continues the running and the queued migrations', async () => {
  const cluster = await MigrationCluster.with({ a: { on: 2 }, b: { on: 2 }, c: { on: 2 } });
  const begun = [];
  for (const name of ['a', 'b', 'c']) begun.push(...(await cluster.migrate(name, 3, slowly, 3)));
  await cluster.run(1000);
  cluster.at(1).crash();
  for (const migration of begun) {
    expect(await cluster.outcome(migration, 3)).toMatchObject({ phase: 'completed' });
    expect(cluster.running(migration.name)).toEqual(['host-3']);
    expect(cluster.boots(migration.name)).toBe(1);
  }
});

it('a master that has just started learns of a migration from its source', async () => {
  const cluster = await MigrationCluster.with({ a: { on: 2 } });
  const [migration] = await cluster.migrate('a', 3, slowly);
  await cluster.run(500);
  cluster.at(1).killDaemon();
  await cluster.at(1).boot();
  await cluster.until(() => cluster.at(1).manager.status().migrations.length === 1, 5000);
  expect(await cluster.outcome(migration)).toMatchObject({ phase: 'completed' });
});

it.each([
  ['an agent', 2],
  ['the master', 1],
])('reports the guest as lost if its source, %s, dies', async (_, source) => {
  const cluster = await MigrationCluster.with({ a: { on: source } });
  const [migration] = await cluster.migrate('a', 3, slowly, 3);
  await cluster.run(1000);
  cluster.at(source).crash();
  expect(await cluster.outcome(migration, 3)).toMatchObject({ phase: 'lost' });
  await cluster.until(() => cluster.running('a').length === 1, 10_000);
});

it("repeats no migration after a restart of the source's daemon", async () => {
  const cluster = await MigrationCluster.with({ a: { on: 2 }, b: { on: 2 }, c: { on: 2 } });
  const begun = [];
  for (const name of ['a', 'b', 'c']) begun.push(...(await cluster.migrate(name, 3, slowly)));
  await cluster.run(1000);
  cluster.at(2).killDaemon();
  await cluster.at(2).boot();
  for (const migration of begun) {
    const error = 'the daemon on host-2 was restarted';
    expect(await cluster.outcome(migration)).toMatchObject({ phase: 'failed', error });
  }
  await cluster.run(10_000);
  expect(await cluster.history()).toHaveLength(3);
  expect(
    cluster
      .at(1)
      .manager.vms()
      .map(({ host }) => host),
  ).toEqual(Array(3).fill('host-2'));
});

it.each([
  [16, { phase: 'completed' }],
  [6, { phase: 'failed', error: expect.stringContaining('the migration may still complete') }],
])('answers a caller that the HA network cuts off (%i MiB/s)', async (rate, outcome) => {
  const cluster = await MigrationCluster.with({ a: { on: 1 } });
  const [migration] = await cluster.migrate('a', 2, { bandwidthBytesPerSecond: rate * MiB }, 3);
  await cluster.run(1000);
  cluster.world.isolate('ha', 'host-3');
  expect(await cluster.outcome(migration, 3)).toMatchObject(outcome);
  cluster.world.heal('ha');
  await cluster.untilOn('a', 2, 10_000);
  await cluster.run(1000);
  expect(await cluster.history(3)).toEqual(['a host-1>host-2 user completed']);
});

it('waits for a restarted daemon to reopen the disks of its guest', async () => {
  const cluster = await MigrationCluster.with({ a: { on: 2 } });
  cluster.at(2).killDaemon();
  for (const other of [1, 3]) cluster.at(other).disk.slowerByMs = 200;
  const opens = () => cluster.points.filter(({ at }) => at === 'disk.opened').length;
  const before = opens();
  await cluster.at(2).boot();
  // By then a heartbeat has told the master whom the new daemon reaches.
  await cluster.run(600);
  expect(opens()).toBe(before);
  const [migration] = await cluster.migrate('a', 3);
  expect(await cluster.outcome(migration)).toMatchObject({ phase: 'completed' });
  expect(cluster.boots('a')).toBe(1);
});

it('does not take a guest for hung whose processors wait for a target that has died', async () => {
  const timings = { guestSilentAfterMs: 600, guestHungAfterMs: 600 };
  const cluster = await MigrationCluster.with(
    { a: { on: 2 } },
    { hosts: 3, timings, writeIntervalMs: 200 },
  );
  cluster.world.observe({
    reached: (machine, { at }) => {
      if (at === 'migration.taking') machine.cutPower();
    },
  });
  const [migration] = await cluster.migrate('a', 3);
  expect(await cluster.outcome(migration)).toMatchObject({ phase: 'failed' });
  await cluster.run(3000);
  expect([cluster.running('a'), cluster.boots('a')]).toEqual([['host-2'], 1]);
  expect(cluster.at(2).events.filter(({ type }) => type === 'vm.silent')).toEqual([]);
});

it('guesses no outcome for a source that stalls for less than long timings allow', async () => {
  const timings = { leaseDurationMs: 30_000, suspectAfterMs: 20_000, failAfterMs: 25_000 };
  const cluster = await MigrationCluster.with({ a: { on: 2 } }, { hosts: 3, timings });
  const [migration] = await cluster.migrate('a', 3, { bandwidthBytesPerSecond: 4 * MiB });
  await cluster.run(1000);
  cluster.at(2).virtual.stickThread('control', 15_000);
  await cluster.run(12_000);
  const known = await cluster.wait(cluster.at(1).manager.migrations.get(migration.id));
  expect(known).toMatchObject({ endedAt: null, error: null });
});

it('migrates other VMs while two lock transfers wait for their voters', async () => {
  const on = (...numbers: number[]) => ({
    on: 2,
    hosts: numbers.map((number) => hostId(`host-${number}`)),
  });
  const cluster = await MigrationCluster.with(
    { a: on(2, 4, 5), b: on(2, 4, 5), c: on(1, 2, 3) },
    { hosts: 5 },
  );
  cluster.world.observe({
    reached: (machine, { at }) => {
      if (at === 'migration.taking' && machine.name !== 'host-3') machine.cutPower();
    },
  });
  const [a] = await cluster.migrate('a', 4);
  const [b] = await cluster.migrate('b', 5);
  await cluster.run(20_000);
  await cluster.migrate('c', 3);
  await cluster.run(10_000);
  expect(await cluster.history()).toEqual([
    'a host-2>host-4 user switching',
    'b host-2>host-5 user switching',
    'c host-2>host-3 user completed',
  ]);
  expect([cluster.running('a'), cluster.running('b')]).toEqual([[], []]);

  for (const number of [4, 5]) cluster.at(number).virtual.powerOn();
  for (const migration of [a, b]) {
    expect(await cluster.outcome(migration)).toMatchObject({ phase: 'failed' });
    await cluster.untilOn(migration.name, 2, 20_000);
    expect(cluster.boots(migration.name)).toBe(1);
  }
});
