// Operations that create objects while one of three hosts is down.

import { expect, it } from 'vitest';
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
