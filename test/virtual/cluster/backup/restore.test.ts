// Restores over a VM's disks, and of a whole cluster. The repository keeps definitions, without data.

import { expect, it } from 'vitest';
import type { BackupDetail } from '../../../../src/model/backup/backup.ts';
import { HoldfastError } from '../../../../src/model/errors.ts';
import type { BackupRepositories } from '../../../../src/ports/backup-repositories.ts';
import type { RestoreAllResult } from '../../../../src/schema/backup/restore.ts';
import type { Task } from '../../../../src/schema/tasks.ts';
import { Cluster } from '../../../support/cluster.ts';
import { addPool } from '../../../support/device-pools.ts';
import { onCeph } from '../ceph/web-on-ceph.ts';
import { ended, MiB, repository } from '../tasks/support.ts';

const inStore = { sizeBytes: 16 * MiB, storage: 'builtin' };
const checks = { vmProblem: () => null, isSchedule: () => true };

async function started() {
  const cluster = new Cluster({ hosts: 3, ceph: true });
  const saved: BackupDetail[] = [];
  const worker = { fill: (_backup: string, _disk: string) => Promise.resolve(null) };
  const info = { id: 'one', encrypted: false };
  const port: Partial<BackupRepositories> = {
    handovers: async () => [],
    news: async () => ({ added: [], removed: [] }),
    open: async () => info,
    write(_at, { header, definition, disks }) {
      const backup = {
        ...header,
        disks,
        readBytes: 0,
        storedBytes: 0,
        incremental: false,
        damaged: false,
      };
      saved.push(JSON.parse(JSON.stringify({ backup, definition })) as BackupDetail);
      return { done: Promise.resolve(backup), cancel() {} };
    },
    list: async () => ({
      repository: info,
      backups: saved.map(({ backup }) => backup),
      unreadable: [],
    }),
    read: async (_at, id) => saved.find(({ backup }) => backup.id === id)!,
    holding: (_at, _backups, work) => work(),
    restore: (_at, id, [target]) => ({ done: worker.fill(id, target!.name), cancel() {} }),
  };
  for (const { virtual } of cluster.machines) virtual.repositories = port as BackupRepositories;
  await cluster.start();
  await cluster.addCeph();
  const { manager } = cluster.machine('host-2');
  async function done(task: Promise<Task>): Promise<unknown> {
    const { error, result } = await ended(cluster, manager, task);
    expect(error).toBeNull();
    return result;
  }
  const create = (name: string, more = {}) =>
    cluster.wait(
      manager.createVm({
        name,
        memoryBytes: 128 * MiB,
        disks: [inStore, onCeph, inStore],
        ...more,
      }),
    );
  const backUp = async (vm: string) =>
    ((await done(manager.createBackup(vm, { repository }, null))) as { id: string }).id;
  const replace = (backup: string, more = {}) =>
    cluster
      .machine('host-1')
      .manager.restores.inPlace('web', { repository, backup, ...more }, () => null, null);
  /** All disk objects and images, also those of no VM. */
  const stored = () =>
    [
      ...manager
        .objects({})
        .filter(({ kind }) => kind === 'disk')
        .map(({ object }) => object),
      ...cluster.world.ceph.images.keys(),
    ].sort();
  return { cluster, manager, saved, worker, done, create, backUp, replace, stored };
}

it('swaps all disks with a host down, and removes snapshots only if asked', async () => {
  const { cluster, manager, done, create, backUp, replace, stored } = await started();
  cluster.allowViolation('removed-by-user'); // it knows only the requests of scenarios
  const { spec } = await create('web');
  const backup = await backUp('web');
  await done(manager.snapshots.create('web', { name: 'one' }, null));
  const before = stored();
  await expect(cluster.wait(replace(backup))).rejects.toThrow('would remove its snapshots (one)');
  cluster.machine('host-3').crash();
  await cluster.run(10_000);
  await done(replace(backup, { removeSnapshots: true, purge: true }));
  expect(stored().map((id) => before.includes(id))).toEqual([false, false, false]);
  const now = manager.vm('web').spec;
  expect(now.snapshots).toBeUndefined();
  expect(now).toMatchObject({
    generation: spec.generation! + 1,
    disks: [spec.disks[0], onCeph, spec.disks[2]],
  });
  await cluster.wait(manager.startVm('web', {}));
  await cluster.until(() => cluster.writes('web') > 0, 20_000);
  await cluster.run(1000);
  await expect(cluster.wait(replace(backup))).rejects.toMatchObject({ code: 'already-running' });
});

it('keeps a disk at a path while its former guest may write there', async () => {
  const { cluster, manager, done, create, backUp, replace } = await started();
  cluster.allowViolation('removed-by-user'); // it knows only the requests of scenarios
  await create('web', { disks: [inStore] });
  const backup = await backUp('web');
  await cluster.wait(manager.removeVm('web'));
  await create('web', { disks: [{ path: '/dev/san/web' }] });
  await cluster.machine('host-3').startVm('web');
  await cluster.run(3000);
  cluster.machine('host-3').crash();
  await cluster.run(20_000);
  await cluster.wait(manager.stopVm('web', {}));
  const { error } = await ended(cluster, manager, replace(backup, { purge: true }));
  expect(error?.message).toContain('its former guest on host-3 may still write to /dev/san/web');
  await cluster.wait(manager.confirmOff('host-3'));
  await done(replace(backup, { purge: true }));
});

it('brings back a removed disk and a lost one, and keeps one that the backup lacks', async () => {
  const { cluster, manager, done, create, backUp, replace } = await started();
  cluster.allowViolation('removed-by-user'); // it knows only the requests of scenarios
  const single = { ...inStore, policy: 'single' };
  await create('web', { disks: [inStore, inStore, single], objectHosts: { disk2: ['host-3'] } });
  const backup = await backUp('web');
  await done(manager.addDisk('web', inStore, null));
  await done(manager.removeDisk('web', 'disk1', null));
  const kept = manager.object('web/disk3').object;
  cluster.machine('host-3').crash();
  await cluster.run(10_000);
  expect(await done(replace(backup))).toMatchObject({
    notes: [expect.stringContaining('disk3 is not in')],
  });
  expect(
    manager
      .vm('web')
      .spec.disks.map(({ name }) => name)
      .join(),
  ).toBe('disk0,disk1,disk2,disk3');
  expect(manager.object('web/disk3').object).toBe(kept);
  await cluster.wait(manager.startVm('web', {}));
});

it.each(['damage', 'cancellation', 'crash'])(
  'keeps all former disks after %s at the last one',
  async (fault) => {
    const { cluster, manager, worker, create, backUp, replace, stored } = await started();
    const { spec } = await create('web');
    const backup = await backUp('web');
    const before = stored().join();
    let fail: ((error: Error) => void) | undefined;
    worker.fill = (_backup, disk) =>
      new Promise((resolve, reject) => (disk === 'disk2' ? (fail = reject) : resolve(null)));
    const task = await cluster.wait(replace(backup));
    await cluster.until(() => fail !== undefined, 20_000);
    await expect(cluster.wait(manager.startVm('web', {}))).rejects.toThrow('being restored');
    expect(stored().join()).not.toBe(before);
    if (fault === 'damage') fail?.(new HoldfastError('backup-damaged', 'A chunk is corrupt'));
    else if (fault === 'crash') cluster.machine('host-1').crash();
    else await cluster.wait(manager.tasks.cancel(task.id));
    await cluster.run(15_000);
    await cluster.wait(manager.startVm('web', {}));
    await cluster.until(() => stored().join() === before, 60_000);
    expect(manager.vm('web').spec).toEqual(spec);
  },
);

it('restores a cluster past a failure, with rules and paused schedules, and then only what is missing', async () => {
  const { cluster, manager, saved, worker, done, create, backUp } = await started();
  const rules = { separate: 'tier', separateRequired: true, after: ['db'] };
  for (const name of ['web', 'web', 'db']) {
    await create(name, name === 'web' ? rules : {});
    await cluster.wait(
      manager.backupSchedules.set(name, 'nightly', { calendar: '02:30', repository }),
    );
    await backUp(name);
    await backUp(name);
    await cluster.wait(manager.removeVm(name));
  }
  const newest = saved.at(-1)!.backup;
  worker.fill = async (id) => {
    if (id !== newest.id) return null;
    Object.assign(newest, { damaged: true });
    throw new HoldfastError('backup-damaged', 'A chunk is corrupt');
  };
  cluster.machine('host-3').crash();
  await cluster.run(10_000);
  async function outcomes(more = {}): Promise<string> {
    const { vms } = (await done(
      manager.restores.all({ repository, ...more }, checks, null),
    )) as RestoreAllResult;
    return vms.map(({ name, outcome }) => `${name} ${outcome}`).join(', ');
  }
  expect(await outcomes({ dryRun: true, vms: ['db'] })).toBe('db restorable');
  expect(await outcomes()).toBe('db failed, web restored, web superseded');
  expect(await outcomes()).toBe('db restored, web present, web superseded');
  expect(manager.vm('web').spec).toMatchObject(rules);
  expect(await cluster.wait(manager.backupSchedules.list('web'))).toMatchObject([
    { name: 'nightly', state: 'paused' },
  ]);
  Object.assign(newest, { cluster: 'other', clusterId: 'other' });
  await expect(outcomes()).rejects.toThrow('several clusters');
});

it('gives a restored VM no schedule for its job, and does not exclude it like its original', async () => {
  const { cluster, manager, done, create, backUp } = await started();
  await create('web');
  const job = { calendar: '02:30', repository };
  for (const name of ['kept', 'gone']) await cluster.wait(manager.backupJobs.set(name, job));
  const backup = await backUp('web');
  await cluster.wait(manager.backupJobs.remove('gone'));
  await cluster.wait(manager.backupJobs.set('kept', { ...job, exclude: ['web'] }));
  await cluster.wait(manager.removeVm('web'));
  const result = JSON.stringify(await done(manager.restores.all({ repository }, checks, null)));
  expect(result).toContain(backup);
  expect(result).toMatch(/job kept covers it.*job gone .* does not cover it/);
  expect(await cluster.wait(manager.backupSchedules.list('web'))).toEqual([]);
  expect(await cluster.wait(manager.backupJobs.list('web'))).toMatchObject([{ name: 'kept' }]);
});

it('points out the VMs that may not be wanted back', async () => {
  const { cluster, manager, saved, done, create, backUp } = await started();
  for (const name of ['old', 'web']) {
    await create(name);
    await backUp(name);
  }
  await cluster.wait(manager.removeVm('old'));
  const { backup } = saved[0]!;
  Object.assign(backup, { createdAt: backup.createdAt - 90 * 86_400_000 });
  expect(
    await done(manager.restores.all({ repository, dryRun: true }, checks, null)),
  ).toMatchObject({
    vms: [
      { notes: ['It was removed from this cluster', expect.stringContaining('90 days before')] },
      { outcome: 'present' },
    ],
  });
});

it('maps a device pool or drops it, and refuses one that does not exist', async () => {
  const { cluster, manager, done, create, backUp } = await started();
  for (const pool of ['gpu', 'spare']) await addPool(cluster, pool, 'gpu', ['host-1']);
  await create('web', { pci: ['gpu'] });
  const backup = await backUp('web');
  await cluster.wait(manager.removeVm('web'));
  const all = (gpu: string) => manager.restores.all({ repository, pools: { gpu } }, checks, null);
  const one = (gpu: string | null) =>
    manager.restores.asNewVm(backup, { repository, name: 'bare', pools: { gpu } }, checks, null);
  await expect(all('typo')).rejects.toMatchObject({ code: 'unknown-pool' });
  await expect(one('typo')).rejects.toMatchObject({ code: 'unknown-pool' });
  await addPool(cluster, 'key', 'usb', []);
  await expect(cluster.wait(one('key'))).rejects.toThrow('not a pool of PCI devices');
  const misspelt = manager.restores.asNewVm(
    backup,
    { repository, pools: { gpo: 'spare' } },
    checks,
    null,
  );
  await expect(cluster.wait(misspelt)).rejects.toThrow('no device of pool gpo');
  await done(all('spare'));
  expect(manager.vm('web').spec.pci).toEqual(['spare']);
  expect(JSON.stringify(await done(one(null)))).toContain('it is mapped to none');
  expect(manager.vm('bare').spec.pci).toBeUndefined();
});

it('gives a restored schedule the name that its repository has in this cluster', async () => {
  const { cluster, manager, saved, done, create, backUp } = await started();
  await create('web');
  const backup = await backUp('web');
  saved[0]!.definition.backupSchedules = [
    { name: 'default', calendar: 'daily', repository: 'old', repositoryId: 'one' },
  ];
  await cluster.wait(
    cluster
      .machine('host-1')
      .host!.settings.set('backupRepository', { path: repository, id: 'one' }, 'new'),
  );
  const restored = await done(
    manager.restores.asNewVm(backup, { repository, name: 'copy' }, checks, null),
  );
  expect(JSON.stringify(restored)).toContain('(daily, to new) is paused');
});

it('keeps the cloud-init instance of restored disks, beside the original and over another VM', async () => {
  const { cluster, manager, done, create, backUp, replace } = await started();
  cluster.allowViolation('removed-by-user'); // it knows only the requests of scenarios
  const more = { disks: [inStore], cloudInit: { userData: '#!/bin/sh\nmkfs /dev/vdb' } };
  const { id } = await create('old', more);
  await create('web', more);
  const backup = await backUp('old');
  const instanceOf = (name: string) => manager.vm(name).spec.cloudInit?.instanceId;
  await done(manager.restores.asNewVm(backup, { repository, name: 'twin' }, checks, null));
  const { binItem } = (await done(replace(backup))) as { binItem: { id: string } };
  expect(['twin', 'web'].map(instanceOf)).toEqual([`holdfast-${id}`, `holdfast-${id}`]);
  await cluster.wait(manager.bin.restore(binItem.id, {}));
  expect(instanceOf('web')).toBeUndefined();
});

it('keeps the present disks unless the loss of a salvage was accepted', async () => {
  const { cluster, manager, worker, done, create, backUp, replace, stored } = await started();
  cluster.allowViolation('removed-by-user'); // it knows only the requests of scenarios
  await create('web', { disks: [inStore, inStore] });
  const backup = await backUp('web');
  const before = stored();
  worker.fill = async (_backup, disk) =>
    ({ bytes: 4096, ranges: [{ disk, offsetBytes: 0, lengthBytes: 4096 }] }) as never;
  const { error } = await ended(cluster, manager, replace(backup, { salvage: true }));
  expect(error?.todo).toContain('--lost-bytes 8192');
  await cluster.run(5000);
  expect(stored()).toEqual(before);
  const accepted = replace(backup, { salvage: true, lostBytes: 8192 });
  expect(await done(accepted)).toMatchObject({ lost: { bytes: 8192 } });
});
