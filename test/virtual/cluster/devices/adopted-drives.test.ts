// The replicas on a drive that another host has adopted return to their disks if that is safe, and are kept otherwise.

import { expect, it } from 'vitest';
import { adoptImage, freeBay } from '../../../support/adopted-drives.ts';
import { Cluster, fastDevices, fastPolicy, type Machine, MiB } from '../../../support/cluster.ts';

const consent = { name: 'web2', acceptDataLoss: true };

/** `web` runs on host-3, with replicas on the data devices of host-1 and host-2. */
async function running(policy: { failuresToTolerate: number } = fastPolicy, workers = 0) {
  const devices = [...fastDevices, { ...fastDevices[0], name: 'bay' }];
  const cluster = await Cluster.started({
    hosts: 3,
    devices,
    workers: [workers, workers, workers],
  });
  const [one, two, three] = cluster.machines as [Machine, Machine, Machine];
  await freeBay(cluster, 'bay');
  await cluster.makeWeb({
    ...(policy.failuresToTolerate === 0 && { hosts: [one.name] }),
    disks: [{ sizeBytes: 4 * MiB, policy: { stripes: 1, ...policy } }],
  });
  await three.startVm('web');
  await cluster.run(3000);
  const drive = two.virtual.device('nvme').disk;
  const found = () => cluster.wait(three.manager.foundReplicas());
  const replicas = () =>
    three.manager
      .objects({ vm: 'web' })
      .flatMap(({ components }) => components.map(({ host, state }) => `${host} ${state}`));
  async function writes(): Promise<void> {
    const before = cluster.writes('web');
    await cluster.until(() => cluster.writes('web') > before + 2, 40_000, 200);
  }
  async function loseFirstReplica(): Promise<void> {
    one.virtual.device('nvme').disk.pull();
    await cluster.run(6000);
  }
  return { cluster, one, two, three, drive, found, replicas, writes, loseFirstReplica };
}

const dataOf = ({ virtual }: Machine, name: RegExp): Buffer[] =>
  virtual.disks.flatMap((disk) =>
    [...disk.files.keys()]
      .filter((file) => name.test(file) && file.endsWith('.data'))
      .map((file) => Buffer.from(disk.bytesOf(file).subarray(0, 4 * MiB))),
  );

it('resyncs a stale replica, and sets its original aside when the dead host returns', async () => {
  const { cluster, two, three, drive, found, replicas, writes } = await running();
  two.crash();
  drive.takeImage();
  await cluster.run(6000);
  await adoptImage(cluster, drive, three, 'bay');
  await cluster.until(() => replicas().join() === 'host-1 active,host-3 active', 20_000, 200);
  expect(dataOf(three, /^components.*\.m1\.s0\.data/)).toHaveLength(1);
  await two.boot();
  await cluster.run(8000);
  expect(await found()).toMatchObject([{ host: 'host-2', state: 'spare' }]);
  expect(await cluster.wait(three.manager.discardFound('host-2', {}))).toMatchObject({ left: 0 });
  expect(dataOf(two, /./)).toEqual([]);
  await writes();
});

it.each([
  ['another host', 'host-1', 1],
  ["the guest's host", 'host-3', 0],
])('lets a guest go on whose last replica turns up in %s', async (_, host, workers) => {
  const { cluster, two, drive, writes, loseFirstReplica } = await running(fastPolicy, workers);
  await loseFirstReplica();
  two.crash();
  drive.takeImage();
  await cluster.run(6000);
  await adoptImage(cluster, drive, cluster.machine(host), 'bay');
  await writes();
});

it('restarts a VM that has died with its last replica', async () => {
  const { cluster, two, three, drive, writes, loseFirstReplica } = await running();
  await cluster.wait(three.manager.stopVm('web', { force: true }));
  await two.startVm('web');
  await loseFirstReplica();
  two.crash();
  drive.takeImage();
  await cluster.run(8000);
  await adoptImage(cluster, drive, three, 'bay');
  await writes();
});

it.each(['generation', 'version', 'fence'])(
  'uses no old copy, which its %s gives away',
  async (by) => {
    const { cluster, one, two, three, drive, found, writes, loseFirstReplica } = await running();
    const stop = () => cluster.wait(three.manager.stopVm('web', { force: true }));
    await loseFirstReplica();
    drive.takeImage();
    if (by === 'generation') {
      two.killDaemon();
      two.virtual.startDaemon();
    }
    if (by === 'fence') await stop().then(() => three.startVm('web'));
    await cluster.run(5000);
    if (by !== 'version') await stop();
    two.crash();
    await adoptImage(cluster, drive, one, 'bay');
    expect(await found()).toMatchObject([
      { state: 'needed', obstacle: expect.stringContaining('old copy') },
    ]);
    expect(await cluster.wait(one.manager.discardFound('host-1', {}))).toMatchObject({ left: 1 });
    const { disks } = await cluster.wait(one.manager.survivors('web'));
    expect(disks[0]?.state).toMatch(/stale|incomplete/);
    await two.boot();
    await cluster.run(5000);
    if (by !== 'version') await three.startVm('web');
    await writes();
  },
);

it('keeps a second replica on one host in reserve', async () => {
  const { cluster, one, two, drive, found } = await running();
  two.crash();
  drive.takeImage();
  await adoptImage(cluster, drive, one, 'bay');
  expect(await found()).toMatchObject([
    { state: 'kept', obstacle: 'host-1 has another replica of its disk' },
  ]);
  const removal = one.manager.deviceDrains.remove('host-1', 'bay', { force: false });
  await expect(cluster.wait(removal)).rejects.toThrow('has 1 found replica');
});

it.each([1, 0])(
  'recovers from a main device, whose votes do not count (%d failures tolerated)',
  async (failuresToTolerate) => {
    const onMain = { failuresToTolerate, deviceClass: 'large' };
    const { cluster, one, two, three, found } = await running(onMain);
    await cluster.wait(three.manager.stopVm('web', { force: true }));
    one.crash();
    two.crash();
    one.disk.takeImage();
    await adoptImage(cluster, one.disk, three, 'bay');
    await expect(three.startVm('web')).rejects.toThrow('web');
    expect(await found()).toMatchObject([{ vmName: 'web', state: 'needed' }]);
    const { disks } = await cluster.wait(three.manager.recoverVm('web', consent));
    expect(disks).toMatchObject([{ state: 'current', unreadableBytes: 0 }]);
    const [original] = dataOf(one, /^components/) as [Buffer];
    expect(original.some((byte) => byte !== 0)).toBe(true);
    expect(dataOf(three, /./).map((bytes) => bytes.equals(original))).toEqual([true, true]);
    await one.boot();
    await cluster.run(8000);
    await three.startVm('web');
  },
);

it('finishes a move that a power cut has interrupted', async () => {
  const { cluster, one, two, three, drive, writes, loseFirstReplica } = await running();
  await loseFirstReplica();
  await cluster.wait(three.manager.stopVm('web', { force: true }));
  two.crash();
  drive.takeImage();
  await adoptImage(cluster, drive, one, 'bay');
  one.crash();
  const { disk } = one.virtual.device('bay');
  const head = [...disk.files.keys()].find((name) => /^components.*head$/.test(name))!;
  disk.files.set(`found/${two.virtual.device('nvme').store}/${head}`, disk.files.get(head)!);
  disk.files.delete(head);
  await one.boot();
  await cluster.run(8000);
  await three.startVm('web');
  await writes();
});

it('recovers a VM whose last voter has restarted before it had saved the outcome of its vote', async () => {
  const { cluster, one, two, three } = await running();
  await cluster.wait(three.manager.stopVm('web', { force: true }));
  for (const machine of [one, two, three]) machine.crash();
  await two.boot();
  await cluster.run(8000);
  expect(two.manager.vms()).toEqual([]);
  const { disks } = await cluster.wait(two.manager.recoverVm('web', consent));
  expect(disks).toMatchObject([{ state: 'current' }]);
});

it('takes a replica from a main device, and copies the disk to the class of its policy', async () => {
  const policy = { failuresToTolerate: 1, deviceClass: 'large', stripes: 2 };
  const { cluster, two, three, replicas, writes } = await running(policy);
  two.crash();
  two.disk.takeImage();
  await adoptImage(cluster, two.disk, three, 'bay');
  expect(replicas().filter((it) => it === 'host-3 active')).toHaveLength(2);
  await two.boot();
  const isCopied = () =>
    ![...three.virtual.device('bay').disk.files.keys()].some((name) => name.endsWith('.data'));
  await cluster.until(
    () => isCopied() && replicas().every((it) => it.endsWith('active')),
    60_000,
    500,
  );
  await writes();
});

it('takes the last replica from a copy in its own host, once the failed original is removed', async () => {
  const { cluster, two, three, drive, found, writes, loseFirstReplica } = await running();
  await loseFirstReplica();
  drive.pull();
  drive.takeImage();
  await adoptImage(cluster, drive, two, 'bay');
  expect(await found()).toMatchObject([{ obstacle: expect.stringContaining('original is still') }]);
  await cluster.wait(three.manager.deviceDrains.remove('host-2', 'nvme', { force: true }));
  drive.replace(); // or the invariants would look for the guest's new writes there
  await writes();
});

it('takes the last replica beside a stale one on the same host, and spreads them again', async () => {
  const { cluster, one, two, drive, replicas, writes, loseFirstReplica } = await running();
  await loseFirstReplica();
  two.crash();
  drive.takeImage();
  one.virtual.device('nvme').disk.isPulled = false;
  await adoptImage(cluster, drive, one, 'bay');
  await cluster.until(() => replicas().join() === 'host-1 active,host-3 active', 60_000, 500);
  await writes();
});

it("brings a disk back from a removed host's retired replica when the source of its rebuild dies", async () => {
  const { cluster, one, two, three, drive, writes } = await running();
  await cluster.wait(three.manager.stopVm('web', { force: true }));
  two.crash();
  drive.takeImage();
  await cluster.run(6000);
  await cluster.wait(three.manager.removeHost('host-2', { force: true }));
  const disk = () => three.manager.object('web/disk0');
  await cluster.until(() => disk().retired !== undefined, 60_000, 2);
  one.virtual.device('nvme').disk.pull();
  await cluster.until(() => !disk().accessible.accessible, 10_000, 200);
  await adoptImage(cluster, drive, one, 'bay');
  await cluster.until(() => disk().accessible.accessible, 60_000, 500);
  await three.startVm('web');
  await writes();
});
