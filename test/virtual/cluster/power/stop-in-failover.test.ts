// A user powers a VM off while its host is partitioned or stalled, and HA restarts it elsewhere at the same moment. A
// user who is told that it is off can rely on that.

import { describe, expect, it } from 'vitest';
import type { DiskRequest } from '../../../../src/manager/api.ts';
import { HoldfastError } from '../../../../src/model/errors.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster } from '../../../support/cluster.ts';
import { firstOf } from '../../../support/effort.ts';

const usual = [{ sizeBytes: 4 * 2 ** 20 }];

/** It runs on the last host, which has none of its data. */
async function clusterWithWeb(
  count: number,
  disks: readonly DiskRequest[] = usual,
): Promise<Cluster> {
  const cluster = await Cluster.started({ hosts: count });
  const { manager } = cluster.machine('host-1');
  const hosts = ['host-1', 'host-2', 'host-3'].map(hostId);
  const web = { name: 'web', memoryBytes: 96 * 2 ** 20, disks, hosts };
  await cluster.wait(manager.createVm(web));
  await cluster.run(1000);
  await cluster.wait(manager.startVm('web', { on: hostId(`host-${count}`) }));
  await cluster.until(() => manager.vm('web').protection.status === 'protected', 10_000);
  return cluster;
}

function cutOff(cluster: Cluster, host: string, network: 'storage' | 'both'): void {
  const others = cluster.machines.map(({ name }) => String(name)).filter((name) => name !== host);
  cluster.world.partition(network, [[host], others]);
}

const stop = (cluster: Cluster, asked: string, force = true): Promise<string> =>
  cluster
    .machine(asked)
    .manager.stopVm('web', { force })
    .then(({ power }) => power, String);

async function isTrue(cluster: Cluster, said: Promise<string>): Promise<void> {
  const power = await cluster.wait(said);
  await cluster.run(30_000);
  if (power === 'off') expect(cluster.running('web')).toEqual([]);
  cluster.assertSafe();
}

describe('at its own host', () => {
  it.each([true, false])('which then stands still (by force: %s)', async (force) => {
    const cluster = await clusterWithWeb(4);
    const machine = cluster.machine('host-4');
    machine.guest('web').isHung = true;
    const said = stop(cluster, 'host-4', force);
    if (!force) await cluster.run(1000);
    machine.virtual.freezeDaemon();
    await cluster.until(() => cluster.running('web').some((host) => host !== 'host-4'), 20_000);
    await cluster.run(2000);
    machine.virtual.thawDaemon();
    await isTrue(cluster, said);
  });

  it.each(firstOf(1, [6000, 4000, 10_000]))('which is cut off for %i ms', async (ms) => {
    const cluster = await clusterWithWeb(4);
    cutOff(cluster, 'host-4', 'both');
    await cluster.run(100);
    const said = stop(cluster, 'host-4');
    await cluster.run(ms);
    expect(cluster.running('web')).toHaveLength(1);
    cluster.world.heal('both');
    await isTrue(cluster, said);
  });
});

describe('whose host has lost its storage network', () => {
  it.each(firstOf(2, [0, 100, 50, 200]))('%i ms after HA has placed it elsewhere', async (ms) => {
    const cluster = await clusterWithWeb(5, [{ path: '/mnt/nfs/web.img' }]);
    for (const machine of cluster.machines) machine.virtual.pathLookMs = 150;
    await cluster.run(200);
    cutOff(cluster, 'host-5', 'storage');
    const { events } = cluster.machine('host-1');
    await cluster.until(() => events.some(({ text }) => text.includes('is placed on')), 30_000);
    await cluster.run(ms);
    await cluster.wait(stop(cluster, 'host-1'));
    await cluster.run(30_000);
    expect(cluster.running('web')).toEqual([]);
  });

  it.each(['host-1', 'host-5'])('through %s, before that host is switched off', async (asked) => {
    const cluster = await clusterWithWeb(5);
    cutOff(cluster, 'host-5', 'storage');
    await cluster.run(1000);
    expect(await cluster.wait(stop(cluster, asked))).toBe('off');
    cluster.machine('host-5').crash();
    await cluster.run(30_000);
    expect(cluster.running('web')).toEqual([]);
  });
});

it('which HA tries in vain to start, and the host that was asked fails in the middle of it', async () => {
  const cluster = await clusterWithWeb(5);
  const broken = new HoldfastError('guest-failed', 'its definition is broken');
  for (const machine of cluster.machines) machine.virtual.startFailure = broken;
  cluster.machine('host-5').crash();
  const { manager: master } = cluster.machine('host-1');
  await cluster.until(
    () => master.status().waiting.some(({ reason }) => reason === 'retry'),
    30_000,
  );
  let isCut = false;
  cluster.world.observe({
    reached(machine, { at }) {
      if (isCut || machine.name !== 'host-2' || at !== 'lock.taken') return;
      isCut = true;
      cluster.world.time.after(6, () => cutOff(cluster, 'host-2', 'storage'));
    },
  });
  await cluster.wait(stop(cluster, 'host-2'));
  expect(isCut).toBe(true);
  cluster.machine('host-2').killDaemon();
  for (const machine of cluster.machines) machine.virtual.startFailure = null;
  cluster.world.heal('storage');
  await cluster.machine('host-2').boot();
  await cluster.run(60_000);
  expect(cluster.running('web')).toEqual([]);
});

it.each(firstOf(1, [5000, 30_000]))(
  'stays off though its host dies while the guest shuts down (%i ms)',
  async (ms) => {
    const cluster = await Cluster.started({ hosts: 4 });
    await cluster.runWeb({ disks: [{ sizeBytes: 4 * 2 ** 20 }] });
    const host = cluster.running('web')[0] ?? '';
    const other = cluster.machines.find(({ name }) => name !== host)?.name ?? '';
    const { manager } = cluster.machine(other);
    await cluster.until(() => manager.vm('web').protection.status === 'protected', 10_000);
    cluster.machine(host).guest('web').isHung = true;
    const stopped = manager.stopVm('web', { force: false });
    await cluster.run(ms);
    cluster.machine(host).crash();
    expect(await cluster.wait(stopped)).toMatchObject({ power: 'off' });
    await cluster.run(60_000);
    expect(cluster.running('web')).toEqual([]);
  },
);
