// The disks of VMs that are switched off come up to date as well, and nobody has to wait for that.

import { beforeEach, describe, expect, it } from 'vitest';
import type { ObjectInfo } from '../../../../src/manager/api.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { timings } from '../../../../src/model/limits.ts';
import type { DeviceSize } from '../../../../src/simulator/world/disk/devices.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { slowWrites } from '../../../support/effort.ts';

let cluster: Cluster;

const manager = (host = 'host-1') => cluster.machine(host).manager;
const disk = (host?: string): ObjectInfo => manager(host).object('web/disk0');
const holder = () => manager().vm('web').note ?? '';
const isBeingRepaired = () => /is resyncing its disks/.test(holder());

describe('a VM that is switched off', () => {
  /** Switched off, and the copy on host-2 has missed something. */
  beforeEach(async () => {
    cluster = await Cluster.started({ hosts: 5 });
    await cluster.runWeb({ disks: [{ sizeBytes: 8 * MiB }] });
    cluster.machine('host-2').crash();
    await cluster.run(5000);
    await cluster.wait(manager().stopVm('web', { force: true }));
    await cluster.run(1000);
  });

  it('has its copies brought up to date, and is switched off for everybody meanwhile', async () => {
    expect(disk().inSync).toHaveLength(1);
    cluster.machine('host-1').virtual.disk.slowerByMs = 100;
    await cluster.machine('host-2').boot();
    await cluster.until(isBeingRepaired, 10_000);
    for (const host of ['host-1', 'host-2', 'host-4']) {
      expect(manager(host).vm('web')).toMatchObject({ power: 'off', host: null });
    }
    cluster.machine('host-1').virtual.disk.slowerByMs = 0;
    await cluster.until(() => disk().problems.length === 0, 30_000, 250);
    await cluster.until(() => !isBeingRepaired(), 30_000);
    expect(manager().vm('web').note).toBeNull();
  });

  it('gets a copy anew that nobody has missed, where its disk was replaced', async () => {
    const two = cluster.machine('host-2');
    await two.boot();
    await cluster.until(() => disk().problems.length === 0 && !isBeingRepaired(), 40_000);
    const before = disk().components.map(({ component }) => component);
    two.virtual.replaceDisk();
    await cluster.until(() => two.host !== null && disk().problems.length > 0, 10_000);
    await cluster.until(() => disk().problems.length === 0 && !isBeingRepaired(), 40_000);
    expect(disk().components.map(({ host }) => host)).toEqual(['host-1', 'host-2']);
    expect(disk().components.map(({ component }) => component)).not.toEqual(before);
  });

  it('gets what another policy asks for', async () => {
    await cluster.machine('host-2').boot();
    const policy = { failuresToTolerate: 2, stripes: 2 };
    await cluster.wait(manager().setDiskPolicy('web', 'disk0', policy));
    await cluster.until(
      () =>
        disk().problems.length === 0 &&
        disk().inSync.length === 6 &&
        disk().voters.length === 5 &&
        !isBeingRepaired(),
      60_000,
    );
    await cluster.wait(manager('host-4').startVm('web', {}));
    await cluster.run(3000);
    expect(cluster.running('web')).toHaveLength(1);
  });

  it('is started at once while it is being repaired, wherever', async () => {
    for (const on of ['host-4', 'host-1']) {
      for (const host of ['host-1', 'host-2']) cluster.machine(host).virtual.disk.slowerByMs = 100;
      if (cluster.machine('host-2').host === null) await cluster.machine('host-2').boot();
      await cluster.until(isBeingRepaired, 30_000);
      const askedAtMs = cluster.now();
      await cluster.wait(manager('host-3').startVm('web', { on: hostId(on) }));
      expect(cluster.running('web')).toEqual([on]);
      // Not the time of a lease: as long as the slow disks take.
      expect(cluster.now() - askedAtMs).toBeLessThan(3500);
      await cluster.run(2000);
      cluster.machine('host-2').crash();
      await cluster.run(5000);
      await cluster.wait(manager('host-3').stopVm('web', { force: true }));
      await cluster.run(1000);
    }
  });

  it('waits for no more than a lease for a host that died while it repaired', async () => {
    const hosts = ['host-1', 'host-2', 'host-3', 'host-4', 'host-5'].map(hostId);
    await cluster.machine('host-2').boot();
    await cluster.wait(
      manager().createVm({
        name: 'db',
        memoryBytes: 96 * MiB,
        disks: [{ sizeBytes: 8 * MiB }],
        policy: 'mirror-3',
        hosts,
      }),
    );
    await cluster.wait(manager().startVm('db', { on: hostId('host-3') }));
    await cluster.run(3000);
    cluster.machine('host-2').crash();
    await cluster.run(5000);
    await cluster.wait(manager().stopVm('db', { force: true }));
    for (const host of ['host-2', 'host-3']) cluster.machine(host).virtual.disk.slowerByMs = 100;
    await cluster.machine('host-2').boot();
    const note = () => manager('host-4').vm('db').note ?? '';
    await cluster.until(() => note().startsWith('host-1 is resyncing its disks'), 30_000);
    await cluster.run(500);
    cluster.machine('host-1').crash();
    const askedAtMs = cluster.now();
    await cluster.wait(manager('host-4').startVm('db', { on: hostId('host-4') }));
    expect(cluster.running('db')).toEqual(['host-4']);
    expect(cluster.now() - askedAtMs).toBeLessThan(timings.leaseDurationMs + 4000);
  });
});

describe('a VM that is off, one of whose hosts is gone', () => {
  const repairDelayMs = 20_000;

  async function start(devices: readonly DeviceSize[] = []): Promise<void> {
    cluster = await Cluster.started({
      hosts: 5,
      writeIntervalMs: slowWrites(1000),
      devices,
      timings: { repairDelayMs },
    });
  }

  it('gets a thick copy anew however long it takes to make', async () => {
    await start([{ name: 'nvme', class: 'fast', diskBytes: 2 ** 30 }]);
    const policy = { failuresToTolerate: 1, stripes: 1, thick: true, deviceClass: 'fast' } as const;
    await cluster.makeWeb({ disks: [{ sizeBytes: 32 * MiB }], policy });
    cluster.machine('host-2').crash();
    const slow = ['host-3', 'host-4', 'host-5'].map(
      (host) => cluster.machine(host).virtual.device('nvme').disk,
    );
    for (const one of slow) one.slowerByMs = 2500;
    await cluster.run(repairDelayMs);
    await cluster.until(() => disk().components.every(({ host }) => host !== 'host-2'), 60_000);
    for (const one of slow) one.slowerByMs = 0;
    await cluster.until(() => disk().problems.length === 0, 60_000, 250);
  });

  it('gets its copies anew but that of a disk that is lost, and that it can do without', async () => {
    await start();
    const hosts = (...numbers: number[]) => numbers.map((number) => hostId(`host-${number}`));
    await cluster.makeWeb({
      disks: [
        { sizeBytes: 2 * MiB },
        { sizeBytes: 2 * MiB, required: false, policy: { failuresToTolerate: 0, stripes: 1 } },
      ],
      objectHosts: { namespace: hosts(1, 3, 4), disk0: hosts(1, 2, 3), disk1: hosts(2) },
    });
    cluster.machine('host-2').crash();
    await cluster.run(repairDelayMs);
    await cluster.until(() => disk().problems.length === 0, 60_000, 250);
  });

  it('gets its copy anew though it is protected, where HA can not start it', async () => {
    await start();
    const affinity = { hosts: [hostId('host-1')], required: true };
    await cluster.runWeb({ disks: [{ sizeBytes: 2 * MiB }], affinity });
    cluster.machine('host-1').crash();
    await cluster.run(repairDelayMs);
    await cluster.until(() => disk('host-2').problems.length === 0, 60_000, 250);
    expect(cluster.running('web')).toEqual([]);
    await cluster.machine('host-1').boot();
    await cluster.until(() => cluster.running('web').length === 1, 20_000);
  });

  it('gets its copy anew where it ran on that host, once that is removed from the cluster', async () => {
    await start();
    await cluster.runWeb({ disks: [{ sizeBytes: 2 * MiB }], protected: false });
    cluster.machine('host-1').crash();
    await cluster.run(repairDelayMs + 20_000);
    // Were it back, its guest could go on.
    expect(manager('host-2').vm('web')).toMatchObject({ power: 'unknown', host: 'host-1' });
    expect(disk('host-2').problems).not.toEqual([]);
    await cluster.wait(manager('host-2').removeHost('host-1'));
    await cluster.run(1000);
    expect(manager('host-2').vm('web')).toMatchObject({ power: 'off', host: null });
    const stopped = cluster.wait(manager('host-2').stopVm('web', { force: true }));
    await expect(stopped).rejects.toMatchObject({ code: 'not-running' });
    await cluster.until(() => disk('host-2').problems.length === 0, 60_000, 250);
  });
});
