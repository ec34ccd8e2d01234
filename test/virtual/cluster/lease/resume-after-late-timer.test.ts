// A host's timers are late by some milliseconds, as on any that is busy. At the deadline its guard stops the guest; its voters
// answer before the lease's timer: the lease goes on without a lapse, and so has the guest to.

import { expect, it, vi } from 'vitest';
import { Process } from '../../../../src/simulator/world/process.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { isLongRun } from '../../../support/effort.ts';

const lateMs = 20;

const inTime =
  'a lease that is extended between its deadline and its timer does not leave the guest standing';

/** The shorter delay lets the answer come before the guard's word that it has stopped the guest. */
it.each([0.2, 0.01])(`${inTime} (network: %d ms)`, async (minDelayMs) => {
  const cluster = await Cluster.started({ hosts: 3 });
  await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }] });
  const { manager } = cluster.machine('host-1');
  await cluster.until(() => manager.vm('web').protection.status === 'protected', 10_000);
  await cluster.run(5000);
  // The silence breaks no session: else the moment of the first answer is that of the next one.
  const delays = { minDelayMs, maxDelayMs: 2 * minDelayMs };
  Object.assign(cluster.world.storageNetwork.manners, { giveUpMs: 10_000, ...delays });
  const { after } = Process.prototype;
  const spy = vi.spyOn(Process.prototype, 'after').mockImplementation(function (
    this: Process,
    delayMs,
    callback,
  ) {
    return after.call(this, delayMs > 0 ? delayMs + lateMs : 0, callback);
  });
  const others = [cluster.machine('host-2'), cluster.machine('host-3')];
  for (const { virtual } of others) virtual.freezeDaemon();
  await cluster.until(() => cluster.running('web').length === 0, 10_000, 0.02);
  for (const { virtual } of others) virtual.thawDaemon();
  await cluster.run(isLongRun ? 600_000 : 20_000);
  spy.mockRestore();
  expect(cluster.points.filter(({ at }) => at === 'lease.lapsed')).toEqual([]);
  expect([manager.vm('web').power, manager.vm('web').note]).toEqual(['running', null]);
});
