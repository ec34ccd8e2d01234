// A retired replica leaves its disk's record when its device is gone for good, and stays while it may still be read.

import { expect, it } from 'vitest';
import { DiskError } from '../../../../src/ports/disk.ts';
import { Cluster, fastPolicy, GiB, MiB } from '../../../support/cluster.ts';

const devices = ['d1', 'd2'].map((name) => ({ name, class: 'fast', diskBytes: GiB }) as const);
const repairDelayMs = 60_000;

/** `web` has replicas on data devices of host-1 and host-2. */
async function setUp() {
  const timings = { repairDelayMs };
  const cluster = await Cluster.started({ hosts: 3, devices, writeIntervalMs: 5000, timings });
  await cluster.makeWeb({ disks: [{ sizeBytes: 4 * MiB }], policy: fastPolicy });
  await cluster.run(5000);
  const [one, two] = cluster.machines;
  const disk = () => one.manager.object('web/disk0');
  const { device } = disk().components[1];
  const isRetired = () => disk().retired !== undefined;
  const rebuilt = () =>
    cluster.until(() => isRetired() && disk().problems.length === 0, 3 * repairDelayMs, 1000);
  const drive = two.virtual.device(device).disk;
  return { cluster, one, two, device, drive, isRetired, rebuilt };
}

type Fixture = Awaited<ReturnType<typeof setUp>>;

it.each(['running', 'stopped'])(
  'releases that of a %s VM when the drive has been dead for the repair delay',
  async (state) => {
    const { cluster, one, drive, isRetired, rebuilt } = await setUp();
    if (state === 'running') await one.startVm('web');
    drive.isFailed = true;
    await rebuilt();
    await cluster.run(repairDelayMs / 2);
    expect(isRetired()).toBe(true);
    await cluster.until(() => !isRetired(), 2 * repairDelayMs, 1000);
  },
);

async function bootWithout({ two, drive }: Fixture): Promise<void> {
  two.crash();
  drive.pull();
  await two.boot();
}

it('keeps it on a drive that is not mounted, until that is removed from its host', async () => {
  const fixture = await setUp();
  const { cluster, one, device, isRetired, rebuilt } = fixture;
  await bootWithout(fixture);
  await rebuilt();
  await cluster.run(2 * repairDelayMs);
  expect(isRetired()).toBe(true);
  await cluster.wait(one.manager.deviceDrains.remove('host-2', device));
  await cluster.until(() => !isRetired(), 2 * repairDelayMs, 1000);
});

const refuseWrites = ({ kind }: { readonly kind: string }) =>
  ['open', 'read', 'seek'].includes(kind) ? null : new DiskError('failed', 'write-protected');

it.each<[string, (it: Fixture) => Promise<unknown>]>([
  [
    'the dead drive can still be read',
    ({ drive, rebuilt }) => {
      drive.fault = refuseWrites;
      return rebuilt();
    },
  ],
  [
    "the dead drive's host is silent",
    async ({ drive, two, rebuilt }) => {
      drive.isFailed = true;
      await rebuilt();
      two.crash();
    },
  ],
  [
    'the disk lacks a replica again',
    async ({ cluster, drive, one, rebuilt }) => {
      drive.isFailed = true;
      await rebuilt();
      for (const { virtual } of [one, cluster.machines[2]])
        for (const { disk } of virtual.devices) disk.isFailed = true;
    },
  ],
])('keeps it while %s', async (_, cause) => {
  const fixture = await setUp();
  const { component } = fixture.one.manager.object('web/disk0').components[1];
  await cause(fixture);
  await fixture.cluster.run(3 * repairDelayMs);
  const { retired } = fixture.one.manager.object('web/disk0');
  expect(retired).toContainEqual(expect.objectContaining({ component }));
});
