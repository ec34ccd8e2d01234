// What a migration refuses, when it gives up, and how it meets other operations on its VM.

import { expect, it } from 'vitest';
import { HoldfastError } from '../../../../src/model/errors.ts';
import { MiB, Migrating } from './support.ts';

it('reserves memory on the target, refuses a reboot, and gives way to a stop', async () => {
  const web = await Migrating.setUp();
  const { cluster, target, master } = web;
  const disks = [{ sizeBytes: 4 * MiB }];
  await cluster.wait(master.manager.createVm({ name: 'db', memoryBytes: 96 * MiB, disks }));
  target.virtual.memoryBytes = 128 * MiB;
  const id = await web.beginSlow();
  const start = () => cluster.wait(master.manager.startVm('db', { on: target.name }));
  await expect(start()).rejects.toMatchObject({ code: 'no-capacity' });
  await expect(cluster.wait(master.manager.rebootVm('web'))).rejects.toThrow(/being migrated/);
  await expect(cluster.wait(master.manager.removeVm('web'))).rejects.toThrow(/is running on/);

  await cluster.wait(master.manager.stopVm('web', { force: false }));
  expect(await web.ended(id)).toMatchObject({
    phase: 'cancelled',
    error: 'the VM is being stopped',
  });
  expect(web.events.find(({ type }) => type === 'vm.stopped')?.text).toMatch(/was powered off/);
  await start();
  expect(cluster.running('web')).toEqual([]);
});

it('has resumed the guest when a late cancellation returns', async () => {
  const web = await Migrating.setUp();
  const { cluster, source } = web;
  const prepared: Promise<unknown>[] = [];
  web.at('migration.yielded', () => prepared.push(source.manager.prepareRestart(5000)));
  expect((await web.migrate()).phase).toBe('cancelled');
  expect(await cluster.wait(Promise.all(prepared))).toMatchObject([
    { vms: [{ name: 'web', problem: null }] },
  ]);
});

it('stops a VM on the target if the request comes too late for the source', async () => {
  const web = await Migrating.setUp();
  const { cluster, source } = web;
  const stops: Promise<unknown>[] = [];
  web.at('migration.taken', () => stops.push(source.manager.stopVm('web', { force: false })));
  expect(await web.migrate()).toMatchObject({ phase: 'completed' });
  expect(await cluster.wait(Promise.all(stops))).toMatchObject([{ power: 'off' }]);
  await cluster.run(3000);
  expect(cluster.running('web')).toEqual([]);
});

it('builds the machine that the guest runs with, and keeps changes pending', async () => {
  const web = await Migrating.setUp();
  const { cluster, target, master } = web;
  await cluster.wait(master.manager.changeVm('web', { memoryBytes: 256 * MiB }));
  const id = await web.beginSlow();
  await cluster.wait(master.manager.changeVm('web', { cpus: 2 }));
  expect(await web.ended(id)).toMatchObject({
    phase: 'completed',
    progress: { remainingBytes: 0 },
  });
  await web.expectWorking(target, 1);
  expect(target.guest('web').memoryBytes).toBe(96 * MiB);
  expect(master.manager.vm('web').pending).toHaveLength(2);
});

it('names what the target lacks, and leaves nothing behind', async () => {
  const web = await Migrating.setUp();
  const { source, target } = web;
  target.virtual.bootProblem = 'its kernel is missing';
  expect((await web.migrate()).error).toMatch(`on ${target.name}: its kernel is missing`);
  target.virtual.bootProblem = null;
  target.virtual.startFailure = new HoldfastError('guest-failed', 'QEMU is broken');
  expect(await web.migrate()).toMatchObject({
    phase: 'failed',
    error: `${target.name}: QEMU is broken`,
  });
  await web.expectWorking(source, 1);
  target.virtual.startFailure = null;
  expect(await web.migrate()).toMatchObject({ phase: 'completed' });
});

it('gives up on a busy guest, unless auto-converge may slow it down', async () => {
  const web = await Migrating.setUp();
  web.cluster.workload.intervalMs = 900;
  web.source.guest('web').dirtyBytesPerSecond = 200 * MiB;
  const limit = { bandwidthBytesPerSecond: 100 * MiB, maxDowntimeMs: 300 };
  const failed = await web.migrate({ ...limit, autoConverge: false });
  expect(failed).toMatchObject({ phase: 'failed', error: expect.stringMatching(/auto-converge/) });
  await web.expectWorking(web.source, 1);
  const throttled = await web.migrate(limit);
  expect(throttled.phase).toBe('completed');
  expect(throttled.progress?.throttlePercent).toBeGreaterThan(0);
});

it('ends before a planned restart of either daemon', async () => {
  const web = await Migrating.setUp();
  const { cluster, source, target } = web;
  const id = await web.beginSlow();
  const prepared = await cluster.wait(source.manager.prepareRestart(5000));
  expect(prepared.vms).toMatchObject([{ name: 'web', problem: null }]);
  expect((await web.ended(id)).phase).toBe('cancelled');
  await cluster.wait(target.manager.prepareRestart(5000));
  expect((await web.migrate()).error).toMatch(/about to be restarted/);
  await web.expectWorking(source, 1);
});

it('is still found hung on the target if it hung on the source', async () => {
  const web = await Migrating.setUp({
    timings: { guestSilentAfterMs: 1000, guestHungAfterMs: 1000 },
  });
  web.source.guest('web').isHung = true;
  expect((await web.migrate()).phase).toBe('completed');
  await web.cluster.until(() => web.cluster.boots('web') === 2, 10_000);
  expect(web.events.find(({ type }) => type === 'vm.exited')?.host).toBe(web.target.name);
});
