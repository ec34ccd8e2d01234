// Trouble in Ceph makes guests wait. One is restarted only on a host that has shown that it can do what its own cannot.

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { VirtualProber } from '../../../../src/simulator/world/ceph/prober.ts';
import { groupCount, secondPool } from '../../../../src/simulator/world/ceph/rados.ts';
import { MiB, onCeph, quickHang, storage, WebOnCeph } from './web-on-ceph.ts';

const secondGroups = Array.from({ length: groupCount }, (_, group) => secondPool + group);

/** No I/O of its guest shows that it is well. */
async function idleWeb(): Promise<WebOnCeph> {
  const web = await WebOnCeph.empty();
  web.cluster.workload.intervalMs = 600_000;
  await web.cluster.runWeb({ disks: [onCeph] });
  return web;
}

describe('a silent placement group, which the hosts notice one after the other', () => {
  it.each([0, 10_000, 20_000])('moves no idle guest, if it begins after %d ms', async (afterMs) => {
    const web = await idleWeb();
    await web.cluster.run(afterMs);
    web.ceph.rados.setGroupsSilent([groupCount], true);
    await web.cluster.run(50_000);
    expect(web.warnings()).toEqual([expect.stringMatching(/^storage-unavailable: .* group 1\.8/)]);
    expect([web.events('vm.evacuating'), web.cluster.running('web')]).toEqual([[], ['host-1']]);
  });

  it('does not get a guest that waits for it killed as hung', async () => {
    const web = await WebOnCeph.running([onCeph], quickHang);
    const groups = [...web.ceph.images.values()].map(({ headerGroup }) => headerGroup);
    for (const _ of [1, 2, 3]) {
      web.ceph.rados.setGroupsSilent(groups, true);
      await web.cluster.run(20_000);
      expect(web.events('vm.silent').length).toBeGreaterThan(0);
      web.ceph.rados.setGroupsSilent(groups, false);
      await web.cluster.run(3000);
    }
    await web.expectUndisturbed();
  });

  it('keeps the guests of a host that is cut off from Ceph there', async () => {
    const web = await WebOnCeph.running();
    web.ceph.rados.setGroupsSilent([groupCount], true);
    web.ceph.rados.cut('host-1');
    await web.cluster.run(30_000);
    expect(web.events('vm.evacuating')).toEqual([]);
    web.ceph.rados.setGroupsSilent([groupCount], false);
    await web.restarted(20_000);
  });
});

it.each([false, true])(
  'a quarantined host gives a guest up unless a group is silent: %s',
  async (isSilent) => {
    const web = await WebOnCeph.running();
    const { cluster, ceph } = web;
    // The group falls silent with the first full probe, so that no host has announced it before.
    const probe = Reflect.get(VirtualProber.prototype, 'probe');
    const spy = vi.spyOn(VirtualProber.prototype, 'probe').mockImplementation(function (
      this: VirtualProber,
      ...args
    ) {
      if (isSilent && args[2] !== undefined) ceph.rados.setGroupsSilent([groupCount], true);
      return probe.apply(this, args);
    });
    onTestFinished(() => spy.mockRestore());
    cluster.world.dropLargeFrames('storage', cluster.machine('host-1').name);
    await cluster.run(40_000);
    expect(web.events('host.quarantined')).not.toEqual([]);
    expect(web.events('vm.evacuating')).toHaveLength(isSilent ? 0 : 1);
    expect(cluster.running('web').includes('host-1')).toBe(isSilent);
  },
);

it('a guest waits for its data pool, and VMs without data there still start', async () => {
  const web = await WebOnCeph.running([onCeph], quickHang);
  const { cluster, ceph, manager } = web;
  ceph.useSecondPool('data');
  ceph.rados.setGroupsSilent(secondGroups, true);
  await cluster.run(40_000);
  expect((await web.why()).summary).toContain('pool second');
  await cluster.wait(manager.createVm({ name: 'db', memoryBytes: 96 * 2 ** 20, disks: [onCeph] }));
  await cluster.wait(manager.startVm('db', {}));
  ceph.rados.setGroupsSilent(secondGroups, false);
  await web.expectUndisturbed();
});

it('a guest leaves a host that is cut off from Ceph, although its other disk completes I/O', async () => {
  const web = await WebOnCeph.empty();
  web.cluster.workload.usesFirstOnly = true;
  await web.cluster.runWeb({ disks: [{ sizeBytes: MiB, storage: 'builtin' }, onCeph] });
  web.ceph.rados.cut('host-1');
  await web.cluster.run(8000);
  await web.writes();
  await web.restarted(25_000);
  expect(web.events('vm.evacuating')).toHaveLength(1);
});

describe('a host that has lost only the monitors', () => {
  it('keeps an idle guest', async () => {
    const web = await idleWeb();
    web.ceph.rados.cut('host-1', 'monitors');
    await web.cluster.run(40_000);
    expect(web.warnings()).toEqual([expect.stringMatching(/^storage-unreachable: host-1/)]);
    expect(web.events('vm.evacuating')).toEqual([]);
  });

  it('keeps a guest that completes I/O, although its new daemon cannot ask the OSDs', async () => {
    const web = await WebOnCeph.running();
    web.ceph.rados.cut('host-1', 'monitors');
    web.cluster.machine('host-1').killDaemon();
    await web.cluster.machine('host-1').boot();
    await web.cluster.run(40_000);
    await web.expectUndisturbed();
  });
});

describe('after the monitors were replaced', () => {
  async function replaced(): Promise<WebOnCeph> {
    const web = await WebOnCeph.running();
    web.ceph.rados.replaceMonitors();
    await web.cluster.run(5000);
    return web;
  }
  const confOf = async (web: WebOnCeph) =>
    (await web.cluster.wait(web.manager.storages.show(storage))).conf;

  it('a VM fails over, also to a daemon that has started since', async () => {
    const web = await replaced();
    for (const host of ['host-2', 'host-3']) {
      web.cluster.machine(host).killDaemon();
      await web.cluster.machine(host).boot();
      await web.cluster.run(5000);
    }
    expect(web.warnings()).toEqual([]);
    expect(await confOf(web)).toContain('mon_host = 10.0.3.1');
    web.cluster.machine('host-1').crash();
    await web.restarted(15_000);
  });

  it('a change of the key keeps the new addresses, and a new ceph.conf prevails', async () => {
    const web = await replaced();
    const change = (body: object) => web.cluster.wait(web.manager.storages.change(storage, body));
    expect((await change({ user: 'holdfast' })).conf).toContain('10.0.3.1');
    web.ceph.rados.setMonitors(true);
    await change({ conf: '[global]\nmon_host = mon.example.org\n' });
    await web.cluster.run(5000);
    expect(await confOf(web)).toContain('mon_host = mon.example.org');
  });
});
