// Drills: real failures on request, which end by themselves.

import { expect, it } from 'vitest';
import type { VmRequest } from '../../../../src/manager/api.ts';
import type { DrillReport, DrillRequest } from '../../../../src/schema/cluster/drills.ts';
import { VirtualHistoryFiles } from '../../../../src/simulator/world/disk/history-files.ts';
import { Cluster, type ClusterOptions, GiB, MiB } from '../../../support/cluster.ts';

const disks = [{ sizeBytes: 4 * MiB }];
const ofVm = { kind: 'vm', name: 'web' } as const;

async function withWeb(web: Partial<VmRequest> = {}, options: Partial<ClusterOptions> = {}) {
  const cluster = new Cluster({ hosts: 3, writeIntervalMs: 1000, ...options });
  for (const { virtual } of cluster.machines) virtual.history = new VirtualHistoryFiles();
  await cluster.start();
  if (options.ceph) await cluster.addCeph();
  await cluster.runWeb({ disks, ...web });
  await cluster.run(2000);
  const via = (host = 'host-2') => cluster.machine(host).manager;
  const ask = (request: Partial<DrillRequest> = {}, host?: string) =>
    via(host).drills.start(
      { kind: 'host', name: cluster.running('web')[0] ?? '', guests: ['web'], ...request },
      'ann',
    );
  const begin: typeof ask = (...request) => cluster.wait(ask(...request));
  const drill = async (request: Partial<DrillRequest> = {}, host?: string) =>
    (await cluster.wait(via(host).tasks.resultOf(await begin(request, host)))) as DrillReport;
  const list = async () => (await cluster.wait(via('host-3').drills.list())).drills;
  return { cluster, via, ask, begin, drill, list };
}

it.each(['host-1', 'host-2'])(
  'drills the master through %s, until the service answers',
  async (asked) => {
    const { cluster, via, drill, list } = await withWeb(
      { checks: ['exec:true'] },
      { workers: [1, 1, 1] },
    );
    expect(via().status().master).toBe('host-1');
    const report = await drill({ prediction: [{ name: 'web', runsAfterMs: 4000 }] }, asked);
    const [to] = cluster.running('web');
    expect(to).not.toBe('host-1');
    expect(report).toMatchObject({
      outcome: 'passed',
      user: 'ann',
      vms: [{ outcome: 'serving', to, predictedMs: 4000 }],
    });
    const { runsAfterMs, servesAfterMs } = report.vms[0]!;
    expect(runsAfterMs).toBeGreaterThan(3000); // the lease has had to expire
    expect(servesAfterMs).toBeGreaterThan(runsAfterMs! + 1500);
    await cluster.run(10_000);
    expect(await list()).toEqual([report]);
    expect(via().status().warnings).toEqual([]);
    expect(cluster.boots('web')).toBe(2);
    expect(
      via('host-1')
        .events()
        .map(({ type }) => type),
    ).not.toContain('host.failed');
    const [web] = (await cluster.wait(via().history.availability(via().vms(), {}))).vms;
    expect(web).toMatchObject({
      unplannedMs: 0,
      unknownMs: 0,
      causes: [{ cause: 'drill', count: 1 }],
    });
    expect(Math.abs(web!.plannedMs - servesAfterMs!)).toBeLessThan(600);
  },
);

it('drills the host of a VM on Ceph', async () => {
  const { drill } = await withWeb(
    { disks: [{ sizeBytes: 4 * MiB, storage: 'ceph' }] },
    { ceph: true },
  );
  expect(await drill({ awayMs: 8000 })).toMatchObject({
    outcome: 'passed',
    vms: [{ outcome: 'running' }],
  });
});

it('neither uses up restarts nor quarantines the host', async () => {
  const { cluster, via, drill } = await withWeb({ maxRestarts: 1 });
  for (let round = 0; round < 4; round += 1) {
    expect(await drill(ofVm)).toMatchObject({ outcome: 'passed', vms: [{ to: 'host-1' }] });
    await cluster.run(1000);
    expect((await drill({ name: 'host-3', guests: [], awayMs: 7000 })).outcome).toBe('passed');
    await cluster.run(4000);
  }
  expect(via().status().warnings).toEqual([]);
});

it('ends by itself when the host that asked has died', async () => {
  const { cluster, via, begin, drill, list } = await withWeb({}, { hosts: 4 });
  await begin({}, 'host-4');
  await cluster.run(1000);
  expect(await list()).toMatchObject([{ outcome: 'running' }]);
  cluster.machine('host-4').crash();
  await cluster.run(25_000);
  expect(via().hosts()[0]).toMatchObject({ name: 'host-1', storage: 'reachable' });
  expect(await list()).toMatchObject([{ outcome: 'interrupted' }]);
  await cluster.machine('host-4').boot();
  await cluster.run(5000);
  expect((await drill(ofVm)).outcome).toBe('passed');
});

it('brings the host back early if it is cancelled there', async () => {
  const { cluster, via, begin, list } = await withWeb();
  const { id } = await begin({ awayMs: 300_000 }, 'host-1');
  await cluster.wait(via('host-1').tasks.cancel(id));
  await cluster.run(15_000);
  expect(via().status()).toMatchObject({ warnings: [], vms: { running: 1 } });
  expect(await list()).toMatchObject([{ outcome: 'cancelled' }]);
});

it('fails if the service does not come back', async () => {
  const { cluster, begin, list } = await withWeb({ checks: ['exec:true'] });
  await begin({ ...ofVm, timeoutMs: 6000 });
  await cluster.until(() => cluster.boots('web') === 2, 5000);
  cluster.machine('host-1').guest('web').isServiceBroken = true;
  await expect(begin({ name: 'host-3', guests: [] }, 'host-3')).rejects.toThrow('Another drill');
  await cluster.run(7000);
  expect(await list()).toMatchObject([{ outcome: 'failed', vms: [{ outcome: 'notServing' }] }]);
});

it('never begins two at once', async () => {
  const { cluster, ask } = await withWeb();
  const both = await cluster.wait(
    Promise.allSettled([ask(), ask({ name: 'host-3', guests: [] }, 'host-3')]),
  );
  expect(String(both.find((it) => it.status === 'rejected')?.reason)).toContain('Another drill');
});

it.each([
  [{ protected: false }, 'it is not protected'],
  [{ maxRestarts: 0 }, 'it has no restarts left'],
])('refuses a VM with %j', async (web, why) => {
  const { begin } = await withWeb(web);
  await expect(begin()).rejects.toThrow(why);
  await expect(begin(ofVm)).rejects.toThrow(why);
});

it('refuses what was not confirmed, lost work, too little memory and a degraded cluster', async () => {
  const { cluster, via, begin, list } = await withWeb({ memoryBytes: 5 * GiB });
  await expect(begin({ guests: [] })).rejects.toThrow('not what was confirmed');
  await expect(begin({ awayMs: 5000 })).rejects.toThrow('at least');
  await expect(begin({ prediction: [{ name: 'web', runsAfterMs: null }] })).rejects.toThrow(
    'rehearsal',
  );
  via('host-1').tasks.start({ kind: 'image.add', title: 'Add image' }, () => new Promise(() => {}));
  await expect(begin()).rejects.toThrow('would be lost (Add image)');
  for (const host of ['host-2', 'host-3']) {
    await cluster.makeWeb({ name: `on-${host}`, disks, memoryBytes: 5 * GiB });
    await cluster.machine(host).startVm(`on-${host}`);
  }
  await expect(begin()).rejects.toThrow(/VM web would not come back.*memory/);
  await cluster.wait(
    cluster.machine('host-2').host!.settings.set('disarmed', { since: 0, until: null }),
  );
  await expect(begin(ofVm)).rejects.toThrow('disarmed');
  expect(await list()).toEqual([]);
  cluster.machine('host-3').crash();
  await cluster.run(4000);
  await expect(begin(ofVm)).rejects.toThrow('host-3');
  expect(cluster.boots('web')).toBe(1);
});

it('kills nothing if a guest arrives after the confirmation', async () => {
  const { cluster, ask } = await withWeb();
  await cluster.makeWeb({ name: 'late', disks });
  const refused = ask().catch(String);
  await cluster.machine('host-1').startVm('late');
  expect(await cluster.wait(refused)).toContain('The guests of host-1 have changed');
  expect(cluster.running('web')).toEqual(['host-1']);
});
