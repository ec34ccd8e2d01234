// A disk grows under a writing guest, or while its VM is off. Whatever fails, the object, the definition and the guest
// come to agree, and no space stays reserved. The guests check every block that they read.

import { describe, expect, it } from 'vitest';
import type { DiskRequest } from '../../../../src/manager/api.ts';
import { hasTaskEnded } from '../../../../src/model/operations/task.ts';
import type { SizeChange } from '../../../../src/model/storage/disk-resize.ts';
import { dataFileBytes, logAreaFor } from '../../../../src/storage/component/layout.ts';
import { everyOther } from '../../../support/effort.ts';
import { MiB, onCeph, storage, WebOnCeph } from '../ceph/web-on-ceph.ts';

const thin = { sizeBytes: 4 * MiB };
const thick = { ...thin, policy: { failuresToTolerate: 1, stripes: 1, thick: true } } as const;

async function webWith(disk: DiskRequest, isRunning = true) {
  const web = await WebOnCeph.empty();
  const { cluster } = web;
  await (isRunning ? cluster.runWeb({ disks: [disk] }) : cluster.makeWeb({ disks: [disk] }));
  const owner = cluster.machine('host-1');
  const other = () => cluster.machine('host-3').manager;
  const begin = (change: SizeChange) =>
    cluster.wait(owner.manager.resizeDisk('web', 'disk0', change, null));
  async function resize(change: SizeChange) {
    const { id } = await begin(change);
    for (;;) {
      const task = await cluster.wait(owner.manager.tasks.get(id));
      if (hasTaskEnded(task)) return task.error?.message ?? task.result;
      await cluster.run(100);
    }
  }
  const defined = () => (other().vm('web').spec.disks[0] as { sizeBytes: number }).sizeBytes;
  const actual = () =>
    [...web.ceph.images.values()][0]?.sizeBytes ?? other().object('web/disk0').sizeBytes;
  const seen = () =>
    cluster
      .running('web')
      .map((host) => cluster.machine(host).guest('web').diskSizes.sizeOf('disk0'));
  const fileSizes = () =>
    cluster.machines.flatMap(({ disk: { files } }) =>
      [...files].flatMap(([name, file]) => (name.endsWith('.data') ? file.content.sizeBytes : [])),
    );
  const isPending = () => other().metadata('runner', 'diskResize', ['web']).values.length > 0;
  return { web, cluster, owner, other, begin, resize, defined, actual, seen, fileSizes, isPending };
}

it('runs and grows a disk that is too small to fill all its stripes', async () => {
  const policy = { failuresToTolerate: 1, stripes: 3 };
  const { web, cluster, other, resize } = await webWith({ sizeBytes: 2 * MiB, policy });
  const migrate = async () => {
    const [migration] = await cluster.wait(other().migrations.start('web', {}));
    await cluster.wait(other().migrations.wait(migration!.id));
    await web.writes();
  };
  await migrate();
  await resize({ sizeBytes: 4 * MiB });
  await migrate();
  const seen = [other().object('web/disk0').problems, web.events('storage.replicaDamaged')];
  expect([cluster.boots('web'), ...seen]).toEqual([1, [], []]);
});

it('grows a striped disk under its guest, also after a migration, and refuses what it must', async () => {
  const policy = { failuresToTolerate: 1, stripes: 3 };
  const { web, cluster, other, begin, resize, defined, actual, seen } = await webWith({
    ...thin,
    policy,
  });
  expect(await resize({ addBytes: MiB + 1 })).toEqual({
    disk: 'disk0',
    fromBytes: 4 * MiB,
    sizeBytes: 5 * MiB + 4096,
    needsRestart: false,
  });
  const [migration] = await cluster.wait(other().migrations.start('web', {}));
  await cluster.wait(other().migrations.wait(migration!.id));
  await cluster.run(1000);
  await resize({ sizeBytes: 64 * MiB });
  await cluster.run(1000);
  expect([defined(), actual(), ...seen()]).toEqual([64 * MiB, 64 * MiB, 64 * MiB]);
  expect(web.events('vm.diskResized').at(-1)).toMatch(/web\/disk0 grew from .* to 64 ?MiB/);

  await expect(begin({ sizeBytes: 8 * MiB })).rejects.toThrow('cannot shrink');
  expect(await resize({ sizeBytes: 2 ** 40 })).toMatch(/disk0 needs .* more on host-1/);
  await begin({ addBytes: MiB });
  expect(await resize({ addBytes: MiB })).toMatchObject({ sizeBytes: 66 * MiB });
  await web.writes();
  expect([cluster.boots('web'), other().object('web/disk0').problems]).toEqual([1, []]);
});

it('a replica that was away grows when it returns, and a full device refuses cleanly', async () => {
  const { cluster, other, resize, actual, fileSizes } = await webWith(thick);
  const replica = cluster.machine('host-2');
  replica.disk.capacityBytes = replica.disk.usedBytes + 5 * MiB;
  expect(await resize({ sizeBytes: 16 * MiB })).toContain('its replica on host-2 cannot grow');
  await cluster.run(500);
  expect(fileSizes()).toEqual(
    [4, 4].map((size) => dataFileBytes({ log: logAreaFor(4 * MiB) }, size * MiB)),
  );

  replica.disk.capacityBytes = 2 ** 36;
  await cluster.run(2000);
  replica.crash();
  expect(await resize({ sizeBytes: 16 * MiB })).toMatchObject({ sizeBytes: 16 * MiB });
  await replica.boot();
  await cluster.until(() => other().object('web/disk0').problems.length === 0, 30_000);
  expect(actual()).toBe(16 * MiB);
  expect(replica.disk.usedBytes).toBeGreaterThan(16 * MiB);
});

it('does not grow a disk that is being restriped, and restripes one that has grown', async () => {
  const { cluster, other, resize } = await webWith(thin);
  await resize({ sizeBytes: 32 * MiB });
  cluster.hideHoles();
  await cluster.wait(other().setDiskPolicy('web', 'disk0', { failuresToTolerate: 1, stripes: 2 }));
  const has = (point: string) => cluster.points.some(({ at }) => at === point);
  await cluster.until(() => has('next.begun'), 20_000, 1);
  for (const { disk } of cluster.machines)
    disk.latencyMs = ({ kind, file }) => (kind === 'read' && file.endsWith('.data') ? 300 : 0.1);
  expect(await resize({ addBytes: MiB })).toContain('being copied to a new layout');
  await cluster.until(() => has('next.swapped'), 60_000);
  expect(await resize({ addBytes: MiB })).toMatchObject({ sizeBytes: 33 * MiB });
});

it('a resize takes turns with a migration and a move, and a moved disk keeps its limits', async () => {
  const limits = { iops: 100 };
  const { cluster, owner, other, begin, resize } = await webWith({ ...thick, limits });
  const migrate = () => cluster.wait(owner.manager.migrations.start('web', {}));
  const move = () => cluster.wait(owner.manager.moveDisk('web', 'disk0', { to: storage }, null));
  owner.disk.slowerByMs = 50;
  await begin({ sizeBytes: 8 * MiB });
  expect((await move()).progress.text).toContain('being resized');
  owner.disk.slowerByMs = 0;
  await cluster.until(() => 'image' in other().vm('web').spec.disks[0]!, 20_000);
  await cluster.run(2000);
  expect(other().vm('web').spec.disks).toMatchObject([{ sizeBytes: 8 * MiB, limits }]);
  await migrate();
  await cluster.until(() => cluster.points.some(({ at }) => at === 'migration.copying'), 5000, 1);
  expect(await resize({ addBytes: MiB })).toMatchObject({ fromBytes: 8 * MiB });
  expect(other().vm('web').spec.disks).toMatchObject([{ sizeBytes: 9 * MiB }]);
});

it('recovers all of a disk whose resize was not settled', async () => {
  const { cluster, owner, begin } = await webWith(thin);
  const survivor = cluster.machine('host-2');
  const recordedBytes = () => survivor.manager.object('web/disk0').sizeBytes;
  const never = () => new Promise<never>(() => {});
  owner.guest('web').diskSizes.seenBy = () => ({ sizeOf: never, grow: never });
  await begin({ sizeBytes: 8 * MiB });
  await cluster.until(() => recordedBytes() === 8 * MiB, 5000);
  await cluster.run(500);
  for (const machine of cluster.machines) if (machine !== survivor) machine.crash();
  await cluster.run(8000);
  expect(survivor.manager.vm('web').spec.disks).toMatchObject([thin]);
  const consent = { name: 'web2', acceptDataLoss: true };
  const { vm } = await cluster.wait(survivor.manager.recoverVm('web', consent));
  expect(vm.spec.disks).toMatchObject([{ sizeBytes: 8 * MiB }]);
});

it('a start waits while a disk of the stopped VM grows', async () => {
  const { cluster, owner, other, begin, seen, isPending } = await webWith(thick, false);
  owner.disk.slowerByMs = 100;
  await begin({ sizeBytes: 32 * MiB });
  await cluster.until(isPending, 5000);
  await cluster.wait(other().startVm('web', { on: cluster.machine('host-2').name }));
  owner.disk.slowerByMs = 0;
  await cluster.run(500);
  expect(seen()).toEqual([32 * MiB]);
});

describe.each([true, false])('with a guest: %s', (isRunning) => {
  it.each(
    everyOther(isRunning, [
      ['daemon', 'growth.reserved', 4],
      ['host', 'growth.reserved', 4],
      ['daemon', 'growth.committed', 8],
      ['host', 'growth.committed', 8],
      ['replica', 'growth.committed', 8],
    ]),
  )('a resize that loses its %s at %s ends at %i MiB', async (fault, step, size) => {
    const { cluster, owner, other, begin, defined, actual, seen, fileSizes, isPending } =
      await webWith(thick, isRunning);
    const victim = fault === 'replica' ? cluster.machine('host-2') : owner;
    let hasStruck = false;
    cluster.world.observe({
      reached(_, { at }) {
        if (at !== step || hasStruck) return;
        hasStruck = true;
        if (fault === 'daemon') victim.killDaemon();
        else victim.crash();
      },
    });
    await begin({ sizeBytes: 8 * MiB });
    await cluster.until(() => hasStruck, 5000);
    expect(isPending() || fault === 'replica').toBe(true);
    await cluster.run(fault === 'host' ? 8000 : 100);
    await victim.boot();
    const files = [size, size]
      .map((one) => dataFileBytes({ log: logAreaFor(4 * MiB) }, one * MiB))
      .join();
    const isWhole = () => other().object('web/disk0').problems.length === 0;
    await cluster.until(() => !isPending() && isWhole() && fileSizes().join() === files, 40_000);
    if (!isRunning) {
      await cluster.run(100);
      await cluster.wait(other().startVm('web', {}));
    }
    await cluster.run(1500);
    expect([defined(), actual(), ...seen()]).toEqual([size * MiB, size * MiB, size * MiB]);
  });
});

it('grows an image on Ceph, and fences a resize that did not answer', async () => {
  const { web, cluster, other, resize, defined, actual, seen, isPending } = await webWith(onCeph);
  await resize({ addBytes: 4 * MiB });
  await cluster.run(1000);
  expect([defined(), actual(), ...seen()]).toEqual([20 * MiB, 20 * MiB, 20 * MiB]);

  web.ceph.delaysMs.set('grow', 12_000);
  expect(await resize({ sizeBytes: 24 * MiB })).toContain('did not answer');
  web.ceph.delaysMs.delete('grow');
  await web.writes();
  await cluster.wait(other().stopVm('web', { force: true }));
  await cluster.run(500);
  await resize({ sizeBytes: 32 * MiB });
  await cluster.run(8000); // the first request arrives
  expect([defined(), actual(), isPending()]).toEqual([32 * MiB, 32 * MiB, false]);
});
