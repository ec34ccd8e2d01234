// A stall of Ceph counts against no guest: neither for its watchdog, nor for its heartbeats, nor for its service checks.

import { describe, expect, it } from 'vitest';
import { groupCount } from '../../../../src/simulator/world/ceph/rados.ts';
import { MiB, onCeph, quickHang, WebOnCeph } from './web-on-ceph.ts';

async function running(settings: object) {
  const web = await WebOnCeph.empty(quickHang);
  await web.cluster.runWeb({ disks: [onCeph], ...settings });
  return {
    web,
    cluster: web.cluster,
    rados: web.ceph.rados,
    guest: web.cluster.machine('host-1').guest('web'),
  };
}

describe('a watchdog', () => {
  it.each([
    ['in a stall', 8000, 5000],
    ['before a probe has found the stall', 100, 12_000],
    ['just after a stall', 8000, -3000],
  ])('that expires %s is off, and restarts nothing', async (_, afterMs, leftMs) => {
    const { web, cluster, rados, guest } = await running({ watchdog: true });
    rados.freezeOsds(0, 1, 2);
    await cluster.run(afterMs);
    if (leftMs > 0) guest.expireWatchdog();
    await cluster.run(Math.max(0, leftMs));
    rados.thawOsds(0, 1, 2);
    await cluster.run(Math.max(0, -leftMs));
    if (leftMs < 0) guest.expireWatchdog();
    await cluster.run(8000);
    await web.expectUndisturbed();
    expect(web.warnings()).toEqual([expect.stringMatching(/^vm-watchdog-off/)]);
  });

  it('that expires while one group is silent is off, although HA would leave the guest alone', async () => {
    const { web, cluster, rados, guest } = await running({ watchdog: true, whenHung: 'leave' });
    rados.setGroupsSilent([groupCount], true);
    guest.expireWatchdog();
    await cluster.run(9000);
    rados.setGroupsSilent([groupCount], false);
    await cluster.run(5000);
    expect(web.warnings()).toEqual([expect.stringMatching(/^vm-watchdog-off/)]);
  });

  it('that expires while Ceph answers restarts the guest', async () => {
    const { cluster, guest } = await running({ watchdog: true });
    guest.isHung = true;
    guest.expireWatchdog();
    await cluster.until(() => cluster.boots('web') === 2, 5000);
    expect(cluster.running('web')).toHaveLength(1);
  });

  it('that expires while a write to the built-in store waits for space restarts nothing', async () => {
    const disks = [{ sizeBytes: MiB, storage: 'builtin' }];
    const { web, cluster, guest } = await running({ watchdog: true, disks });
    for (const { disk } of cluster.machines) disk.isFull = true;
    await cluster.run(12_000);
    guest.expireWatchdog();
    for (const { disk } of cluster.machines) disk.isFull = false;
    await cluster.run(8000);
    await web.expectUndisturbed();
  });
});

it('a guest is ready throughout a stall, and has its whole time for a heartbeat afterwards', async () => {
  const web = await WebOnCeph.running([onCeph], { ...quickHang, guestSilentAfterMs: 8000 });
  const { cluster, ceph } = web;
  const guest = cluster.machine('host-1').guest('web');
  ceph.rados.setFull(true);
  guest.isHung = true;
  await cluster.run(20_000);
  ceph.rados.setFull(false);
  await cluster.run(4000);
  expect(web.events('vm.silent')).toEqual([]);
  await cluster.until(() => cluster.boots('web') === 2, 20_000);
});

it.each([0, 8000, 16_000, 24_000])(
  'a service that fails for a silent group has its grace period afterwards (from %d ms)',
  async (afterMs) => {
    const checks = { checks: ['tcp:80'], checkIntervalMs: 1000, checkGraceMs: 8000 };
    const { web, cluster, rados, guest } = await running({ ...checks, whenFailing: 'restart' });
    await cluster.run(3000 + afterMs);
    rados.setGroupsSilent([groupCount], true);
    guest.isServiceBroken = true;
    await cluster.run(11_000);
    rados.setGroupsSilent([groupCount], false);
    await cluster.run(4000);
    guest.isServiceBroken = false;
    await cluster.run(3000);
    await web.expectUndisturbed();
  },
);
