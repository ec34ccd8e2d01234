// A backup job covers the VMs that it selects, keeps its limit, retries, and reports each run once.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import type { BackupJobBody } from '../../../../src/schema/backup/jobs.ts';
import { hour, minute, ScheduledCluster } from './scheduled-cluster.ts';

/** Its VMs are off, and spread over the hosts. */
class JobCluster extends ScheduledCluster {
  async with(names: readonly string[], settings: Partial<BackupJobBody> = {}): Promise<this> {
    await this.cluster.start();
    for (const name of names) await this.add(name);
    await this.setJob(settings);
    await this.cluster.run(10_000);
    return this;
  }

  add(name: string, more = {}) {
    const request = { name, memoryBytes: 2 ** 27, disks: [{ sizeBytes: 2 ** 20 }], ...more };
    return this.cluster.wait(this.manager.createVm(request));
  }

  setJob(settings: Partial<BackupJobBody>) {
    const all = { calendar: '02:00', repository: '/mnt/backup', ...settings };
    return this.cluster.wait(this.manager.backupJobs.set('nightly', all));
  }

  async job() {
    return (await this.cluster.wait(this.manager.backupJobs.list()))[0]!;
  }

  async states(): Promise<Record<string, string>> {
    return Object.fromEntries((await this.job()).vms.map((it) => [it.vmName, it.state]));
  }

  idOf(name: string): string {
    return this.manager.vm(name).id;
  }

  /** All that a subscriber of `backup.*` hears of runs. */
  told(): string[] {
    const ofRuns = this.events.filter(({ type }) => /^backup\.(?!jobSet|schedule)/.test(type));
    return ofRuns.map(({ type, text }) => `${type}: ${text.replace(/, run of .*? UTC/, '')}`);
  }

  untilTold(count: number, withinMs = minute): Promise<unknown> {
    return this.cluster.until(() => this.told().length >= count, withinMs, 500);
  }
}

const numbered = (count: number) => Array.from({ length: count }, (_, at) => `vm${at}`);
const finished = (counts: string) => `backup.jobFinished: Backup job nightly: ${counts}`;

it('covers later VMs, follows tags, and keeps an exclusion through a rename', async () => {
  const jobs = await new JobCluster().with(['plain']);
  for (const name of ['a', 'b', 'scratch']) await jobs.add(name, { tags: ['gold'] });
  await jobs.setJob({ tag: 'gold', exclude: ['scratch'] });
  await jobs.stepTo(1, 2 * hour);
  expect(await jobs.states()).toEqual({ a: 'ok', b: 'ok' });

  await jobs.cluster.wait(jobs.manager.changeVm('scratch', { name: 'tmp' }));
  await jobs.add('scratch', { tags: ['gold'] });
  await jobs.cluster.wait(jobs.manager.changeVm('plain', { tags: ['gold'] }));
  await jobs.cluster.wait(jobs.manager.changeVm('b', { tags: [] }));
  await jobs.stepTo(1, 12 * hour);
  expect(await jobs.states()).toEqual({ a: 'ok', plain: 'new', scratch: 'new' });
  expect(jobs.warnings()).toEqual([]);

  await jobs.stepTo(2, 2 * hour);
  expect(await jobs.job()).toMatchObject({ state: 'ok', excludedNames: ['tmp'] });
  expect(jobs.told()).toEqual([finished('2 of 2 VMs backed up'), finished('3 of 3 VMs backed up')]);
  expect(jobs.begun).toHaveLength(5);
});

it('keeps its limit across hosts, and takes a long queue for no miss', async () => {
  const jobs = await new JobCluster(5).with(numbered(10), { parallel: 2 });
  jobs.backupMs = 4000;
  await jobs.stepTo(1, 2 * hour, 6000);
  await jobs.stepTo(1, 5 * hour, 2000);
  expect(Object.values(await jobs.states())).toContain('waiting');
  expect(jobs.warnings()).toEqual([]);
  await jobs.untilTold(1);
  expect(new Set(jobs.begun).size).toBeGreaterThan(1);
  expect(jobs.mostAtOnce).toBe(2);
  expect(jobs.told()).toEqual([finished('10 of 10 VMs backed up')]);
});

it('retries failed backups, and names in one event those that still fail', async () => {
  const jobs = await new JobCluster().with(['a', 'b', 'c', 'd'], { keep: { last: 1 } });
  jobs.failingVms = ['b', 'c', 'd'].map((name) => jobs.idOf(name));
  await jobs.stepTo(1, 2 * hour, 10_000);
  jobs.failingVms.pop();
  await jobs.stepTo(1, 2 * hour + 11 * minute, 10_000);
  expect(jobs.told()).toEqual([]);
  await jobs.stepTo(1, 2 * hour + 22 * minute, 10_000);
  await jobs.stepTo(1, 6 * hour);
  expect(jobs.begun).toHaveLength(4 + 3 + 2);
  expect(jobs.told()).toEqual([
    'backup.failed: Backup job nightly: 2 of 4 VMs backed up, 2 failed. Failed: b, c. VM b: The share is not mounted',
  ]);
  expect(jobs.warnings()).toEqual(['backup-failed']);
  const failures = () => jobs.manager.vms().map(({ backups }) => backups?.failure);
  const failure = {
    plan: 'job nightly',
    at: expect.any(Number),
    error: 'The share is not mounted',
  };
  expect(failures()).toEqual([undefined, failure, failure, undefined]);
  const { findings } = await jobs.cluster.wait(jobs.manager.why.vm('b'));
  expect(findings.map(({ text }) => text)).toContainEqual(
    expect.stringMatching(/^Backup job \S+ failed for VM /),
  );

  jobs.failingVms = [];
  for (const vm of ['b', 'c'])
    await jobs.cluster.wait(jobs.manager.backupJobs.runVm(vm, 'nightly'));
  await jobs.cluster.run(7000);
  expect(jobs.begun).toHaveLength(11);
  expect(failures().filter(Boolean)).toEqual([]);
  expect(jobs.warnings()).toEqual([]);
});

it('waits with its summary for the steps after a backup', async () => {
  const jobs = await new JobCluster().with(['a', 'b'], { keep: { last: 1 } });
  await jobs.stepTo(1, 2 * hour);
  jobs.failing = 'prune';
  await jobs.stepTo(2, 2 * hour);
  expect(jobs.told().slice(1)).toEqual([expect.stringMatching(/2 failed.*VM a: Pruning failed/)]);
});

it('sweeps once for a run, and again if the host that sweeps dies', async () => {
  const jobs = await new JobCluster().with(['a', 'b', 'c', 'd'], { keep: { last: 1 } });
  await jobs.stepTo(1, 2 * hour, 20_000);
  expect(jobs.sweeps).toEqual(['host-1']);
  jobs.sweepMs = hour;
  await jobs.stepTo(2, 2 * hour, 20_000);
  expect([jobs.begun.length, jobs.backups.length]).toEqual([8, 4]);
  jobs.sweepMs = 0;
  jobs.failing = 'sweep';
  jobs.cluster.machine('host-1').crash();
  await jobs.cluster.run(20_000);
  expect(jobs.sweeps).toEqual(['host-1', 'host-1', 'host-2']);
  expect(jobs.texts('backup.pruneFailed')).toEqual([
    'Backup job nightly could not free space in /mnt/backup: The share is not mounted',
  ]);
});

it('sweeps when it is removed in the middle of a run', async () => {
  const jobs = await new JobCluster().with(['a', 'b'], { keep: { last: 1 } });
  jobs.failingVms = [jobs.idOf('b')];
  await jobs.stepTo(1, 2 * hour, 15_000);
  expect([jobs.backups.length, jobs.sweeps]).toEqual([1, []]);
  await jobs.cluster.wait(jobs.manager.backupJobs.remove('nightly'));
  await jobs.cluster.run(7000);
  expect(jobs.sweeps).toHaveLength(1);
});

it('prunes only its own backups of each VM, beside four schedules and one of its name', async () => {
  const jobs = await new JobCluster().with(['web', 'db'], { keep: { last: 1 } });
  for (const name of ['nightly', 'x', 'y', 'z'])
    await jobs.set({ calendar: name === 'nightly' ? '02:00' : 'monthly' }, name);
  for (const day of [1, 2]) await jobs.stepTo(day, 2 * hour, 10_000);
  const kept = () => jobs.backups.map(({ schedule }) => String(schedule)).sort();
  expect(kept()).toEqual(['job:nightly', 'job:nightly', 'nightly', 'nightly']);

  await jobs.cluster.wait(jobs.manager.backupJobs.remove('nightly'));
  await jobs.stepTo(3, 2 * hour);
  expect(kept()).toEqual(['job:nightly', 'job:nightly', 'nightly', 'nightly', 'nightly']);
});

it('goes on when its coordinator dies, and retries the backup that was interrupted', async () => {
  const jobs = await new JobCluster().with(['a', 'b', 'c'], { parallel: 1 });
  jobs.backupMs = hour;
  await jobs.stepTo(1, 2 * hour);
  expect(jobs.begun).toEqual(['host-1']);
  jobs.backupMs = 500;
  jobs.cluster.machine('host-1').crash();
  await jobs.cluster.run(80_000);
  expect(Object.values(await jobs.states()).sort()).toEqual(['failed', 'ok', 'ok']);
  await jobs.stepTo(1, 2 * hour + 13 * minute);
  expect(jobs.told()).toEqual([finished('3 of 3 VMs backed up')]);
});

it('does not show a backup as running whose host has died with the only replica', async () => {
  const jobs = await new JobCluster().with([]);
  await jobs.add('a', { policy: 'single', hosts: [hostId('host-1')] });
  jobs.backupMs = hour;
  await jobs.stepTo(1, 2 * hour);
  expect(await jobs.states()).toEqual({ a: 'running' });
  jobs.cluster.machine('host-1').crash();
  await jobs.cluster.run(15_000);
  expect((await jobs.job()).vms).toMatchObject([
    { state: 'failed', error: 'It was interrupted on host-1' },
  ]);
});

it('backs up on the side of a partition that has the VMs, and the other side says what it misses', async () => {
  const jobs = await new JobCluster().with(['a', 'b']);
  jobs.cluster.world.isolate('both', 'host-1');
  // A daemon that has heard the others would keep their time, and not follow the steps of its own clock.
  jobs.cluster.machine('host-1').killDaemon();
  await jobs.cluster.machine('host-1').boot();
  await jobs.cluster.run(10_000);
  await jobs.stepTo(1, 2 * hour, 10_000);
  expect(jobs.told()).toEqual([finished('2 of 2 VMs backed up')]);
  await jobs.stepTo(1, 3 * hour + minute, 35_000);
  expect(jobs.told().slice(1)).toEqual([expect.stringMatching(/Failed: a, b.*has not begun: /)]);

  jobs.cluster.world.heal('both');
  await jobs.cluster.run(15_000);
  expect(jobs.begun).toHaveLength(2);
  expect(jobs.told()).toHaveLength(2);
  expect(jobs.warnings()).toEqual([]);
});

it('keeps a VM due that its first run could not reach', async () => {
  const jobs = await new JobCluster().with(['a']);
  for (const host of ['host-1', 'host-2']) jobs.cluster.world.isolate('storage', host);
  await jobs.cluster.run(10_000);
  await jobs.stepTo(1, 3 * hour + minute, 45_000);
  expect(jobs.warnings()).toEqual(['backup-missed']);
  jobs.cluster.world.heal('storage');
  await jobs.cluster.run(20_000);
  expect(await jobs.states()).toEqual({ a: 'ok' });
});

it('backs up a running VM on the host to which it migrates when the run is due', async () => {
  const jobs = await new JobCluster().with([]);
  await jobs.cluster.runWeb({ disks: [{ sizeBytes: 2 ** 20 }] });
  const order = { to: hostId('host-2'), bandwidthBytesPerSecond: 2 ** 22 };
  await jobs.cluster.wait(jobs.manager.migrations.start('web', order));
  await jobs.stepTo(1, 2 * hour);
  expect(await jobs.states()).toEqual({ web: 'waiting' });
  await jobs.untilTold(1, 2 * minute);
  expect(jobs.begun).toEqual(['host-2']);
  expect(jobs.told()).toEqual([finished('1 of 1 VM backed up')]);
});

it('ends a run without a VM that is removed or excluded during it', async () => {
  const jobs = await new JobCluster().with(['a', 'b', 'c'], { parallel: 1 });
  jobs.backupMs = 10_000;
  await jobs.stepTo(1, 2 * hour);
  const { vms } = await jobs.job();
  const running = vms.find(({ state }) => state === 'running')!.vmName;
  const waiting = vms.find(({ state }) => state === 'waiting')!.vmName;
  await jobs.setJob({ parallel: 1, exclude: [waiting] });
  await jobs.cluster.wait(jobs.manager.removeVm(running));
  await jobs.untilTold(1);
  expect(jobs.told()).toEqual([finished('1 of 1 VM backed up')]);
});

it('reports a run that is paused, makes up for nothing, and runs on request', async () => {
  const jobs = await new JobCluster().with(['a', 'b']);
  const { backupJobs } = jobs.manager;
  jobs.failingVms = [jobs.idOf('b')];
  await jobs.stepTo(1, 2 * hour);
  await jobs.cluster.wait(backupJobs.setPaused('nightly', true));
  expect(jobs.told()).toEqual([expect.stringContaining('1 failed. VM b: The share')]);
  await expect(jobs.cluster.wait(backupJobs.run('nightly'))).rejects.toMatchObject({
    code: 'conflict',
  });

  jobs.failingVms = [];
  await jobs.stepTo(4, 12 * hour);
  await jobs.cluster.wait(backupJobs.setPaused('nightly', false));
  await jobs.cluster.run(7000);
  expect(jobs.begun).toHaveLength(2);
  await jobs.cluster.wait(backupJobs.run('nightly'));
  await jobs.untilTold(2);
  expect(jobs.told().slice(1)).toEqual([finished('2 of 2 VMs backed up')]);
  expect(await jobs.job()).toMatchObject({ state: 'ok', nextAt: Date.UTC(2026, 0, 5, 2) });
});

it('runs once after a clock has jumped ahead, and on time after it was put right', async () => {
  const jobs = await new JobCluster().with(['a', 'b']);
  await jobs.stepTo(300, 12 * hour, 45_000);
  expect(jobs.told()).toEqual([finished('2 of 2 VMs backed up')]);
  await jobs.stepTo(1, 12 * hour, 10_000);
  expect(jobs.begun).toHaveLength(2);
  await jobs.stepTo(2, 2 * hour, 10_000);
  expect(jobs.begun).toHaveLength(4);
  expect(jobs.told()).toHaveLength(2);
});

it('reaches all VMs although no run is long enough for them, and reports once an hour', async () => {
  const jobs = await new JobCluster().with(numbered(5), { calendar: 'minutely', parallel: 1 });
  jobs.backupMs = 25_000;
  await jobs.cluster.run(4 * minute);
  expect(new Set(jobs.backups.map(({ vm }) => vm)).size).toBe(5);
  expect(jobs.mostAtOnce).toBe(1);
  expect(jobs.told()).toEqual([expect.stringMatching(/jobFinished.*not finished/)]);
});

it('lets no number of extra runs push a backup out of the retention', async () => {
  const jobs = await new JobCluster().with(['a'], { keep: { last: 2 } });
  const { backupJobs } = jobs.manager;
  const counted = () => jobs.backups.flatMap(({ id, schedule }) => (schedule ? id : []));
  for (const day of [1, 2]) await jobs.stepTo(day, 2 * hour, 20_000);
  for (const run of [
    () => backupJobs.run('nightly', true),
    () => backupJobs.runVm('a', 'nightly', true),
    () => backupJobs.run('nightly', true),
  ]) {
    await jobs.cluster.wait<unknown>(run());
    await jobs.cluster.run(20_000);
  }
  expect(jobs.backups).toHaveLength(5);
  expect(counted()).toEqual(['b1', 'b2']);
  await jobs.stepTo(3, 2 * hour, 20_000);
  expect(counted()).toEqual(['b2', 'b6']);
  await jobs.cluster.wait(backupJobs.run('nightly'));
  await jobs.cluster.run(20_000);
  expect(counted()).toEqual(['b6', 'b7']);
});
