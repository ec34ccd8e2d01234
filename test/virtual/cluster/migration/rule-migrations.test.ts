// The migrations that the master begins by itself: for broken rules, and for failback.

import { expect, it } from 'vitest';
import { GiB, MigrationCluster } from './migration-cluster.ts';

it('separates rivals and gathers a group with the fewest migrations', async () => {
  const cluster = await MigrationCluster.with({
    a: { on: 1, memoryBytes: GiB },
    b: { on: 1 },
    c: { on: 2, memoryBytes: GiB },
    d: { on: 3 },
  });
  const { manager } = cluster.at(2);
  for (const name of ['a', 'b']) {
    await cluster.wait(manager.changeVm(name, { separate: 'x', separateRequired: true }));
  }
  for (const name of ['c', 'd']) await cluster.wait(manager.changeVm(name, { together: 'g' }));
  await cluster.run(15_000);
  expect((await cluster.history()).sort()).toEqual([
    'b host-1>host-3 rule completed',
    'd host-3>host-2 rule completed',
  ]);
});

it('warns while a rule cannot hold, and moves nothing by itself while HA is disarmed', async () => {
  const cluster = await MigrationCluster.with({
    a: { on: 1, memoryBytes: 5 * GiB },
    b: { on: 2, memoryBytes: 5 * GiB },
  });
  const { manager, host } = cluster.at(1);
  await cluster.wait(manager.changeVm('a', { affinity: { hosts: ['host-2'], required: true } }));
  await cluster.run(6000);
  expect(cluster.ruleWarnings(3)).toEqual([
    expect.stringMatching(/^VM a .* on host-1: its affinity allows only host-2.*host-2 has 3/),
  ]);
  await cluster.wait(host!.settings.set('disarmed', { since: 0, until: null }));
  await cluster.outcome((await cluster.migrate('b', 3))[0]);
  await cluster.run(6000);
  expect(cluster.ruleWarnings(3)).toEqual([expect.stringContaining('HA is disarmed')]);
  await cluster.wait(host!.settings.set('disarmed', null));
  await cluster.untilOn('a', 2, 15_000);
  await cluster.run(3000);
  expect(cluster.ruleWarnings(3)).toEqual([]);
});

it('fails a VM back once its host has been stable for a minute', async () => {
  const ranks = { 'host-3': 2, 'host-2': 1 };
  const affinity = { hosts: ['host-2', 'host-3'], ranks };
  const cluster = await MigrationCluster.with({
    back: { on: 2, affinity: { ...affinity, failback: true } },
    stays: { on: 2, affinity },
  });
  await cluster.run(30_000);
  cluster.at(3).killDaemon();
  await cluster.at(3).boot();
  await cluster.run(55_000);
  expect(await cluster.history()).toEqual([]);
  await cluster.run(20_000);
  expect(await cluster.history()).toEqual(['back host-2>host-3 failback completed']);
});

it('gives up after four failed migrations, until the rule is set again', async () => {
  const cluster = await MigrationCluster.with({ a: { on: 1 } });
  const { manager } = cluster.at(1);
  const { startsFailUntilMs } = cluster.at(2).virtual;
  startsFailUntilMs.set('a', Number.POSITIVE_INFINITY);
  const affinity = { hosts: ['host-2'], required: true };
  await cluster.wait(manager.changeVm('a', { affinity }));
  await cluster.run(100_000);
  expect(await cluster.history()).toEqual(Array(4).fill('a host-1>host-2 rule failed'));
  expect(cluster.ruleWarnings(2)).toEqual([expect.stringContaining('no more are tried')]);
  startsFailUntilMs.clear();
  await cluster.wait(manager.changeVm('a', { affinity: { ...affinity, failback: true } }));
  await cluster.untilOn('a', 2, 10_000);
});

it('gathers a group when the partitions of its members merge', async () => {
  const cluster = await MigrationCluster.with({ a: { on: 2, memoryBytes: GiB }, b: { on: 3 } });
  cluster.world.isolate('ha', 'host-3');
  await cluster.run(3000);
  const { manager } = cluster.at(1);
  for (const name of ['a', 'b']) await cluster.wait(manager.changeVm(name, { together: 'g' }));
  await cluster.run(6000);
  expect(await cluster.history()).toEqual([]);
  cluster.world.heal('ha');
  await cluster.run(10_000);
  expect(await cluster.history()).toEqual(['b host-3>host-2 rule completed']);
});

it('spreads a soft anti-affinity group as far as the hosts allow, and then rests', async () => {
  const member = { on: 1, separate: 'x' };
  const cluster = await MigrationCluster.with({ a: member, b: member, c: member, d: member });
  await cluster.run(135_000);
  expect(await cluster.history()).toHaveLength(2);
  expect(
    cluster
      .at(1)
      .manager.hosts()
      .map(({ vms }) => vms),
  ).toEqual([2, 1, 1]);
  expect(cluster.ruleWarnings(1)).toEqual([]);
});

it('counts the failures of a failback and of a soft rule together', async () => {
  const affinity = { hosts: ['host-2'], failback: true };
  const cluster = await MigrationCluster.with({
    a: { on: 1, separate: 'x', affinity },
    b: { on: 1, separate: 'x', affinity: { hosts: ['host-1'] } },
  });
  cluster.at(2).virtual.startsFailUntilMs.set('a', Number.POSITIVE_INFINITY);
  cluster.at(3).virtual.startsFailUntilMs.set('a', Number.POSITIVE_INFINITY);
  await cluster.run(120_000);
  expect(await cluster.history()).toEqual(Array(4).fill('a host-1>host-2 failback failed'));
});
