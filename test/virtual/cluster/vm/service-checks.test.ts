// Service checks: their states, what waits for them, and when they restart a guest.

import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { timelineOf } from '../../../../src/manager/cluster/history/timeline/timeline.ts';
import { hostId } from '../../../../src/model/ids.ts';
import type { Guest } from '../../../../src/ports/guests.ts';
import { GuestHandle } from '../../../../src/simulator/world/guest/guest-handle.ts';
import type { Cluster } from '../../../support/cluster.ts';
import { disks, MiB, threeHosts } from './support.ts';

let cluster: Cluster;
afterEach(() => cluster.assertSafe());

const checked = { checks: ['tcp:80'], checkIntervalMs: 1000, checkGraceMs: 6000 };
const manager = () => cluster.machine('host-2').manager;
const change = (wanted) => cluster.wait(manager().changeVm('web', wanted));
const state = () => manager().vm('web').service?.state;
const becomes = (wanted?: string) => cluster.until(() => state() === wanted, 15_000);
const guest = () => cluster.machine(cluster.running('web')[0]).guest('web');
const events = (type: RegExp) =>
  ['host-1', 'host-2', 'host-3']
    .flatMap((host) => cluster.machine(host).events)
    .filter((event) => event.vmName === 'web' && type.test(event.type))
    .sort((a, b) => a.at - b.at);

async function serving(settings = {}): Promise<void> {
  cluster = await threeHosts();
  await cluster.runWeb({ disks, ...checked, ...settings });
  await becomes('serving');
}

async function migrate(to: string): Promise<void> {
  const [{ id }] = await cluster.wait(manager().migrations.start('web', { to: hostId(to) }));
  await cluster.wait(manager().migrations.wait(id));
}

it('follow the definition of a running guest, and by default only report', async () => {
  cluster = await threeHosts();
  await cluster.runWeb({ disks });
  expect(state()).toBeUndefined();
  expect((await change(checked)).pending).toEqual([]);
  await becomes('serving');
  guest().isServiceBroken = true;
  await cluster.run(1900);
  expect(state()).toBe('serving');
  await cluster.run(12_000);
  expect([state(), cluster.boots('web')]).toEqual(['failing', 1]);
  guest().isServiceBroken = false;
  await becomes('serving');
  await migrate('host-3');
  await cluster.run(2000);
  await change({ checks: [] });
  await becomes(undefined);
  expect(events(/serv/)).toMatchObject([
    { type: 'vm.serving', details: { afterBoot: false } },
    { type: 'vm.serviceFailing' },
    { type: 'vm.serving' },
    { type: 'vm.serviceUnknown', details: { removed: true } },
  ]);
});

it.each([false, true])('hold back a dependant in a failover (broken: %s)', async (isBroken) => {
  await serving();
  await cluster.wait(
    manager().createVm({ name: 'app', memoryBytes: 64 * MiB, disks, after: ['web'] }),
  );
  await cluster.run(500);
  await cluster.machine('host-1').startVm('app');
  await cluster.run(1000);
  cluster.machine('host-1').crash();
  await cluster.until(() => cluster.running('web').length > 0, 15_000);
  guest().isServiceBroken = isBroken;
  await cluster.run(isBroken ? 5500 : 1500);
  expect([state(), cluster.running('app')]).toEqual(['starting', []]);
  await cluster.until(() => cluster.running('app').length > 0, 2500);
  const [outage] = timelineOf(events(/./) as never, { now: 0, isRunning: true } as never);
  expect(outage.parts.at(-1)?.name).toBe(isBroken ? 'guestReady' : 'service');
  if (!isBroken) expect(outage.durationMs - outage.downtimeMs).toBeGreaterThan(1900);
});

it.each(['passes its checks', 'sends frames', 'may send unseen'])(
  'a guest with a stuck agent and idle disks is not hung while it %s',
  async (sign) => {
    await serving();
    const stuck = guest();
    let frames = 0;
    const sentFrames = async () => (sign === 'sends frames' ? ++frames : null);
    const handle = GuestHandle.prototype as Guest;
    const undo = () => {
      vi.restoreAllMocks();
      delete handle.sentFrames;
    };
    onTestFinished(undo);
    if (sign === 'passes its checks') vi.spyOn(stuck, 'doesNothing', 'get').mockReturnValue(false);
    else handle.sentFrames = sentFrames;
    stuck.isHung = true;
    await cluster.run(90_000);
    expect([events(/vm.silent/).length, events(/vm.hung/)]).toEqual([1, []]);
    undo();
    await cluster.until(() => cluster.boots('web') === 2, 90_000);
  },
);

it('restart a guest that has opted in, as often as a hung one', async () => {
  await serving({ whenFailing: 'restart', whenHung: 'leave', checkGraceMs: 3000 });
  for (const boots of [2, 3, 4]) {
    guest().isServiceBroken = true;
    await cluster.until(() => cluster.boots('web') === boots, 60_000);
    await becomes('serving');
  }
  guest().isServiceBroken = true;
  await cluster.run(12_000);
  expect([state(), cluster.boots('web')]).toEqual(['failing', 4]);
  expect(events(/vm.hung/)[0].text).toContain('fails its service check and will not be restarted');
  const [outage] = timelineOf(events(/./) as never, { now: 0, isRunning: true } as never);
  expect(outage.restart?.finding).toBe('serviceFailed');
  expect(outage.restart?.evidence[0]).toContain('kept failing its service check');
  expect(events(/./).filter(({ text }) => /\b(hung|hangs)\b/.test(text))).toEqual([]);
});

it.each<[string, () => Promise<void>]>([
  ['a migration', () => migrate('host-3')],
  [
    "a daemon's restart",
    async () => {
      cluster.machine('host-1').killDaemon();
      await cluster.machine('host-1').boot();
    },
  ],
  [
    'a pause',
    async () => {
      const others = ['host-2', 'host-3'].map((host) => cluster.machine(host));
      for (const other of others) other.killDaemon();
      await cluster.run(10_000);
      expect(cluster.running('web')).toEqual([]);
      for (const other of others) await other.boot();
    },
  ],
  [
    'a freeze',
    async () => {
      guest().os.memory.agent = { hookMs: 10_000, diesAtThaw: false };
      await cluster.wait(manager().snapshots.create('web', { name: 'nightly' }, null));
    },
  ],
])('count the time to a restart anew after %s', async (_, disturb) => {
  await serving({ whenFailing: 'restart' });
  guest().isServiceBroken = true;
  await becomes('failing');
  await cluster.run(4000);
  await disturb();
  await cluster.run(4000);
  expect(events(/exited/)).toEqual([]);
  await cluster.until(() => events(/exited/).length > 0, 20_000);
  expect(events(/exited/)[0].text).toContain('its service check keeps failing');
});
