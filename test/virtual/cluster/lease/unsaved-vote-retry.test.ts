// A voter could not save a lock when it was taken. It can by now, and must count for the lease again, though nobody changes
// the record any more.

import { expect, it } from 'vitest';
import { DiskError } from '../../../../src/ports/disk.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { isLongRun } from '../../../support/effort.ts';
import { mustFire } from '../../../support/must-happen.ts';

for (const isProtected of [true, false]) {
  it(`a voter that had no room for a lock counts once it has, ${isProtected ? 'of a protected VM' : 'of another one'}`, async () => {
    const cluster = await Cluster.started({ hosts: 4 });
    await cluster.makeWeb({ disks: [{ sizeBytes: 4 * MiB }], protected: isProtected });
    const { disk } = cluster.machine('host-2').virtual;
    disk.fault = mustFire(({ kind, file }) =>
      kind === 'write' && file.startsWith('registers/journal')
        ? new DiskError('full', 'no space left')
        : null,
    );
    const { manager, name } = cluster.machine('host-1');
    await cluster.wait(manager.startVm('web', { on: name }));
    await cluster.run(20_000);
    disk.fault = () => null;
    await cluster.run(isLongRun ? 600_000 : 60_000);
    expect(manager.hosts().map(({ storage }) => storage)).toEqual(Array(4).fill('reachable'));
    expect(cluster.running('web')).toEqual(['host-1']);
    cluster.machine('host-3').crash();
    const before = cluster.writes('web');
    await cluster.run(isLongRun ? 120_000 : 30_000);
    expect([cluster.running('web'), cluster.boots('web')]).toEqual([['host-1'], 1]);
    expect(cluster.writes('web')).toBeGreaterThan(before + 100);
  });
}

it('what waits for a device that hangs does not grow with the time', async () => {
  const cluster = await Cluster.started({ hosts: 4 });
  await cluster.run(5000);
  const { disk } = cluster.machine('host-2').virtual;
  const hangMs = 200_000;
  disk.syncsAtMs = cluster.now() + hangMs;
  const { manager, name } = cluster.machine('host-1');
  await cluster.makeWeb({ disks: [{ path: '/mnt/web.img' }] });
  await cluster.wait(manager.startVm('web', { on: name }));
  let written = 0;
  disk.watcher = {
    wrote(file, _offset, bytes) {
      if (file.startsWith('registers/journal')) written += bytes.length;
    },
  };
  await cluster.run(hangMs + 30_000);
  expect(written).toBeGreaterThan(0);
  expect(written).toBeLessThan(20_000);
});
