// A VM that was powered off stays off, whatever happens to its guest and its host meanwhile.

import { afterEach, describe, expect, it, vi } from 'vitest';
import type { VmRequest } from '../../../../src/manager/api.ts';
import { HoldfastError } from '../../../../src/model/errors.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { timings } from '../../../../src/model/limits.ts';
import { GuestHandle } from '../../../../src/simulator/world/guest/guest-handle.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { firstOf } from '../../../support/effort.ts';
import { mustBeCalled } from '../../../support/must-happen.ts';

afterEach(() => void vi.restoreAllMocks());
const broken = new HoldfastError('guest-failed', 'its definition is broken');

/** The VM has its data on the first three hosts. */
async function clusterWithGuest(
  hosts: number,
  on: string,
  more: Partial<VmRequest> = {},
): Promise<Cluster> {
  const cluster = await Cluster.started({ hosts });
  const { manager } = cluster.machine('host-1');
  const disks = [{ sizeBytes: 4 * MiB }];
  const three = ['host-1', 'host-2', 'host-3'].map(hostId);
  const vm = { name: 'web', memoryBytes: 96 * MiB, disks, hosts: three, ...more };
  await cluster.wait(manager.createVm(vm));
  await cluster.run(1000);
  await cluster.wait(manager.startVm('web', { on: hostId(on) }));
  if (more.protected === false) await cluster.run(2000);
  else await cluster.until(() => manager.vm('web').protection.status === 'protected', 10_000);
  return cluster;
}

it('stays off when its guest panics while it switches itself off', async () => {
  const cluster = await clusterWithGuest(3, 'host-1');
  const { manager } = cluster.machine('host-1');
  const stop = manager.stopVm('web', { force: false });
  await cluster.run(100);
  cluster.machine('host-1').guest('web').panic();
  await cluster.wait(stop);
  await cluster.run(60_000);
  expect(cluster.running('web')).toEqual([]);
  expect(cluster.machine('host-2').manager.vm('web').protection.status).toBe('unprotected');
});

it.each([true, false])(
  'can be told again while its guest is asked to switch itself off (by force: %s)',
  async (force) => {
    const cluster = await clusterWithGuest(3, 'host-1');
    const { manager } = cluster.machine('host-2');
    cluster.machine('host-1').guest('web').isHung = true;
    const stop = manager.stopVm('web', { force: false });
    await cluster.run(1000);
    const beganMs = cluster.now();
    const again = manager.stopVm('web', { force });
    if (!force) await cluster.run(timings.powerOffGraceMs);
    await cluster.wait(again);
    if (force) expect(cluster.now() - beganMs).toBeLessThan(1000);
    expect(cluster.running('web')).toEqual([]);
    await cluster.wait(stop);
    await cluster.run(30_000);
    expect(cluster.boots('web')).toBe(1);
    expect(manager.vm('web').protection.status).toBe('unprotected');
  },
);

/** Its host is cut off, the others try in vain to start it, and then its user switches it off. */
async function switchedOffBesideVainStarts() {
  const cluster = await clusterWithGuest(5, 'host-5');
  const others = cluster.machines.slice(0, 4);
  const cut = (network: 'storage' | 'both') =>
    cluster.world.partition(network, [['host-5'], others.map(({ name }) => name)]);
  for (const { virtual } of others) virtual.startFailure = broken;
  cut('both');
  await cluster.run(12_000);
  await cluster.wait(cluster.machine('host-5').manager.stopVm('web', { force: true }));
  await cluster.run(1000);
  const staysOff = async () => {
    await cluster.run(5000);
    for (const { virtual } of others) virtual.startFailure = null;
    await cluster.run(60_000);
    expect(cluster.boots('web')).toBe(1);
    expect(cluster.machine('host-1').manager.vm('web').protection.status).toBe('unprotected');
  };
  return { cluster, cut, staysOff };
}

/** Of the starts in vain, by a host that is no voter: those are not reached yet. */
async function hears(cluster: Cluster): Promise<void> {
  cluster.world.heal('both');
  for (const voter of ['host-1', 'host-2', 'host-3']) {
    for (const network of ['storage', 'ha'] as const) {
      cluster.world.block(network, 'host-5', voter);
      cluster.world.block(network, voter, 'host-5');
    }
  }
  cluster.world.block('ha', 'host-5', 'host-4');
  cluster.world.block('ha', 'host-4', 'host-5');
  await cluster.run(3000);
}

it('stays off though its host hears of a start in vain before it reaches the voters', async () => {
  const { cluster, staysOff } = await switchedOffBesideVainStarts();
  await hears(cluster);
  cluster.world.heal('both');
  await staysOff();
});

it.each(firstOf(1, [400, 0, 600]))(
  'is not kept off by a host that was away when its user has switched it on again (back after %i ms)',
  async (afterMs) => {
    const { cluster, cut } = await switchedOffBesideVainStarts();
    await hears(cluster);
    cut('both');
    const others = cluster.machines.slice(0, 4);
    for (const { virtual } of others) virtual.startFailure = null;
    await cluster.until(() => cluster.running('web').length === 1, 60_000);
    await cluster.run(3000);
    const { manager } = cluster.machine('host-1');
    await cluster.wait(manager.stopVm('web', { force: true }));
    await cluster.run(3000);
    await cluster.wait(manager.startVm('web', { on: hostId('host-4') }));
    await cluster.until(() => manager.vm('web').protection.status === 'protected', 10_000);
    // Its host dies, and there is no room for it until later.
    for (const { virtual } of cluster.machines) virtual.memoryBytes = MiB;
    cluster.machine('host-4').crash();
    await cluster.run(22_000 + afterMs);
    cluster.world.heal('both');
    await cluster.run(20_000);
    for (const { virtual } of cluster.machines) virtual.memoryBytes = 8192 * MiB;
    await cluster.until(() => cluster.running('web').length === 1, 60_000);
  },
);

it.each(firstOf(1, [9000, 15_000]))(
  'stays off though its host is cut off again for %i ms when it has taken the lock to record that',
  async (ms) => {
    const { cluster, cut, staysOff } = await switchedOffBesideVainStarts();
    let hasTaken = false;
    cluster.world.observe({
      reached(machine, { at }) {
        if (hasTaken || machine.name !== 'host-5' || at !== 'lock.taken') return;
        hasTaken = true;
        cut('storage');
      },
    });
    cluster.world.heal('storage'); // the HA network comes later
    await cluster.until(() => hasTaken, 30_000);
    await cluster.run(ms);
    cluster.world.heal('both');
    await staysOff();
  },
);

it.each(firstOf(1, ['host-5', 'host-1']))(
  'stays off though HA has tried in vain to start it before the daemon of %s is back, and has found its guests',
  async (on) => {
    const cluster = await clusterWithGuest(5, on);
    const machine = cluster.machine(on);
    for (const { virtual } of cluster.machines) virtual.startFailure = broken;
    machine.killDaemon();
    await cluster.run(100);
    machine.guest('web').exit(true, 'the guest switched itself off');
    await cluster.run(15_000);
    machine.virtual.recoverMs = 1500;
    await machine.boot();
    await cluster.run(5000);
    for (const { virtual } of cluster.machines) virtual.startFailure = null;
    await cluster.run(60_000);
    expect(cluster.boots('web')).toBe(1);
  },
);

it('can be switched off while its guest, which has crashed, is being ended', async () => {
  const cluster = await clusterWithGuest(4, 'host-3');
  const { manager } = cluster.machine('host-1');
  const { kill } = GuestHandle.prototype;
  mustBeCalled(vi.spyOn(GuestHandle.prototype, 'kill')).mockImplementation(async function (
    this: GuestHandle,
  ) {
    // It takes a while to give much memory back.
    await new Promise<void>((resolve) => void cluster.world.time.after(3000, resolve));
    return kill.call(this);
  });
  cluster.machine('host-3').guest('web').panic();
  await cluster.run(1000);
  await cluster.wait(manager.stopVm('web', { force: false }));
  await cluster.run(30_000);
  expect(cluster.boots('web')).toBe(1);
  expect(manager.vm('web')).toMatchObject({ power: 'off', protection: { status: 'unprotected' } });
});

it.each(['host-1', 'host-5'])(
  'stays off when its guest did so while its daemon was away (%s)',
  async (on) => {
    const cluster = await clusterWithGuest(5, on);
    const machine = cluster.machine(on);
    machine.killDaemon();
    await cluster.run(100);
    machine.guest('web').exit(true, 'the guest switched itself off');
    await machine.boot();
    await cluster.run(30_000);
    expect(cluster.boots('web')).toBe(1);
    expect(cluster.machine('host-2').manager.vm('web').power).toBe('off');
  },
);

it.each(firstOf(1, ['host-5', 'host-1']))('and while it can not record that (%s)', async (on) => {
  const cluster = await clusterWithGuest(5, on);
  const machine = cluster.machine(on);
  machine.killDaemon();
  await cluster.run(100);
  machine.guest('web').exit(true, 'the guest switched itself off');
  const others = ['host-1', 'host-2', 'host-3', 'host-4', 'host-5'].filter((host) => host !== on);
  cluster.world.partition('storage', [[on], others]);
  await machine.boot();
  await cluster.run(15_000);
  expect(cluster.boots('web')).toBe(1);
  cluster.world.heal('storage');
  await cluster.until(() => cluster.machine('host-2').manager.vm('web').power === 'off', 30_000);
  await cluster.run(30_000);
  expect(cluster.boots('web')).toBe(1);
});

it('and where its daemon ends before that could be recorded', async () => {
  const cluster = await clusterWithGuest(5, 'host-5');
  const machine = cluster.machine('host-5');
  cluster.world.partition('storage', [['host-5'], ['host-1', 'host-2', 'host-3', 'host-4']]);
  await cluster.run(500);
  await cluster.wait(machine.manager.stopVm('web', { force: true }));
  machine.killDaemon();
  await cluster.run(200);
  await machine.boot();
  await cluster.run(5000);
  cluster.world.heal('storage');
  await cluster.until(() => cluster.machine('host-2').manager.vm('web').power === 'off', 30_000);
  await cluster.run(30_000);
  expect(cluster.boots('web')).toBe(1);
});

it.each(firstOf(1, [6000, 20_000]))(
  'stays off when its guest did so on a host without its storage network, which is switched off %i ms later',
  async (ms) => {
    const cluster = await clusterWithGuest(5, 'host-5');
    cluster.world.partition('storage', [['host-5'], ['host-1', 'host-2', 'host-3', 'host-4']]);
    await cluster.run(500);
    cluster.machine('host-5').guest('web').exit(true, 'the guest switched itself off');
    await cluster.run(ms);
    cluster.machine('host-5').crash();
    await cluster.run(60_000);
    expect(cluster.boots('web')).toBe(1);
  },
);

it.each(firstOf(2, [1000, 3900, 3000, 4500]))(
  'can be switched off in the middle of its failover (%i ms after)',
  async (ms) => {
    const cluster = await clusterWithGuest(4, 'host-4');
    const { manager } = cluster.machine('host-2');
    cluster.machine('host-4').crash();
    await cluster.run(ms);
    await cluster.wait(manager.stopVm('web', { force: false }));
    await cluster.run(30_000);
    expect(cluster.running('web')).toEqual([]);
    expect(manager.vm('web')).toMatchObject({
      power: 'off',
      protection: { status: 'unprotected' },
    });
  },
);

it('stays off though HA has tried in vain to start it before its power-off could be recorded', async () => {
  const cluster = await clusterWithGuest(5, 'host-5');
  const others = cluster.machines.slice(0, 4);
  for (const { virtual } of others) virtual.startFailure = broken;
  cluster.world.partition('storage', [['host-5'], others.map(({ name }) => name)]);
  await cluster.run(12_000);
  await cluster.wait(cluster.machine('host-5').manager.stopVm('web', { force: true }));
  await cluster.run(1000);
  cluster.world.heal('storage');
  await cluster.run(5000);
  for (const { virtual } of others) virtual.startFailure = null;
  await cluster.run(60_000);
  expect(cluster.boots('web')).toBe(1);
  expect(cluster.machine('host-1').manager.vm('web').power).toBe('off');
});

it.each(['loses its power', 'is cut off'])(
  'stays off though who records that for its host %s half-way',
  async (how) => {
    const cluster = await clusterWithGuest(6, 'host-6');
    // It reaches no voter, and hears of changes by the others.
    const voters = ['host-1', 'host-2', 'host-3'];
    for (const voter of voters) {
      cluster.world.block('storage', 'host-6', voter);
      cluster.world.block('storage', voter, 'host-6');
    }
    await cluster.run(500);
    let isOver = false;
    cluster.world.observe({
      reached(machine, { at }) {
        if (isOver || at !== 'lock.taken') return;
        isOver = true;
        if (how === 'is cut off') cluster.world.isolate('storage', machine.name);
        else machine.cutPower();
      },
    });
    cluster.machine('host-6').guest('web').exit(true, 'the guest switched itself off');
    await cluster.run(60_000);
    expect(isOver).toBe(true);
    expect(cluster.boots('web')).toBe(1);
  },
);

it('runs on where HA has started it before its power-off could be recorded, which is told', async () => {
  const cluster = await clusterWithGuest(5, 'host-5');
  const { manager, events } = cluster.machine('host-5');
  cluster.world.partition('both', [['host-5'], ['host-1', 'host-2', 'host-3', 'host-4']]);
  await cluster.run(500);
  await cluster.wait(manager.stopVm('web', { force: true }));
  await cluster.until(() => cluster.running('web').length === 1, 20_000);
  cluster.world.heal('both');
  await cluster.run(5000);
  expect(cluster.running('web')).toHaveLength(1);
  expect(events.at(-1)?.text).toMatch(
    /^VM web was powered off on this host, but host-\d restarted it before/,
  );
});

it('can be switched off by who hears its host only', async () => {
  const cluster = await clusterWithGuest(5, 'host-5');
  const { manager } = cluster.machine('host-1');
  cluster.world.partition('ha', [
    ['host-5', 'host-4'],
    ['host-1', 'host-2', 'host-3'],
  ]);
  await cluster.run(5000);
  const refused = manager.stopVm('web', { force: true });
  await expect(cluster.wait(refused)).rejects.toThrow(
    'host-5, which is unreachable from this host',
  );
  expect(cluster.running('web')).toEqual(['host-5']);
  await cluster.wait(cluster.machine('host-4').manager.stopVm('web', { force: true }));
  expect(cluster.running('web')).toEqual([]);
});

it('is not told to be switched off by who has just been cut off from its host', async () => {
  const cluster = await clusterWithGuest(3, 'host-1');
  const { manager } = cluster.machine('host-2');
  cluster.world.partition('both', [['host-2'], ['host-1', 'host-3']]);
  await cluster.run(200);
  const stop = manager.stopVm('web', { force: false });
  await expect(cluster.wait(stop)).rejects.toThrow('cannot be marked as powered off now');
  expect(cluster.running('web')).toEqual(['host-1']);
});

it('nor by who had it before', async () => {
  const cluster = await clusterWithGuest(4, 'host-4', { isolationResponse: 'kill' });
  const { manager } = cluster.machine('host-4');
  const others = ['host-1', 'host-2', 'host-3'];
  cluster.world.partition('storage', [['host-4'], others]);
  await cluster.until(() => cluster.running('web').some((host) => host !== 'host-4'), 20_000);
  await cluster.run(5000);
  cluster.world.partition('ha', [['host-4'], others]);
  await cluster.run(200);
  const stop = manager.stopVm('web', { force: false });
  await expect(cluster.wait(stop)).rejects.toThrow('cannot be marked as powered off now');
  expect(cluster.running('web')).toHaveLength(1);
});

it('can be switched off while HA tries in vain to start it', async () => {
  const cluster = await clusterWithGuest(4, 'host-4');
  for (const machine of cluster.machines) machine.virtual.startFailure = broken;
  const { manager } = cluster.machine('host-1');
  cluster.machine('host-4').crash();
  await cluster.until(() => manager.status().waiting.some((one) => one.reason === 'retry'), 30_000);
  await cluster.wait(manager.stopVm('web', { force: false }));
  for (const machine of cluster.machines) machine.virtual.startFailure = null;
  await cluster.run(400_000); // longer than HA ever pauses
  expect(cluster.boots('web')).toBe(1);
  expect(manager.vm('web')).toMatchObject({ power: 'off', protection: { status: 'unprotected' } });
  await expect(cluster.wait(manager.stopVm('web', { force: false }))).rejects.toThrow('not run');
  await cluster.wait(manager.startVm('web', {}));
  expect(cluster.boots('web')).toBe(2);
});

it('can be switched off though HA has taken its lock before the end of its protection was recorded', async () => {
  const cluster = await clusterWithGuest(4, 'host-4');
  for (const { virtual } of cluster.machines) virtual.startFailure = broken;
  const two = cluster.machine('host-2');
  cluster.machine('host-4').crash();
  await cluster.until(() => two.manager.status().waiting[0]?.reason === 'retry', 30_000);
  for (const { virtual } of cluster.machines) virtual.startFailure = null;
  let isCut = false;
  cluster.world.observe({
    reached(machine, { at }) {
      if (isCut || at !== 'lock.taken' || machine !== two.virtual) return;
      isCut = true;
      cluster.world.partition('storage', [['host-2'], ['host-1', 'host-3']]);
    },
  });
  const stopped = two.manager.stopVm('web', { force: true });
  await cluster.until(() => cluster.running('web').length === 1, 7000);
  expect(isCut).toBe(true);
  cluster.world.heal('storage');
  expect(await cluster.wait(stopped)).toMatchObject({ power: 'off' });
  await cluster.run(30_000);
  expect(cluster.running('web')).toEqual([]);
  expect(two.manager.vm('web').protection.status).toBe('unprotected');
});

it.each(firstOf(1, [10, 0, 30]))(
  'runs as its host knows when it is started while it is switched off (after %i ms)',
  async (ms) => {
    const cluster = await clusterWithGuest(4, 'host-4', {
      disks: [{ path: '/mnt/nfs/web.img', unfenced: true }],
    });
    const { manager } = cluster.machine('host-2');
    for (const { virtual } of cluster.machines) virtual.startFailure = broken;
    cluster.machine('host-4').crash();
    const master = cluster.machine('host-1').manager;
    await cluster.until(() => master.status().waiting[0]?.reason === 'retry', 30_000);
    await cluster.run(3000);
    for (const { virtual } of cluster.machines) virtual.startFailure = null;
    cluster.machine('host-2').virtual.pathLookMs = 60;
    const stopped = manager.stopVm('web', { force: false });
    await cluster.run(ms);
    const start = manager.startVm('web', { on: hostId('host-2') }).then(
      () => 1,
      () => 0,
    );
    await cluster.wait(stopped);
    const guests = await cluster.wait(start);
    await cluster.run(30_000);
    expect(cluster.running('web')).toHaveLength(guests);
    expect(manager.vm('web').power).toBe(guests === 1 ? 'running' : 'off');
  },
);

describe('what a cut-off host has of a VM that others have removed', () => {
  const others = ['host-1', 'host-2', 'host-3', 'host-4'];

  async function remove(cluster: Cluster, afterMs = 0): Promise<void> {
    const { manager } = cluster.machine('host-1');
    await cluster.run(15_000 + afterMs); // its lease is over
    await cluster.wait(manager.removeVm('web'));
    cluster.world.heal('both');
  }

  async function isForgotten(cluster: Cluster): Promise<void> {
    const { manager } = cluster.machine('host-1');
    const host = () => manager.hosts().find(({ name }) => name === 'host-5');
    await cluster.until(() => host()?.state === 'connectedToMaster' && host()?.vms === 0, 30_000);
    expect(cluster.machine('host-5').guests.size).toBe(0);
  }

  // It may ask the voters before it hears that the VM is gone, or after.
  it.each(firstOf(2, [0, 400, 200, 600, 800]))(
    'takes no room any more: one that was switched off (%i)',
    async (ms) => {
      const cluster = await clusterWithGuest(5, 'host-5', { protected: false });
      cluster.world.partition('both', [['host-5'], others]);
      await cluster.run(500);
      await cluster.wait(cluster.machine('host-5').manager.stopVm('web', { force: true }));
      await remove(cluster, ms);
      await isForgotten(cluster);
    },
  );

  it('and a guest, where its daemon was away and does not know the VM', async () => {
    const cluster = await clusterWithGuest(5, 'host-5', { protected: false });
    cluster.machine('host-5').killDaemon();
    await remove(cluster);
    await cluster.machine('host-5').boot();
    await isForgotten(cluster);
  });
});
