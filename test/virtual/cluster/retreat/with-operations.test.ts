// The retreat of votes together with a removal, a cluster shutdown and shared storage.

import { expect, it } from 'vitest';
import type { Machine } from '../../../support/cluster.ts';
import { disks, home, loneNode, started, untilVoters, votersOf } from './support.ts';

it('keeps a VM removed when the store with its lone vote is put back', async () => {
  const { cluster, own, other, witness } = await loneNode();
  witness.crash();
  // No other host learns of these changes, or of their ballots.
  for (let turn = 0; turn < 5; turn += 1) {
    await cluster.wait(own.manager.stopVm('web', { force: true }));
    await own.startVm('web');
  }
  own.crash();
  own.disk.takeImage();
  own.virtual.replaceDisk();
  for (const machine of [own, other, witness]) await machine.boot();
  await cluster.run(8000);
  await cluster.wait(other.manager.removeVm('web'));
  await cluster.run(2000);
  const boots = cluster.boots('web');
  own.virtual.restoreDisk(own.virtual);
  await cluster.run(20_000);
  expect(cluster.machines.map(({ manager }) => manager.vms().length)).toEqual([0, 0, 0]);
  expect(cluster.boots('web')).toBe(boots);
});

it('keeps retreated votes through a cluster shutdown, for a start without another voter', async () => {
  const cluster = await started({ hosts: 5 });
  await cluster.runWeb({ disks });
  const [first, second, third, ...spares] = cluster.machines as Machine[];
  third.crash();
  await cluster.until(() => !/host-3|changing/.test(votersOf(cluster).join()), 20_000);
  const retreated = votersOf(cluster);
  await cluster.wait(first.manager.shutdown.cluster());
  await cluster.run(2000);
  expect(votersOf(cluster)).toEqual(retreated);
  for (const machine of [first, second, ...spares]) machine.crash();
  for (const machine of [first, ...spares]) await machine.boot();
  await cluster.run(8000);
  await cluster.wait(first.manager.shutdown.cancelCluster());
  await cluster.until(() => cluster.running('web').length === 1, 30_000);
});

it('returns a lone vote during a cluster shutdown when the other node answers', async () => {
  const { cluster, own, other } = await loneNode();
  await cluster.wait(own.manager.shutdown.cluster());
  await other.boot();
  await untilVoters(cluster, home, 3000);
});

it('pauses a cut-off guest that has a disk on shared storage', async () => {
  const cluster = await started({ hosts: 3, witnesses: ['host-3'] });
  await cluster.runWeb({ disks: [...disks, { path: '/mnt/nfs/web.img' }] });
  cluster.machine('host-2').crash();
  await cluster.run(8000);
  expect(votersOf(cluster)).toEqual([home]);
  cluster.world.isolate('both', cluster.machine('host-1').name);
  await cluster.run(4000);
  expect(cluster.running('web')).toEqual([]);
});

it.each([
  { inMaintenance: ['host-2'], isWitnessDown: true },
  { inMaintenance: ['host-2', 'host-3'], isWitnessDown: false },
])('returns a lone vote while $inMaintenance are in maintenance', async (row) => {
  const { cluster, own, other, witness } = await loneNode();
  for (const host of row.inMaintenance)
    await cluster.wait(own.manager.maintenance.set(host, { on: true, force: true }));
  if (row.isWitnessDown) witness.crash();
  await cluster.run(8000);
  await other.boot();
  await untilVoters(cluster, home);
  await cluster.until(() => cluster.ledger.disks()[0]?.inSync.length === 2, 20_000);
  await cluster.run(8000);
  expect(votersOf(cluster)).toEqual([home]);
  own.crash();
  if (row.isWitnessDown) await witness.boot();
  await cluster.wait(other.manager.maintenance.set(other.name, { on: false }));
  await cluster.until(() => other.isRunning('web'), 40_000);
});
