// Operations that create objects or replicas while one of three hosts is down.

import { expect, it } from 'vitest';
import { Cluster } from '../../../support/cluster.ts';
import { MiB, webWithSnapshots } from '../snapshots/web-with-snapshots.ts';

const operations = {
  snapshot: (manager) => manager.snapshots.create('web', { memory: true }, null),
  suspend: (manager) => manager.suspendVm('web', null),
  clone: (manager) => manager.cloneVm('web', { name: 'copy' }, null),
  'disk add': (manager) => manager.addDisk('web', { sizeBytes: MiB }, null),
};

it.each(Object.keys(operations))('a %s warns, and is repaired later', async (name) => {
  const { cluster, other, outcome } = await webWithSnapshots(true, { disks: [{ sizeBytes: MiB }] });
  cluster.machine('host-2').crash();
  await cluster.run(8000);
  const begun = operations[name](other());
  expect(await outcome(begun)).toBeNull();
  const { warning } = await cluster.wait(other().tasks.get((await begun).id));
  expect(warning).toContain('A host is down');

  await cluster.machine('host-2').boot();
  const objects = () =>
    other()
      .vms()
      .flatMap(({ id }) => other().vm(id).objects);
  await cluster.until(() => objects().every(({ voters }) => voters.length === 3), 60_000, 500);
  await cluster.run(5000);
  cluster.machine('host-1').crash();
  await cluster.run(8000);
  expect(objects().filter(({ accessible }) => !accessible.accessible)).toEqual([]);
});

it.each([
  { tolerated: 0, stripes: 1, isRunning: true, witnesses: [] },
  { tolerated: 1, stripes: 2, isRunning: false, witnesses: [] },
  { tolerated: 1, stripes: 2, isRunning: true, witnesses: ['host-3'] },
])(
  'a new policy is met once the host is back: %j',
  async ({ tolerated, stripes, isRunning, witnesses }) => {
    const cluster = await Cluster.started({ hosts: 3, witnesses, writeIntervalMs: 1000 });
    const host = cluster.machine('host-1');
    await cluster.makeWeb({ disks: [{ sizeBytes: MiB }] });
    if (isRunning) await host.startVm('web');
    const set = (failuresToTolerate: number, count: number) =>
      cluster.wait(
        host.manager.setDiskPolicy('web', 'disk0', { failuresToTolerate, stripes: count }),
      );
    const objects = () => host.manager.vm('web').objects;
    const isCompliant = () => objects().every(({ problems }) => problems.length === 0);
    await set(tolerated, 1);
    await cluster.until(isCompliant, 30_000, 500);
    cluster.machine('host-2').crash();
    await cluster.run(8000);

    await expect(set(2, 1)).rejects.toThrow('needs 5 hosts');
    expect((await set(1, stripes)).problems).not.toEqual([]);
    await cluster.run(5000);
    const writes = cluster.writes('web');
    await cluster.run(3000);
    expect(cluster.writes('web') > writes).toBe(isRunning);

    await cluster.machine('host-2').boot();
    await cluster.until(isCompliant, 60_000, 500);
    expect(objects().flatMap(({ components }) => components)).toHaveLength(2 * stripes);
  },
);
