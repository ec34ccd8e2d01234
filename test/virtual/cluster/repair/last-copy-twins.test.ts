// While no other host can take a replica, the last copy of a disk gets a twin on another device of its host.

import { expect, it } from 'vitest';
import { Cluster, fastPolicy, MiB } from '../../../support/cluster.ts';

const repairDelayMs = 20_000;
const diskBytes = 200 * MiB;

/** Two hosts and a witness. host-2 has just died. */
async function setUp({ drives = 3, stripes = 1, isRunning = true, sizeBytes = 4 * MiB } = {}) {
  const cluster = await Cluster.started({
    hosts: 3,
    witnesses: ['host-3'],
    devices: ['d1', 'd2', 'd3']
      .slice(0, drives)
      .map((name) => ({ name, class: 'fast', diskBytes })),
    timings: { repairDelayMs },
    writeIntervalMs: 1000,
  });
  await cluster.runWeb({ disks: [{ sizeBytes }], policy: { ...fastPolicy, stripes } });
  const [one, two] = cluster.machines;
  if (!isRunning) await cluster.wait(one.manager.stopVm('web', { force: true }));
  const disk = () => one.manager.object('web/disk0');
  const copies = (stripe = 0) =>
    disk().components.filter((it) => it.state === 'active' && it.stripe === stripe);
  const drive = (copy: number) => one.virtual.device(copies()[copy].device).disk;
  const hasTwin = () =>
    Array.from({ length: stripes }, (_, stripe) => copies(stripe)).every(
      (all) =>
        new Set(all.filter(({ host }) => host === 'host-1').map((it) => it.device)).size === 2,
    );
  two.crash();
  return {
    cluster,
    one,
    two,
    disk,
    drive,
    hasTwin,
    twinned: (withinMs = repairDelayMs + 20_000) => cluster.until(hasTwin, withinMs, 500),
    async complies() {
      const isDone = () => disk().problems.length === 0 && disk().components.length === 2 * stripes;
      await cluster.until(isDone, 90_000, 500);
    },
    async writes() {
      const before = cluster.writes('web');
      await cluster.until(() => cluster.writes('web') > before + 2, 15_000, 500);
    },
  };
}

it.each([true, false])(
  'adds a twin after the delay, and drops it when the other host is in sync (running: %s)',
  async (isRunning) => {
    const { cluster, one, two, disk, twinned, complies } = await setUp({ isRunning });
    const ids = disk().components.map((it) => it.component);
    await cluster.run(repairDelayMs - 5000);
    expect((await cluster.wait(one.manager.health.status())).readiness.text).toMatch(
      /no other host can take the missing copies; copying to a second device begins in \d s/,
    );
    expect(disk().components).toHaveLength(2);
    await twinned();
    expect(one.manager.vm('web').redundancy).toMatchObject({ state: 'degraded', tolerates: 0 });
    expect(one.manager.status().repair).toMatchObject({
      lastCopies: 1,
      waits: [{ reason: 'host' }],
    });
    await two.boot();
    await complies();
    expect(disk().components.map((it) => it.component)).toEqual(ids);
  },
);

it('survives two drives of the last host, one after the other', async () => {
  const { cluster, two, drive, hasTwin, twinned, writes, complies } = await setUp();
  await twinned();
  drive(0).isFailed = true;
  await cluster.until(() => !hasTwin(), 10_000, 500);
  const second = drive(0);
  await twinned(60_000);
  second.isFailed = true;
  await writes();
  await two.boot();
  await complies();
  expect(cluster.boots('web')).toBe(1);
});

it('puts each stripe of the twin on the other device, and complies again with one device left', async () => {
  const { two, drive, twinned, writes, complies } = await setUp({ drives: 2, stripes: 2 });
  await twinned();
  drive(0).isFailed = true;
  await writes();
  await two.boot();
  await complies();
});

it('continues a twin after a crash of its host in the middle of the copy', async () => {
  const { cluster, one, disk, twinned, writes } = await setUp();
  await cluster.until(() => cluster.points.some(({ at }) => at === 'mirror.added'), 40_000, 1);
  const ids = disk().components.map((it) => it.component);
  one.crash();
  await one.boot();
  await cluster.until(() => one.isRunning('web'), 60_000, 500);
  await twinned();
  await writes();
  expect(disk().components.map((it) => it.component)).toEqual(expect.arrayContaining(ids));
});

it('adds no twin that could fill its device', async () => {
  const { cluster, disk } = await setUp({ sizeBytes: 0.9 * diskBytes });
  await cluster.run(repairDelayMs + 20_000);
  expect(disk().components).toHaveLength(2);
});

it('gives the twin up when its device is full, and frees the space', async () => {
  const { cluster, disk, drive, twinned, writes } = await setUp({ drives: 2 });
  await twinned();
  const full = drive(1);
  const { component } = disk().components.at(-1);
  const hasData = () => full.files.has(`components/${component}.data`);
  expect(hasData()).toBe(true);
  // The twin replaces a partial replica, whose removal would free space too.
  const dataFiles = () => [...full.files.keys()].filter((name) => name.endsWith('.data'));
  await cluster.until(() => dataFiles().length === 1, 30_000, 500);
  full.capacityBytes = Math.ceil(full.usedBytes / 0.96);
  await cluster.until(() => !hasData(), 60_000, 500);
  await writes();
  expect(disk().components).toHaveLength(2);
});
