// No guest that would have gone on is killed, and a sick one is a problem in the status.

import { afterEach, expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import type { Cluster } from '../../../support/cluster.ts';
import { disks, threeHosts } from './support.ts';

let cluster: Cluster;
afterEach(() => cluster.assertSafe());

const manager = () => cluster.machine('host-2').manager;
const guest = () => cluster.machine(cluster.running('web')[0]).guest('web');
const warnings = () =>
  manager()
    .status()
    .warnings.filter(({ code }) => /^vm-(hung|panicked|frozen|lacks)/.test(code));
const why = async () => JSON.stringify(await cluster.wait(manager().why.vm('web')));
const kills = () => cluster.machine('host-1').events.filter(({ type }) => type === 'vm.exited');

async function running(settings = {}): Promise<void> {
  cluster = await threeHosts();
  await cluster.runWeb({ disks, ...settings });
  await cluster.run(2000);
}

async function migrate(to: string): Promise<void> {
  const [{ id }] = await cluster.wait(manager().migrations.start('web', { to: hostId(to) }));
  await cluster.wait(manager().migrations.wait(id));
  expect(cluster.running('web')).toEqual([to]);
}

async function snapshotWith(agent): Promise<void> {
  guest().os.memory.agent = { hookMs: 10, diesAtThaw: false, ...agent };
  await cluster.wait(manager().snapshots.create('web', { name: 'nightly' }, null));
}

it.each([
  ['on its host', async () => {}],
  ['after a migration', () => migrate('host-3')],
])('spares a guest whose freeze hook is slow, %s', async (_, meanwhile) => {
  await running();
  await snapshotWith({ hookMs: 100_000 });
  await cluster.run(35_000);
  await meanwhile();
  await cluster.run(30_000);
  expect(await why()).toMatch(
    /Its silence is no hang for up to .*, because it was asked to freeze/,
  );
  await cluster.run(50_000);
  expect([cluster.boots('web'), warnings(), manager().vm('web').ready]).toEqual([1, [], true]);
  expect(await why()).not.toContain('no hang');
});

it.each([
  ['linux', 'running'],
  ['windows', 'frozen'],
])('waits longer for the freeze of Windows: %s, %s', async (os, state) => {
  await running({ os });
  await snapshotWith({ hookMs: 100_000 });
  await cluster.run(110_000);
  expect(await cluster.wait(manager().snapshots.list('web'))).toMatchObject([{ guest: state }]);
  expect(cluster.boots('web')).toBe(1);
});

it('reports a guest that may be frozen, wherever it runs, until it is thawed', async () => {
  await running();
  await snapshotWith({ diesAtThaw: true });
  await cluster.run(65_000);
  await migrate('host-3');
  await cluster.run(2000);
  expect(warnings()).toMatchObject([
    { code: 'vm-frozen', text: expect.stringContaining('may be frozen') },
  ]);
  expect(await why()).toContain('but its file systems may be frozen');
  guest().os.memory.agent = { hookMs: 0, diesAtThaw: false };
  await cluster.run(3000);
  expect(warnings()).toEqual([]);
});

it('lets a guest reboot by itself after a panic, and reports it until then', async () => {
  await running();
  guest().os.panic(10_000);
  await cluster.run(3000);
  expect(warnings()).toMatchObject([{ code: 'vm-panicked' }]);
  expect(await why()).toContain('but its guest has panicked');
  await cluster.run(60_000);
  expect([cluster.boots('web'), kills(), warnings()]).toEqual([1, [], []]);
});

it.each([{}, { whenHung: 'leave' }])(
  'restarts a guest that stays down after a panic, and tells the evidence: %o',
  async (settings) => {
    await running(settings);
    guest().os.panic(Number.POSITIVE_INFINITY);
    await cluster.until(() => cluster.boots('web') === 2, 30_000);
    await cluster.run(2000);
    const evidence = expect.stringContaining('it has panicked, and has done no disk I/O for 15 s');
    expect(kills()).toMatchObject([{ details: { cause: 'hung', evidence } }]);
    expect(await why()).toMatch(
      /host-1 killed its guest .* ago: its guest is hung: it has panicked/,
    );
  },
);

it('leaves such a guest alone if no restart would follow, and reports it', async () => {
  await running({ protected: false });
  guest().os.panic(Number.POSITIVE_INFINITY);
  await cluster.run(30_000);
  await migrate('host-3');
  await cluster.run(30_000);
  expect([cluster.boots('web'), kills()]).toEqual([1, []]);
  expect(warnings()).toMatchObject([
    { code: 'vm-hung', text: expect.stringContaining('has panicked') },
  ]);
});

it.each([
  [0, undefined],
  [Number.POSITIVE_INFINITY, 'VM web did not shut down in time, and was killed'],
])(
  'tells the user whether a stop was a kill: a guest that hangs for %d ms',
  async (ms, warning) => {
    await running({ protected: false, shutdownGraceMs: 5000 });
    if (ms > 0) guest().os.panic(ms);
    const stopped = await cluster.wait(manager().stopVm('web', { force: false }));
    expect([stopped.power, stopped.warning]).toEqual(['off', warning]);
  },
);

it('gives a guest back the disk that it lets go of after a refused removal and a migration', async () => {
  await running({ disks: [...disks, ...disks] });
  guest().os.keepDisks(Number.POSITIVE_INFINITY);
  const { id } = await cluster.wait(manager().removeDisk('web', 'disk1', null));
  await cluster.run(70_000);
  expect(await cluster.wait(manager().tasks.get(id))).toMatchObject({ state: 'failed' });
  await migrate('host-3');
  guest().os.endDelays();
  await cluster.until(() => !guest().diskNames.includes('disk1'), 5000);
  await cluster.until(() => guest().diskNames.includes('disk1'), 5000);
  expect(cluster.boots('web')).toBe(1);
});

it('gives a guest back the disk that it has let go of', async () => {
  await running({ disks: [...disks, ...disks] });
  const before = guest().diskNames;
  guest().hotplug.eject('disk1');
  await cluster.until(() => !guest().diskNames.includes('disk1'), 5000);
  await cluster.until(() => guest().diskNames.includes('disk1'), 5000);
  expect(guest().diskNames.toSorted()).toEqual(before);
});

it('frees the memory of a paused guest once its VM runs on the other side of a storage split', async () => {
  await running();
  const old = guest();
  cluster.world.partition('storage', [['host-1'], ['host-2', 'host-3']]);
  await cluster.until(() => old.state === 'paused', 10_000);
  await cluster.until(() => old.state === 'exited', 30_000);
  expect(cluster.running('web')).toHaveLength(1);
  const isFree = () =>
    manager()
      .hosts()
      .find(({ name }) => name === 'host-1').vms === 0;
  await cluster.until(isFree, 20_000);
});

it.each([
  [{ shutdownGraceMs: 3000 }, 3000],
  [{ os: 'windows' }, 600_000],
])('kills a guest that ignores the power button after its own time: %o', async (settings, ms) => {
  await running(settings);
  guest().isHung = true;
  const stopped = manager().stopVm('web', { force: false });
  await cluster.run(ms - 500);
  expect(cluster.running('web')).toEqual(['host-1']);
  await cluster.run(1000);
  expect(cluster.running('web')).toEqual([]);
  await cluster.wait(stopped);
});
