// What a host that does not come back has left is made good, whatever else is the matter.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, fastDevices, fastPolicy, GiB, MiB } from '../../../support/cluster.ts';
import { firstOf, isLongRun, slowWrites } from '../../../support/effort.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

const repairDelayMs = 20_000;

/** Each of its stripes fills more than half of a device. */
async function webOnTwoDevices(): Promise<Cluster> {
  const devices = [
    { name: 'nvme', class: 'fast', diskBytes: 15 * MiB },
    { name: 'nvme2', class: 'fast', diskBytes: 15 * MiB },
  ] as const;
  const cluster = await Cluster.started({
    hosts: 4,
    writeIntervalMs: slowWrites(1000),
    devices,
    timings: { repairDelayMs },
  });
  const policy = { failuresToTolerate: 1, stripes: 2, thick: true, deviceClass: 'fast' } as const;
  await cluster.runWeb({ disks: [{ sizeBytes: 20 * MiB }], policy });
  return cluster;
}

it('names a new voter by the main device of its host, also where that was away just then', async () => {
  const devices = [{ name: 'nvme', class: 'fast', diskBytes: 8 * GiB }] as const;
  const cluster = await Cluster.started({
    hosts: 5,
    writeIntervalMs: slowWrites(1000),
    devices,
    timings: { repairDelayMs: 60_000 },
  });
  await cluster.runWeb({ disks: [{ sizeBytes: 8 * MiB }], policy: fastPolicy });
  const { manager } = cluster.machine('host-1');
  const disk = () => manager.object('web/disk0');
  const copies = () => disk().components.map(({ host }) => host);
  cluster.machine('host-2').crash();
  await cluster.until(() => !copies().includes(hostId('host-2')), 90_000);
  const third = copies().find((host) => host !== 'host-1') ?? '';
  cluster.machine(third).crash();
  await cluster.run(20_000);
  await cluster.machine(third).boot();
  await cluster.until(() => disk().voters.includes(hostId(third)), 60_000);
  await cluster.until(() => disk().problems.length === 0, 60_000, 250);
  const witness = disk().voters.find((host) => host !== 'host-1' && host !== third) ?? '';
  cluster.machine(witness).crash();
  await cluster.run(5000);
  // A change of the disk's record needs two of the three voters.
  await cluster.wait(manager.setDiskPolicy('web', 'disk0', { failuresToTolerate: 1, stripes: 1 }));
});

it('makes a copy of a VM that is off anew on a host that only votes where there is no other', async () => {
  const cluster = await Cluster.started({
    hosts: 4,
    writeIntervalMs: slowWrites(1000),
    timings: { repairDelayMs },
  });
  await cluster.makeWeb({ disks: [{ sizeBytes: 2 * MiB }] });
  const { manager } = cluster.machine('host-1');
  cluster.machine('host-2').crash();
  await cluster.run(repairDelayMs);
  await cluster.until(() => manager.object('web/disk0').problems.length === 0, 90_000, 250);
});

it('replaces a vote also where there is no room for the copy that went with it', async () => {
  const cluster = await Cluster.started({
    hosts: 5,
    writeIntervalMs: slowWrites(1000),
    timings: { repairDelayMs },
  });
  await cluster.runWeb({ disks: [{ sizeBytes: 512 * MiB }] });
  for (const host of ['host-3', 'host-4', 'host-5']) {
    cluster.machine(host).disk.capacityBytes = 300 * MiB;
  }
  const { manager } = cluster.machine('host-1');
  cluster.machine('host-2').crash();
  await cluster.run(repairDelayMs);
  await cluster.until(() => !manager.object('web/disk0').voters.includes(hostId('host-2')), 60_000);
  cluster.machine('host-3').crash();
  await cluster.run(20_000);
  expect(cluster.running('web')).toEqual(['host-1']);
});

/** Has disks on all hosts: with host-5 gone there is no place for them. */
async function makeHopeless(cluster: Cluster, name: string): Promise<void> {
  const { manager } = cluster.machine('host-1');
  const hosts = ['host-1', 'host-5', 'host-2', 'host-3', 'host-4'].map(hostId);
  const disks = [{ sizeBytes: 2 * MiB }];
  await cluster.wait(
    manager.createVm({ name, memoryBytes: 96 * MiB, disks, policy: 'mirror-3', hosts }),
  );
}

it.each(['running', 'off'])(
  'repairs a VM that is %s beside many that can not be',
  async (power) => {
    const cluster = await Cluster.started({
      hosts: 5,
      writeIntervalMs: slowWrites(1000),
      timings: { repairDelayMs },
    });
    const { manager } = cluster.machine('host-1');
    for (let index = 0; index < 5; index += 1) {
      await makeHopeless(cluster, `hopeless-${index}`);
      if (power === 'running') {
        await cluster.wait(manager.startVm(`hopeless-${index}`, { on: hostId('host-1') }));
      }
    }
    const web = {
      disks: [{ sizeBytes: 2 * MiB }],
      hosts: ['host-1', 'host-5', 'host-2'].map(hostId),
    };
    await (power === 'running' ? cluster.runWeb(web) : cluster.makeWeb(web));
    cluster.machine('host-5').crash();
    await cluster.run(repairDelayMs);
    await cluster.until(() => manager.object('web/disk0').problems.length === 0, 90_000, 250);
  },
);

it('does not make more copies on a host at once than it has room for', async () => {
  const cluster = await Cluster.started({
    hosts: 5,
    writeIntervalMs: slowWrites(1000),
    timings: { repairDelayMs },
  });
  const { manager } = cluster.machine('host-1');
  const names = ['a', 'b', 'c', 'd', 'e', 'f'];
  const disks = [{ sizeBytes: 200 * MiB }];
  const hosts = ['host-1', 'host-2', 'host-3'].map(hostId);
  for (const name of names) {
    await cluster.wait(manager.createVm({ name, memoryBytes: 96 * MiB, disks, hosts }));
    await cluster.wait(manager.startVm(name, { on: hostId('host-1') }));
  }
  for (const host of hosts.slice(2).concat(['host-4', 'host-5'].map(hostId))) {
    cluster.machine(host).disk.capacityBytes = 300 * MiB;
  }
  let most = 0;
  const areAllRepaired = () => {
    const objects = names.map((name) => manager.object(`${name}/disk0`));
    const made = objects.flatMap(({ components }) =>
      components.filter(({ host, state }) => state !== 'active' && host !== 'host-2'),
    );
    for (const { host } of made)
      most = Math.max(most, made.filter((one) => one.host === host).length);
    return objects.every(({ problems }) => problems.length === 0);
  };
  cluster.machine('host-2').crash();
  await cluster.run(repairDelayMs / 2);
  await cluster.until(areAllRepaired, 120_000);
  expect(most).toBe(1);
});

it.each(
  firstOf(1, [
    [2, 80, 70],
    [4, 160, 70],
  ]),
)(
  'makes a copy of %i stripes anew where all of it has room, not where its first stripe has',
  async (stripes, diskMiB, roomMiB) => {
    const cluster = await Cluster.started({
      hosts: 4,
      writeIntervalMs: slowWrites(1000),
      timings: { repairDelayMs },
    });
    const policy = { failuresToTolerate: 1, stripes, thick: true };
    await cluster.runWeb({ disks: [{ sizeBytes: diskMiB * MiB }], policy });
    const { manager } = cluster.machine('host-1');
    // One of the stripes fits there; host-3, the witness, has 64 GiB.
    cluster.machine('host-4').disk.capacityBytes = roomMiB * MiB;
    cluster.machine('host-2').crash();
    await cluster.run(repairDelayMs);
    await settlesWithin(cluster, 120_000, () => {
      const disk = manager.object('web/disk0');
      expect(disk.components.every(({ state }) => state === 'active')).toBe(true);
    });
  },
);

it('makes a thick striped copy anew on the one host that has room for it, slow as that is', async () => {
  const devices = [{ name: 'nvme', class: 'fast', diskBytes: 100 * MiB }] as const;
  const cluster = await Cluster.started({
    hosts: 4,
    writeIntervalMs: slowWrites(1000),
    devices,
    timings: { repairDelayMs },
  });
  const policy = { failuresToTolerate: 1, stripes: 2, thick: true, deviceClass: 'fast' } as const;
  await cluster.runWeb({ disks: [{ sizeBytes: 80 * MiB }], policy });
  const { manager } = cluster.machine('host-1');
  cluster.machine('host-4').virtual.device('nvme').disk.slowerByMs = 50;
  cluster.machine('host-2').crash();
  await cluster.run(repairDelayMs);
  await cluster.until(() => manager.object('web/disk0').problems.length === 0, 120_000, 250);
});

it('makes a copy anew on another host where one of its two devices failed and the other has no room', async () => {
  const cluster = await webOnTwoDevices();
  const { manager } = cluster.machine('host-1');
  cluster.machine('host-2').virtual.device('nvme').disk.isFailed = true;
  await cluster.run(repairDelayMs);
  await settlesWithin(cluster, 120_000, () => {
    const disk = manager.object('web/disk0');
    expect(disk.components.every(({ state }) => state === 'active')).toBe(true);
  });
});

it('gives back the space of a copy that was being made when the lost one came back', async () => {
  const devices = [{ name: 'nvme', class: 'fast', diskBytes: 100 * MiB }] as const;
  const cluster = await Cluster.started({
    hosts: 4,
    writeIntervalMs: slowWrites(1000),
    devices,
    timings: { repairDelayMs },
  });
  const policy = { failuresToTolerate: 1, stripes: 1, thick: true, deviceClass: 'fast' } as const;
  await cluster.runWeb({ disks: [{ sizeBytes: 32 * MiB }], policy });
  const { manager } = cluster.machine('host-1');
  const hosts = ['host-1', 'host-2', 'host-4'].map(hostId);
  const disk = () => manager.object('web/disk0');
  const { disk: nvme } = cluster.machine('host-3').virtual.device('nvme');
  const made = () => [...nvme.files.keys()].filter((file) => file.endsWith('.data'));

  // host-4 has less free space, so the replica is rebuilt on host-3.
  cluster.machine('host-4').virtual.device('nvme').disk.put('other', new Uint8Array(MiB).fill(1));
  cluster.machine('host-2').crash();
  nvme.slowerByMs = 1000;
  await cluster.until(() => made().length > 0, 60_000);
  await cluster.machine('host-2').boot();
  await cluster.until(() => disk().problems.length === 0, 60_000, 250);
  nvme.slowerByMs = 0;
  await cluster.run(120_000);
  expect(disk().components.map(({ host }) => host)).toEqual(['host-1', 'host-2']);
  expect.soft(made()).toEqual([]);

  // 68 MiB are free there, 63 of them for new copies.
  await cluster.wait(
    manager.createVm({
      name: 'db',
      memoryBytes: 96 * MiB,
      disks: [{ sizeBytes: 50 * MiB }],
      hosts,
      policy: { ...policy, thick: false },
    }),
  );
  await cluster.wait(manager.startVm('db', { on: hostId('host-1') }));
  await cluster.run(3000);
  cluster.machine('host-4').virtual.device('nvme').disk.isFull = true;
  cluster.machine('host-2').virtual.device('nvme').disk.isFailed = true;
  await settlesWithin(cluster, repairDelayMs + 120_000, () => {
    const db = manager.object('db/disk0');
    expect(db.problems).toEqual([]);
  });
});

it('makes a copy anew also where the answer of its first attempt was lost', async () => {
  const cluster = await Cluster.started({
    hosts: 4,
    writeIntervalMs: slowWrites(1000),
    timings: { repairDelayMs },
  });
  await cluster.runWeb({ disks: [{ sizeBytes: 200 * MiB }] });
  const { manager } = cluster.machine('host-1');
  const { disk: target } = cluster.machine('host-4');
  target.capacityBytes = 300 * MiB;
  cluster.machine('host-3').disk.capacityBytes = 100 * MiB;
  const isMade = () => [...target.files.keys()].some((file) => file.startsWith('components/'));
  cluster.machine('host-2').crash();
  await cluster.run(repairDelayMs / 2);
  target.slowerByMs = 100;
  await cluster.until(isMade, 60_000);
  // For five seconds the two hosts do not hear of each other.
  const { storageNetwork: storage } = cluster.world;
  storage.cut(hostId('host-1'), hostId('host-4'));
  storage.cut(hostId('host-4'), hostId('host-1'));
  await cluster.run(5000);
  target.slowerByMs = 0;
  storage.heal(hostId('host-1'), hostId('host-4'));
  storage.heal(hostId('host-4'), hostId('host-1'));
  await settlesWithin(cluster, 120_000, () => {
    const web = manager.object('web/disk0');
    expect(web.problems).toEqual([]);
  });
});

it('repairs a disk beside others that shall be moved and whose only copy does not answer', async () => {
  const devices = [{ name: 'nvme', class: 'fast', diskBytes: GiB }] as const;
  const cluster = await Cluster.started({
    hosts: 5,
    writeIntervalMs: slowWrites(1000),
    devices,
    timings: { repairDelayMs },
  });
  const { manager } = cluster.machine('host-1');
  const disks = [{ sizeBytes: 2 * MiB }];
  const names = ['a', 'b', 'c', 'd'];
  for (const name of names) {
    const policy = { failuresToTolerate: 0, stripes: 1, deviceClass: 'fast' } as const;
    const objectHosts = { disk0: [hostId('host-2')] };
    await cluster.wait(
      manager.createVm({ name, memoryBytes: 96 * MiB, disks, policy, objectHosts }),
    );
    await cluster.wait(manager.startVm(name, { on: hostId('host-1') }));
  }
  const mirrored = { failuresToTolerate: 1, stripes: 1, deviceClass: 'fast' } as const;
  await cluster.runWeb({ disks, policy: mirrored });
  cluster.machine('host-2').virtual.device('nvme').disk.isFailed = true;
  await cluster.run(5000);
  for (const name of names) {
    const policy = { failuresToTolerate: 0, stripes: 1, deviceClass: 'large' } as const;
    await cluster.wait(manager.setDiskPolicy(name, 'disk0', policy));
  }
  await settlesWithin(cluster, repairDelayMs + 120_000, () => {
    const web = manager.object('web/disk0');
    expect(web.problems).toEqual([]);
  });
});

it.each(['host', 'device'])(
  'gives back the space of copies that were made anew elsewhere, once their %s is back, while the guest runs',
  async (what) => {
    const cluster = await Cluster.started({
      hosts: 5,
      writeIntervalMs: slowWrites(1000),
      devices: fastDevices,
      timings: { repairDelayMs },
    });
    await cluster.runWeb({ disks: [{ sizeBytes: 8 * MiB }], policy: fastPolicy });
    const { manager } = cluster.machine('host-1');
    const disk = () => manager.object('web/disk0');
    const other = () => disk().components.find(({ host }) => host !== 'host-1')?.host as string;
    const nvmeOf = (host: string) => cluster.machine(host).virtual.device('nvme').disk;
    for (let round = 0; round < (isLongRun ? 6 : 2); round += 1) {
      const host = other();
      if (what === 'host') cluster.machine(host).crash();
      else nvmeOf(host).isFailed = true;
      await cluster.until(() => other() !== host && disk().problems.length === 0, 120_000, 250);
      if (what === 'host') await cluster.machine(host).boot();
      else nvmeOf(host).isFailed = false;
      await cluster.run(20_000);
    }
    await cluster.run(120_000);
    const lying = cluster.machines.flatMap(({ name }) =>
      [...nvmeOf(name).files.keys()].filter((file) => file.endsWith('.data')),
    );
    expect(cluster.boots('web')).toBe(1);
    expect(lying.length).toBe(2);
  },
);

it('does not leave all copies of a stripe on one host when it makes a copy whole again', async () => {
  const cluster = await webOnTwoDevices();
  const { manager } = cluster.machine('host-2');
  const copies = () => manager.object('web/disk0').components;
  const device = (host: string, name: string) => cluster.machine(host).virtual.device(name);
  // One stripe fits there.
  for (const host of ['host-3', 'host-4']) device(host, 'nvme2').disk.capacityBytes = 3 * MiB;
  for (const host of ['host-2', 'host-1']) {
    device(host, 'nvme').disk.isFailed = true;
    await cluster.run(repairDelayMs + 60_000);
  }
  expect(new Set(copies().map(({ host }) => host)).size).toBe(4);
  // A new one, and a larger one.
  device('host-1', 'nvme').disk.capacityBytes = 50 * MiB;
  device('host-1', 'nvme').install();
  await cluster.run(120_000);
  for (const stripe of [0, 1]) {
    const hosts = copies().filter((one) => one.stripe === stripe && one.state === 'active');
    expect.soft(new Set(hosts.map(({ host }) => host)).size, `stripe ${stripe}`).toBe(2);
  }
  cluster.machine('host-1').crash();
  await cluster.run(60_000);
  expect(cluster.running('web')).toHaveLength(1);
});

it('gives back the space of a copy that was taken away while its host was away', async () => {
  const cluster = await Cluster.started({
    hosts: 6,
    writeIntervalMs: slowWrites(1000),
    timings: { repairDelayMs: 600_000 },
  });
  await cluster.runWeb({ disks: [{ sizeBytes: 8 * MiB }] });
  const { manager } = cluster.machine('host-1');
  const disk = () => manager.object('web/disk0');
  const before = disk().components.map(({ host }) => host);
  const set = (failuresToTolerate: number) =>
    cluster.wait(manager.setDiskPolicy('web', 'disk0', { failuresToTolerate, stripes: 1 }));
  await set(2);
  await cluster.until(
    () => disk().inSync.length === 3 && disk().problems.length === 0,
    60_000,
    250,
  );
  const added = disk().components.find(({ host }) => !before.includes(host))?.host as string;
  cluster.machine(added).crash();
  await cluster.run(5000);
  await set(1);
  await cluster.until(() => disk().components.length === 2, 60_000);
  await cluster.machine(added).boot();
  await cluster.run(120_000);
  const { files } = cluster.machine(added).disk;
  expect([...files.keys()].filter((file) => file.endsWith('.data'))).toEqual([]);
});
