// One stripe of a replica moves alone, copies go by the data of a thin disk, and copies that were given up free their space.
// The guests check every block that they read.

import { expect, it } from 'vitest';
import { components, stripeMoveOf } from '../../../../src/model/record.ts';
import { type Cluster, MiB } from '../../../support/cluster.ts';
import { seedCount } from '../../../support/effort.ts';
import { SeededRandom } from '../../../support/seeded-random.ts';
import { double, drive, single, site } from './small-drives.ts';

const recordOf = ({ ledger }: Cluster) => ledger.disks()[0] as ReturnType<typeof ledger.disks>[0];
const idsOf = (cluster: Cluster) => components(recordOf(cluster).blueprint).map(({ id }) => id);
const filesOf = ({ machines }: Cluster) =>
  machines
    .flatMap(({ virtual }) => virtual.disks.flatMap(({ files }) => [...files.keys()]))
    .flatMap((name) => /^components\/(.+)\.data$/.exec(name)?.[1] ?? [])
    .sort();
const small = (count: number, mebibytes: number) =>
  Array.from({ length: count }, (_, at) => ({
    ...drive(`d${at + 1}`),
    diskBytes: mebibytes * MiB,
  }));

it.each(['drains', 'relieves'])(
  '%s a drive onto an empty one, at the cost of its stripe',
  async (how) => {
    const { cluster, asked, open, places, isSettled } = await site({ devices: small(3, 16) });
    const request = { memoryBytes: 96 * MiB, disks: [{ sizeBytes: 24 * MiB }], policy: single };
    await cluster.wait(asked().createVm({ name: 'a', ...request }));
    const disk = await open('a');
    await cluster.wait(disk.fillTo(22));
    expect(places('a')).toEqual(['host-1 d1', 'host-1 d2']);
    const [, staying] = idsOf(cluster);
    const device = (name: string) => cluster.machine('host-1').virtual.device(name).disk;
    const { writtenBytes } = device('d2');
    await cluster.run(1000);
    if (how === 'drains') await cluster.wait(asked().deviceDrains.start('host-1', 'd1'));
    else device('d1').isFull = true;

    await cluster.until(() => places('a').length > 2, 10_000, 1);
    expect(asked().object('a/disk0')).toMatchObject({
      problems: how === 'drains' ? [] : [expect.stringContaining('is full')],
      components: [
        { mirror: 0, stripe: 0, device: 'd1', state: 'active' },
        { mirror: 0, stripe: 0, device: 'd3' },
        { mirror: 0, stripe: 1, device: 'd2', state: 'active' },
      ],
    });
    const provisioned = asked()
      .hosts()[0]
      ?.devices.map((one) => one.provisionedBytes / MiB);
    expect(provisioned).toEqual([0, 12, 12, 12]);
    expect(await cluster.wait(asked().diskBalancing.moves())).toMatchObject([
      { fromDevices: ['d1'], toDevices: ['d3'] },
    ]);

    await cluster.until(() => filesOf(cluster).length === 2 && isSettled(), 10_000, 100);
    expect([places('a'), idsOf(cluster)[1]]).toEqual([['host-1 d2', 'host-1 d3'], staying]);
    expect(device('d2').writtenBytes - writtenBytes).toBeLessThan(MiB);
    await cluster.wait(disk.fillTo(24));
    await disk.verify();
  },
);

it('drains a thin disk whose data fits on another drive although its size does not', async () => {
  const { cluster, asked, open, places } = await site({ devices: small(2, 16) });
  const request = { memoryBytes: 96 * MiB, disks: [{ sizeBytes: 14 * MiB }], policy: single };
  for (const name of ['a', 'b']) await cluster.wait(asked().createVm({ name, ...request }));
  const disks = [await open('a'), await open('b')];
  for (const disk of disks) await cluster.wait(disk.fillTo(4));
  await cluster.run(1000);
  expect([places('a'), places('b')]).toEqual([['host-1 d1'], ['host-1 d2']]);
  await cluster.wait(asked().deviceDrains.start('host-1', 'd1'));
  await cluster.until(() => places('a').join() === 'host-1 d2', 10_000, 100);
  for (const disk of disks) await disk.verify();
});

it('frees the copies of an aborted restriping while the guest waits, so that the next attempt fits', async () => {
  const { cluster, asked, open, places } = await site({ devices: small(3, 16) });
  await cluster.wait(asked().diskBalancing.setAutomatic(false));
  const request = { memoryBytes: 96 * MiB, disks: [{ sizeBytes: 15 * MiB }], policy: single };
  await cluster.wait(asked().createVm({ name: 'a', ...request }));
  const disk = await open('a');
  await cluster.wait(disk.fillTo(14));
  const { devices } = cluster.machine('host-1').virtual;
  const [source, ...others] = devices.map((one) => one.disk);
  for (const one of others) one.slowerByMs = 50;
  Object.assign(source, { isFull: true });
  const filled = disk.fillTo(15);
  await cluster.run(1000);
  await cluster.wait(asked().setDiskPolicy('a', 'disk0', { ...single, stripes: 2 }));
  await cluster.until(() => others.every(({ usedBytes }) => usedBytes > 2 * MiB), 20_000, 1);
  const [first] = components(recordOf(cluster).next ?? recordOf(cluster).blueprint);
  for (const one of others) one.isFull = true;
  await cluster.until(() => recordOf(cluster).next === undefined, 10_000, 1);
  expect(recordOf(cluster).retired).toMatchObject([{ isAbandoned: true }, { isAbandoned: true }]);
  for (const one of others) one.isFull = false;

  await cluster.until(() => !filesOf(cluster).includes(first?.id ?? ''), 2000, 10);
  expect(disk.writtenMiB).toBe(14);
  await cluster.until(() => disk.writtenMiB === 15, 90_000, 500);
  await filled;
  expect(places('a')).not.toContain('host-1 d1');
  await disk.verify();
});

it('keeps the copies of an aborted restriping while the last replica is out of reach', async () => {
  const { cluster, asked, open } = await site({ devices: small(3, 16) });
  const request = { memoryBytes: 96 * MiB, disks: [{ sizeBytes: 4 * MiB }], policy: single };
  await cluster.wait(asked().createVm({ name: 'a', ...request }));
  await cluster.wait((await open('a')).fillTo(4));
  const [source, ...others] = cluster.machine('host-1').virtual.devices.map((one) => one.disk);
  for (const one of others) one.slowerByMs = 200;
  await cluster.wait(asked().setDiskPolicy('a', 'disk0', { ...single, stripes: 2 }));
  await cluster.until(() => others.every(({ usedBytes }) => usedBytes > MiB), 20_000, 1);
  source?.pull();
  await cluster.wait(asked().setDiskPolicy('a', 'disk0', single));
  await cluster.run(10_000);
  expect(recordOf(cluster).retired).toHaveLength(2);
  expect(filesOf(cluster)).toHaveLength(3);
});

const steps = ['mirror.added', 'resync.joining', 'disk.inSyncChanged', 'mirror.removed'] as const;
const faults = ['writer', 'holder', 'all', 'daemon', 'target', 'source', 'sibling'] as const;
const seeds = Array.from({ length: seedCount(7) }, (_, index) => index + 1);

it.each(seeds)('loses nothing in a crash at any step of a move (seed %d)', async (seed) => {
  const random = new SeededRandom(`stripe moves ${seed}`);
  const workers = random.pick([0, 2]);
  const { cluster, asked, isSettled } = await site({
    ...{ hosts: 3, seed, writeIntervalMs: 100, workers: [workers, workers, workers] },
    devices: small(4, 64),
  });
  cluster.workload.blocks = 16;
  const policy = { ...double, stripes: random.pick([2, 3]) };
  await cluster.runWeb({ disks: [{ sizeBytes: 3 * MiB }], policy });
  const holder = cluster.machine(random.pick(['host-1', 'host-2']));
  const stripes = asked()
    .object('web/disk0')
    .components.filter(({ host }) => host === holder.name);
  const drained = random.pick(stripes);
  const sibling = stripes.find((one) => one !== drained);
  const fault = faults[seed % faults.length];
  const step = steps[seed % steps.length];

  function strike(): void {
    const target = asked()
      .object('web/disk0')
      .components.filter(({ host, stripe }) => host === holder.name && stripe === drained.stripe)
      .at(-1);
    const device = { target, source: drained, sibling }[fault as string]?.device;
    if (device) holder.virtual.device(device).disk.pull();
    else if (fault === 'daemon') cluster.machine('host-1').killDaemon();
    else if (fault === 'all') for (const one of cluster.machines) one.crash();
    else cluster.machine(fault === 'writer' ? 'host-1' : holder.name).crash();
  }
  let state = 'waiting';
  cluster.world.observe({
    reached(_, point) {
      if (point.at === 'mirror.added' && state === 'waiting') state = 'moving';
      if (point.at !== step || state !== 'moving') return;
      state = 'struck';
      cluster.world.time.after(random.pick([0, 0, 1, 5]), strike);
    },
  });
  await cluster.wait(asked().deviceDrains.start(holder.name, drained.device ?? ''));
  await cluster.until(() => state === 'struck', 10_000, 10);
  await cluster.run(random.pick([500, 6000]));
  for (const { disk } of holder.virtual.devices) disk.isPulled = false;
  for (const machine of cluster.machines) await machine.boot();

  const hasLeft = () => !idsOf(cluster).includes(drained.component);
  const isClean = () =>
    stripeMoveOf(recordOf(cluster).blueprint) === null &&
    filesOf(cluster).join() === idsOf(cluster).sort().join();
  await cluster.until(() => hasLeft() && isClean() && isSettled(), 90_000, 500);
  expect(idsOf(cluster)).toHaveLength(2 * policy.stripes);
  expect(idsOf(cluster)).toContain(sibling?.component);
  const writes = cluster.writes('web');
  await cluster.until(() => cluster.writes('web') > writes + 10, 30_000, 500);
});
