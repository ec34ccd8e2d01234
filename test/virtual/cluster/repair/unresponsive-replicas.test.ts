// A copy that was silent and has missed nothing counts on: it may be the only one that comes back.

import { expect, it } from 'vitest';
import { Cluster, type Machine } from '../../../support/cluster.ts';
import { firstOf } from '../../../support/effort.ts';

const disks = [{ sizeBytes: 4 * 2 ** 20 }];

async function started(seed = 1): Promise<Cluster> {
  const cluster = await Cluster.started({ hosts: 3, seed });
  return cluster;
}

async function writesOn(cluster: Cluster): Promise<void> {
  const before = cluster.writes('web');
  await cluster.until(() => cluster.writes('web') > before + 3, 60_000);
  cluster.assertSafe();
}

/** The VM runs on the host that has no copy. Returns the other two, in the order of the record. */
async function runBesideItsCopies(cluster: Cluster): Promise<[Machine, Machine]> {
  const { manager } = cluster.machine('host-1');
  await cluster.wait(manager.createVm({ name: 'web', memoryBytes: 96 * 2 ** 20, disks }));
  await cluster.run(1000);
  const copies = manager.object('web/disk0').components;
  const withData = copies.map(({ host }) => cluster.machine(host)) as [Machine, Machine];
  const here = cluster.machines.find((one) => !withData.includes(one)) as Machine;
  await cluster.wait(here.manager.startVm('web', { on: here.name }));
  await cluster.until(() => cluster.writes('web') >= 5, 10_000);
  return withData;
}

it.each([0, 1])(
  'goes on with copy %i where both go at once, and only that comes back',
  async (back) => {
    const cluster = await started();
    const withData = await runBesideItsCopies(cluster);
    for (const one of withData) one.crash();
    await cluster.run(6000);
    await withData[back]?.boot();
    await writesOn(cluster);
  },
);

it.each(firstOf(1, [6, 11, 12]))(
  'goes on with the copy that was silent first, where the other one dies soon after (seed %i)',
  async (seed) => {
    const cluster = await started(seed);
    const [first, second] = await runBesideItsCopies(cluster);
    first.crash();
    await cluster.run(400);
    second.crash();
    await cluster.run(20_000);
    await first.boot();
    await writesOn(cluster);
  },
);

it.each(firstOf(1, [600, 100, 1500]))(
  'restarts a VM elsewhere whose host dies %i ms after the storage switch is back',
  async (afterMs) => {
    const cluster = await started();
    await cluster.runWeb({ disks });
    const alone = cluster.machines.map(({ name }) => [name]);
    cluster.world.partition('storage', alone);
    await cluster.run(10_000);
    cluster.world.heal('storage');
    await cluster.run(afterMs);
    cluster.machine('host-1').crash();
    await writesOn(cluster);
  },
);

it.each(firstOf(1, [600, 0, 100]))(
  'does not lose its copy on a host that a restarted daemon hears %i ms later than the other one',
  async (laterMs) => {
    const cluster = await started();
    await cluster.runWeb({ disks });
    cluster.machine('host-1').killDaemon();
    await cluster.run(700);
    if (laterMs > 0) {
      cluster.world.block('storage', 'host-1', 'host-2');
      cluster.world.block('storage', 'host-2', 'host-1');
      cluster.world.time.after(laterMs, () => cluster.world.heal('storage'));
    }
    await cluster.machine('host-1').boot();
    await cluster.run(5000);
    const told = cluster.machines.flatMap(({ events }) => events.map(({ text }) => text));
    expect(told.filter((text) => text.includes('is out of sync'))).toEqual([]);
    expect(cluster.boots('web')).toBe(1);
  },
);
