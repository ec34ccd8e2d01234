// Few VMs are repaired at a time while they are off. Two whose disks are lost in the middle of a step must not keep all
// others from it.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { firstOf } from '../../../support/effort.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

const ids = (...n: number[]) => n.map((i) => hostId(`host-${i}`));
it.each(firstOf(1, [true, false]))(
  'a VM that is off is repaired beside two others (which are lost meanwhile: %s)',
  async (strikes) => {
    const cluster = await Cluster.started({ hosts: 9 });
    const { manager } = cluster.machine('host-1');
    const disks = [{ sizeBytes: 4 * MiB }];
    const make = (name: string, on: ReturnType<typeof ids>) =>
      cluster.wait(
        manager.createVm({
          name,
          memoryBytes: 64 * MiB,
          disks,
          hosts: ids(1, 2, 3),
          objectHosts: { disk0: on },
        }),
      );
    await make('dead-1', ids(5, 6, 7));
    await make('dead-2', ids(5, 8, 9));
    await make('well', ids(1, 2, 3));
    await cluster.run(2000);
    const victims = new Map<string, string[]>([
      [String(manager.object('dead-1/disk0').object), ['host-6', 'host-7']],
      [String(manager.object('dead-2/disk0').object), ['host-8', 'host-9']],
    ]);
    const opened = new Set<string>();
    cluster.world.observe({
      reached(machine, point) {
        if (!strikes || machine.name !== 'host-1' || !('object' in point)) return;
        const object = String(point.object);
        if (point.at === 'disk.opened') opened.add(object);
        if (point.at === 'register.accepting' && opened.has(object)) {
          const gone = victims.get(object);
          victims.delete(object);
          if (gone !== undefined)
            cluster.world.time.after(0.001, () => {
              for (const host of gone) cluster.machine(host).crash();
            });
        }
      },
    });
    const policy = { failuresToTolerate: 2, stripes: 1 };
    await cluster.wait(manager.setDiskPolicy('dead-1', 'disk0', policy));
    await cluster.wait(manager.setDiskPolicy('dead-2', 'disk0', policy));
    await cluster.run(60_000);
    expect(victims.size).toBe(strikes ? 0 : 2);
    await cluster.wait(manager.setDiskPolicy('well', 'disk0', policy));
    await settlesWithin(cluster, 600_000, () => {
      expect(manager.object('well/disk0').components).toHaveLength(3);
    });
  },
);

it('the VM with the fewest replicas is among the first to be repaired', async () => {
  const cluster = await Cluster.started({ hosts: 5, timings: { repairIntervalMs: 20_000 } });
  const { manager } = cluster.machine('host-1');
  const tolerated = { a: 1, b: 1, c: 1, last: 0 };
  const policyOf = (failuresToTolerate: number) => ({ failuresToTolerate, stripes: 1 });
  for (const [name, failures] of Object.entries(tolerated)) {
    const disks = [{ sizeBytes: 4 * MiB, policy: policyOf(failures) }];
    const hosts = failures === 0 ? ids(1) : ids(1, 2, 3);
    await cluster.wait(manager.createVm({ name, memoryBytes: 64 * MiB, disks, hosts }));
  }
  const before = cluster.points.length;
  for (const [name, failures] of Object.entries(tolerated))
    await cluster.wait(manager.setDiskPolicy(name, 'disk0', policyOf(failures + 1)));
  const opened = () =>
    cluster.points
      .slice(before)
      .flatMap((point) => (point.at === 'disk.opened' ? point.object : []));
  await cluster.until(() => opened().length >= 2, 120_000);
  expect(opened().slice(0, 2)).toContain(manager.object('last/disk0').object);
});

it.each([
  [1, []],
  [2, [expect.stringMatching(/waits for its turn: host-1 is repairing [abc]\b.* [abc]$/)]],
])(
  'a third VM waits for two others only if it has a spare copy (copies: %d)',
  async (copies, waits) => {
    const cluster = await Cluster.started({ hosts: 3 });
    const { manager, disk } = cluster.machine('host-1');
    const disks = [
      { sizeBytes: 512 * MiB, policy: { failuresToTolerate: copies - 1, stripes: 1 } },
    ];
    const hosts = copies === 1 ? ids(1) : ids(1, 2, 3);
    for (const name of 'abc')
      await cluster.wait(manager.createVm({ name, memoryBytes: 64 * MiB, disks, hosts }));
    const policy = { failuresToTolerate: 1, stripes: 1, ...(copies === 2 && { replicas: 3 }) };
    for (const name of 'abc') await cluster.wait(manager.setDiskPolicy(name, 'disk0', policy));
    cluster.hideHoles();
    disk.slowerByMs = 100;
    await cluster.run(8000);
    expect(manager.status().repair?.disks).toBe(3);
    expect(manager.status().repair?.waits.map(({ text }) => text)).toEqual(waits);
  },
);
