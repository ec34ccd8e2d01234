// Snapshots that remove themselves, and the warning of those that do not.

import { expect, it } from 'vitest';
import { upgradedCluster } from '../../../support/upgrades.ts';
import { expectWarningsInWhy } from '../../../support/warnings-in-why.ts';
import { MiB, webWithSnapshots } from './web-with-snapshots.ts';

const dayMs = 86_400_000;

async function expiring(isRunning: boolean) {
  const web = await webWithSnapshots(isRunning, { disks: [{ sizeBytes: MiB }] }, undefined, {
    writeIntervalMs: 1000,
  });
  const { cluster, other } = web;
  return {
    ...web,
    take: (name: string, expiresInMs: number, memory = false) =>
      web.done(web.snapshots().create('web', { name, expiresInMs, memory }, null)),
    set: (name: string, inMs: number | null) =>
      cluster.wait(other().snapshots.setExpiry('web', name, inMs)),
    rows: () => cluster.wait(other().snapshots.listAll()),
    untilLeft: (...names: string[]) =>
      cluster.until(() => web.listed().join() === names.map((it) => `${it} ready`).join(), 120_000),
    events: (type: string) =>
      cluster.machines.flatMap(({ host }) =>
        (host?.manager.events() ?? []).filter((one) => one.type === type).map(({ text }) => text),
      ),
  };
}

it.each([true, false])('removes only what was asked to expire (running: %s)', async (isRunning) => {
  const web = await expiring(isRunning);
  await web.create('stays');
  await web.take('brief', 30_000);
  const takenAtMs = web.cluster.now();
  expect(await web.rows()).toMatchObject([
    { name: 'stays', expiresInMs: null },
    { name: 'brief', expiresInMs: expect.closeTo(30_000, -4) },
  ]);
  await web.untilLeft('stays');
  expect(web.cluster.now() - takenAtMs).toBeGreaterThan(29_000);
  expect(web.events('snapshot.expired')).toEqual([
    'Snapshot brief of VM web has expired, and is being removed',
  ]);
  await (isRunning ? web.writes() : web.start());
});

it('removes none early when clocks jump and the master changes', async () => {
  const web = await expiring(false);
  const { cluster } = web;
  await web.take('a', dayMs);
  const [first, second] = cluster.machines;
  first?.virtual.setClock(400 * dayMs);
  second?.virtual.setClock(-400 * dayMs);
  await cluster.run(25_000);
  for (const { virtual } of cluster.machines) virtual.setClock(400 * dayMs);
  const master = cluster.machine(web.other().status().master ?? '');
  master.crash();
  await cluster.run(25_000);
  await master.boot();
  await cluster.run(25_000);
  const [row] = await web.rows();
  expect(row).toMatchObject({ state: 'ready', isOld: false });
  expect(row?.expiresInMs).toBeGreaterThan(dayMs - 100_000);
});

it('counts a new expiry from its change, and keeps a snapshot whose expiry is cleared', async () => {
  const web = await expiring(false);
  await web.take('cleared', 40_000);
  await web.take('renewed', 40_000);
  await web.create('later');
  await web.cluster.run(30_000);
  await web.set('cleared', null);
  await web.set('renewed', 40_000);
  await web.set('later', 1000);
  await web.cluster.run(35_000);
  expect(web.listed()).toEqual(['cleared ready', 'renewed ready']);
  await web.untilLeft('cleared');
  await expect(web.set('later', null)).rejects.toThrow('has no snapshot later');
});

it('waits for a reader of the snapshot, and for the restart after its host has failed', async () => {
  const web = await expiring(true);
  const { cluster, owner } = web;
  await web.take('a', 5000);
  const request = { disk: 'disk0', socket: 'a', snapshot: 'a', readOnly: true, onEnded() {} };
  await cluster.wait(owner.manager.serveDisk('web', request));
  await cluster.run(40_000);
  expect(await web.rows()).toMatchObject([{ state: 'ready', expiresInMs: 0 }]);
  expect(web.events('snapshot.expiryDelayed')).toEqual([]);
  owner.crash();
  await web.untilLeft();
  await web.writes();
});

it('says once why a removal is refused, and tries again', async () => {
  const web = await expiring(true);
  await web.take('a', 5000);
  await web.leaveRoom(-40 * MiB);
  await web.cluster.run(60_000);
  expect(web.listed()).toEqual(['a ready']);
  expect(web.events('snapshot.expiryDelayed')).toEqual([
    expect.stringContaining('which has room for'),
  ]);
  await web.leaveRoom(100 * MiB);
  await web.untilLeft();
});

it('stays while the recycle bin builds on it, or the VM is suspended with its memory', async () => {
  const web = await expiring(true);
  const { cluster, other } = web;
  await web.take('a', 20_000, true);
  await web.stop();
  await web.revert('a');
  await cluster.run(40_000);
  expect(await web.rows()).toMatchObject([{ expiresInMs: 0, keptFor: 'recycle-bin' }]);
  await cluster.wait(other().bin.purge('web'));
  await cluster.run(30_000);
  expect(await web.rows()).toMatchObject([{ state: 'ready', keptFor: 'suspended' }]);
  await web.start();
  await web.untilLeft();
});

it('warns of an old snapshot until it has an expiry', async () => {
  const web = await expiring(false);
  const { cluster, other } = web;
  const warnings = () =>
    other()
      .status()
      .warnings.filter(({ code }) => code === 'snapshot-old');
  await web.create('a');
  await web.create('b');
  await cluster.run(5000);
  expect(warnings()).toEqual([]);
  await cluster.wait(other().snapshots.setWarning(2000));
  expect(warnings().map(({ text }) => text)).toEqual([
    expect.stringMatching(/^Snapshot a of VM web is \d s old, .* 1 more old snapshot$/),
  ]);
  expect(await expectWarningsInWhy(cluster)).toContain('snapshot-old');
  await web.set('a', dayMs);
  expect((await web.rows()).map(({ isOld }) => isOld)).toEqual([false, true]);
  await cluster.wait(other().snapshots.setWarning(0));
  expect(warnings()).toEqual([]);
});

it('refuses an expiry until the upgrade is finished', async () => {
  const cluster = await upgradedCluster();
  await cluster.makeWeb({ disks: [{ sizeBytes: MiB }] });
  const { snapshots } = cluster.machine('host-1').manager;
  const requests = [
    () => snapshots.create('web', { expiresInMs: dayMs }, null),
    () => snapshots.setExpiry('web', 'snap1', dayMs),
    () => snapshots.setWarning(dayMs),
  ];
  for (const request of requests)
    await expect(cluster.wait<unknown>(request())).rejects.toThrow('needs feature level 8');
});
