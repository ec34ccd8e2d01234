// A storage network that was away for longer than `repairDelay` comes back host by host: nobody was gone for that.

import { expect, it } from 'vitest';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { firstOf, slowWrites } from '../../../support/effort.ts';

it.each(
  firstOf(2, [
    ['running', 'host-2'],
    ['off', 'host-3'],
    ['running', 'host-3'],
    ['off', 'host-2'],
  ]),
)('nothing of a VM that is %s is replaced where %s is the last', async (power, name) => {
  const cluster = await Cluster.started({
    hosts: 5,
    writeIntervalMs: slowWrites(1000),
    timings: { repairDelayMs: 60_000 },
  });
  await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }] });
  const { manager } = cluster.machine('host-1');
  if (power === 'off') await cluster.wait(manager.stopVm('web', { force: true }));
  await cluster.run(10_000);
  const before = manager.object('web/disk0');
  const names = cluster.machines.map(({ name }) => name);
  cluster.world.partition(
    'storage',
    names.map((name) => [name]),
  );
  await cluster.run(100_000);
  const last = cluster.machine(name).name;
  cluster.world.partition('storage', [names.filter((name) => name !== last), [last]]);
  await cluster.run(5000);
  cluster.world.heal('storage');
  await cluster.run(30_000);
  const text = cluster.machines.flatMap(({ events }) => events.map((event) => event.text));
  expect(text.filter((line) => line.includes(' is gone'))).toEqual([]);
  expect(manager.object('web/disk0').components).toEqual(before.components);
});
