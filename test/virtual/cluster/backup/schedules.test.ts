// Backup schedules run once through failovers, partitions and steps of the clock, and report what goes wrong.

import { expect, it } from 'vitest';
import { scheduleService, schedulesKey } from '../../../../src/model/backup/schedule.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { hour, minute, ScheduledCluster } from './scheduled-cluster.ts';

it('follows its VM through a failover, and reports the interrupted run without repeating it', async () => {
  const web = await new ScheduledCluster().start('running');
  web.backupMs = hour;
  await web.stepTo(1, 2 * hour);
  expect(await web.schedule()).toMatchObject({ state: 'running', running: { host: 'host-1' } });
  web.cluster.machine('host-1').crash();
  await web.cluster.until(() => web.texts('backup.failed').length > 0, 2 * minute, 1000);
  expect(web.texts('backup.failed')).toEqual([expect.stringContaining('interrupted on host-1')]);

  web.backupMs = 500;
  await web.cluster.run(6000);
  expect(web.warnings()).toEqual(['backup-failed']);
  await web.stepTo(2, 2 * hour);
  expect(web.begun).toEqual(['host-1', ...web.cluster.running('web')]);
  expect(await web.schedule()).toMatchObject({ state: 'ok', last: { backup: 'b2' } });
  expect(web.warnings()).toEqual([]);
  // Even without a retention, it has cleaned up before and after.
  expect(web.prunes).toBe(2);
});

it('runs once if its host is cut off when the run is due', async () => {
  const web = await new ScheduledCluster().start('running');
  web.cluster.world.isolate('both', 'host-1');
  await web.stepTo(1, 2 * hour, 20_000);
  web.cluster.world.heal('both');
  await web.cluster.run(10_000);
  expect(web.cluster.running('web')).not.toEqual(['host-1']);
  expect(web.begun).toEqual(web.cluster.running('web'));
});

it('backs up a VM that is off once, although two hosts take themselves to be on duty', async () => {
  const web = await new ScheduledCluster().start('off');
  const onDuty = () =>
    web.cluster.machines.filter(({ manager }) => manager.backupSchedules.own().length > 0);
  const first = onDuty()[0]!.name;
  // Each of them still reaches a majority.
  for (const { name } of web.cluster.machines.filter((it) => it.name !== first)) {
    web.cluster.world.heal('storage');
    web.cluster.world.block('storage', first, name);
    web.cluster.world.block('storage', name, first);
    await web.cluster.run(5000);
    if (onDuty().length === 2) break;
  }
  expect(onDuty()).toHaveLength(2);
  await web.stepTo(1, 2 * hour, 15_000);
  expect(web.begun).toHaveLength(1);
  expect(await web.schedule()).toMatchObject({ state: 'ok' });
});

it('makes two backups at a time, also while the results of others cannot be recorded', async () => {
  const web = await new ScheduledCluster(4).start('off', { calendar: '02:01' });
  const { cluster } = web;
  const disks = [{ sizeBytes: 2 ** 20 }];
  const hosts = ['host-1', 'host-4', 'host-3'].map(hostId);
  await cluster.wait(web.manager.startVm('web', { on: hostId('host-1') }));
  for (const name of ['a', 'b']) {
    await cluster.makeWeb({ name, disks, hosts });
    await cluster.wait(web.manager.startVm(name, { on: hostId('host-1') }));
    const settings = { calendar: '02:00', repository: '/mnt/backup' };
    await cluster.wait(web.manager.backupSchedules.set(name, 'nightly', settings));
  }
  web.backupMs = 15_000;
  await web.stepTo(1, 2 * hour + minute);
  expect(web.begun).toEqual(['host-1', 'host-1']);
  cluster.machine('host-3').crash();
  cluster.machine('host-4').crash();
  await cluster.run(22_000);
  expect(web.begun).toEqual(['host-1', 'host-1', 'host-1']);
});

it('reports a run that a restart of the daemon has interrupted', async () => {
  const web = await new ScheduledCluster().start('running');
  web.backupMs = hour;
  await web.stepTo(1, 2 * hour);
  web.cluster.machine('host-1').killDaemon();
  await web.cluster.machine('host-1').boot();
  await web.cluster.run(16_000);
  expect(web.begun).toEqual(['host-1']);
  expect(await web.schedule()).toMatchObject({ state: 'failed', running: null });
  expect(web.texts('backup.failed')).toHaveLength(1);
});

it('reports the run that a crash loop has interrupted, and begins no other', async () => {
  const web = await new ScheduledCluster().start('running');
  const home = web.cluster.machine('host-1');
  web.backupMs = hour;
  await web.stepTo(1, 2 * hour);
  home.virtual.hostOptions = { skipsOptionalWork: true };
  home.killDaemon();
  await home.boot();
  await web.cluster.run(16_000);
  expect(await web.schedule()).toMatchObject({ state: 'failed', running: null });
  expect([web.texts('backup.failed').length, web.warnings()]).toEqual([1, ['backup-failed']]);
  await web.stepTo(2, 3 * hour + minute);
  expect(web.begun).toEqual(['host-1']);
  expect(web.texts('backup.missed')).toEqual([expect.stringContaining('has crashed repeatedly')]);
});

it('reports each missed run once, and makes up for all with one backup', async () => {
  const web = await new ScheduledCluster().start('off');
  const request = { disk: 'disk0', socket: '/run/web.sock', readOnly: true };
  const service = await web.cluster.wait(web.manager.serveDisk('web', request));
  await web.cluster.run(1000);
  await web.stepTo(1, 2 * hour + 30 * minute);
  expect(web.texts('backup.missed')).toEqual([]);
  await web.stepTo(1, 4 * hour, 11_000);
  await web.stepTo(2, 4 * hour);
  expect(web.texts('backup.missed')).toEqual([
    expect.stringMatching(/missed its backup of 2026-01-01 02:00 UTC: .*disk0/),
    expect.stringContaining('2026-01-02 02:00 UTC'),
  ]);
  expect({ begun: web.begun, warnings: web.warnings() }).toEqual({
    begun: [],
    warnings: ['backup-missed'],
  });
  await web.cluster.wait(service.close());
  await web.cluster.run(12_000);
  expect(web.begun).toHaveLength(1);
  expect(await web.schedule()).toMatchObject({ state: 'ok', nextAt: Date.UTC(2026, 0, 3, 2) });
});

it('repeats no run when the clock steps back, and recovers from a clock that was far ahead', async () => {
  const web = await new ScheduledCluster().start('off');
  await web.stepTo(1, 2 * hour);
  await web.stepTo(1, 1 * hour);
  await web.stepTo(1, 2 * hour);
  expect(web.begun).toHaveLength(1);
  await web.stepTo(3000, 0);
  expect(web.begun).toHaveLength(2);
  await web.stepTo(1, 5 * hour);
  expect(await web.schedule()).toMatchObject({ nextAt: Date.UTC(2026, 0, 2, 2) });
});

it('prunes only its own backups of its VM, and only after a good backup', async () => {
  const web = await new ScheduledCluster().start('off', { keep: { last: 2 } });
  const ids = () => web.backups.map(({ id }) => id);
  await web.stepTo(1, 2 * hour);
  const own = web.backups[0]!;
  web.backups.unshift(
    { ...own, id: 'manual', schedule: null },
    { ...own, id: 'other schedule', schedule: 'weekly' },
    { ...own, id: 'other VM', vm: 'db' },
  );
  web.backups.push({ ...own, id: 'future', createdAt: Date.UTC(2040, 0) });
  const others = ['manual', 'other schedule', 'other VM'];
  await web.stepTo(2, 2 * hour);
  await web.stepTo(3, 2 * hour);
  expect(ids()).toEqual([...others, 'b2', 'b3', 'future']);

  // A change of the schedule never creates the repository again.
  await web.set({ keep: { last: 1 } });
  expect(web.opens).toEqual([true, false]);
  web.failing = 'backup';
  await web.stepTo(4, 2 * hour);
  expect(ids()).toEqual([...others, 'b2', 'b3', 'future']);
  expect(await web.schedule()).toMatchObject({
    state: 'failed',
    last: { backup: null, error: 'The share is not mounted' },
  });

  const runNow = async () => {
    await web.cluster.wait(web.manager.backupSchedules.run('web', 'nightly'));
    await web.cluster.run(2000);
  };
  web.failing = 'prune';
  await runNow();
  expect(web.texts('backup.pruneFailed')).toHaveLength(1);
  expect(await web.schedule()).toMatchObject({ state: 'failed', last: { backup: 'b5' } });
  web.failing = null;
  await runNow();
  expect(ids()).toEqual([...others, 'b6', 'future']);
  expect(await web.schedule()).toMatchObject({ state: 'ok', nextAt: Date.UTC(2026, 0, 5, 2) });
});

it('refuses bad schedules before it touches the repository, and forgets a removed one', async () => {
  const web = await new ScheduledCluster().start('off');
  await expect(web.set({ calendar: '25:00' })).rejects.toThrow('not a calendar event');
  await expect(web.set({ keep: {} })).rejects.toThrow('no rule');
  expect(web.opens).toHaveLength(1);
  await Promise.all(['x', 'y', 'z'].map((name) => web.set({ calendar: 'weekly' }, name)));
  await expect(web.set({}, 'fifth')).rejects.toThrow('which is the limit');
  const change = { vm: 'web', service: scheduleService, key: schedulesKey, value: [] };
  expect(await web.cluster.wait(web.manager.setMetadata([change]))).toMatchObject([
    { code: 'bad-request' },
  ]);
  await web.cluster.wait(web.manager.backupSchedules.remove('web', 'nightly'));
  await web.stepTo(1, 2 * hour);
  expect(web.begun).toEqual([]);
});

it('keeps the older backups while new ones lack a disk', async () => {
  const web = await new ScheduledCluster().start('off', { keep: { last: 1 } });
  const ids = () => web.backups.map(({ id }) => id);
  await web.stepTo(1, 2 * hour);
  web.missingDisks = ['disk1'];
  await web.stepTo(2, 2 * hour);
  await web.stepTo(3, 2 * hour);
  expect(ids()).toEqual(['b1', 'b3']);

  web.missingDisks = [];
  await web.stepTo(4, 2 * hour);
  expect(ids()).toEqual(['b4']);
});

it('neither runs nor misses runs while it is paused, also after a change', async () => {
  const web = await new ScheduledCluster().start('off');
  const schedules = web.manager.backupSchedules;
  await web.cluster.wait(schedules.setPaused('web', 'nightly', true));
  await web.set({ keep: { last: 1 } });
  await web.stepTo(1, 5 * hour);
  expect(await web.schedule()).toMatchObject({ state: 'paused' });
  await expect(web.cluster.wait(schedules.run('web', 'nightly'))).rejects.toThrow('is paused');
  await web.cluster.wait(schedules.setPaused('web', 'nightly', false));
  await web.stepTo(2, 2 * hour);
  expect([web.begun.length, web.texts('backup.missed')]).toEqual([1, []]);
});

it('counts days in the zone of its calendar', async () => {
  const settings = { calendar: '8,20:00 Asia/Tokyo', keep: { daily: 2 } };
  const web = await new ScheduledCluster().start('off', settings);
  await web.stepTo(1, 11 * hour);
  await web.stepTo(1, 23 * hour);
  expect(web.backups).toHaveLength(2);
});
