// Whether a VM would survive a host failure now, and the two words for it that the CLI and the web UI share.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { safetyWord, stateWord } from '../../../../src/model/vm/vm-words.ts';
import { WebOnCeph } from '../ceph/web-on-ceph.ts';
import { GiB, MiB, WhyCluster } from './fixture.ts';

/** The state, the protection and the answer of each VM. The list and the single VM must agree. */
async function glance(cluster: WhyCluster, via = cluster.via): Promise<Record<string, string>> {
  const lines: Record<string, string> = {};
  for (const vm of await cluster.wait(cluster.at(via).listVms())) {
    expect((await cluster.wait(cluster.at(via).showVm(vm.name))).survival).toEqual(vm.survival);
    const words = [stateWord(vm), safetyWord(vm)].map(([text, tone]) => `${text} (${tone})`);
    lines[vm.name] = `${words.join(', ')}, ${vm.survival?.survives}: ${vm.survival?.text}`;
  }
  return lines;
}

it('answers for each kind of VM in a healthy cluster, and with HA disarmed', async () => {
  const cluster = await WhyCluster.started({ hosts: 3 });
  await cluster.addVm('web', 1);
  await cluster.addVm('bare', 1, { protected: false });
  await cluster.addVm('single', 1, { policy: 'single', hosts: [hostId('host-2')] });
  await cluster.addVm('pinned', 1, { affinity: { hosts: ['host-1'], required: true } });
  await cluster.addVm('shared', 1, { disks: [{ path: '/nfs4/a.img', format: 'raw' }] });
  await cluster.addVm('idle', null);
  await cluster.addVm('gold', null);
  await cluster.wait(cluster.at().changeVm('gold', { template: true }));
  await cluster.run(1000);
  expect(await glance(cluster)).toEqual({
    web: 'running (good), protected (good), true: if host-1 fails, HA restarts it on another host, and its disks survive 1 host failure',
    bare: 'running (good), unprotected (neutral), false: HA is disabled for it, so it stays off if host-1 fails',
    single:
      'running (good), not redundant (warning), false: disk0 has a single copy; losing host-2 would lose its data',
    pinned:
      'running (good), no failover (danger), false: if host-1 fails, its rules or its hardware allow no other host',
    shared:
      'running (good), protected (good), true: if host-1 fails, HA restarts it on another host, and its disks survive if its shared storage does',
    idle: 'powered off (neutral), protected when it runs (neutral), true: it is not running, and its disks survive 1 host failure',
    gold: 'template (neutral), redundant (good), true: a template does not run, and its disks survive 1 host failure',
  });
  await cluster.wait(cluster.at().ha.disarm({}));
  expect((await glance(cluster))['web']).toBe(
    'running (good), HA disarmed (warning), false: HA is disarmed, so it stays down if host-1 fails',
  );
});

it('tells the VMs that are down or have no failover from those that only lack a copy', async () => {
  const cluster = await WhyCluster.started({ hosts: 3 });
  await cluster.addVm('web', 1);
  await cluster.addVm('bare', 1, { protected: false });
  await cluster.addVm('pinned', 2, { affinity: { hosts: ['host-2'], required: true } });
  for (const number of [1, 2, 3])
    await cluster.addVm(`big${number}`, number, { memoryBytes: 5 * GiB });
  const full = await cluster.why('big1');
  expect(full.summary).toBe(
    'VM big1 is running on host-1, but HA could not restart it if host-1 failed.',
  );
  expect((await glance(cluster))['big1']).toBe(
    'running (good), no failover (danger), false: if host-1 fails, no other host in service has enough free memory for it',
  );
  cluster.machine('host-1').crash();
  await cluster.run(8000);
  expect(await glance(cluster)).toMatchObject({
    web: 'running (good), degraded (warning), false: disk0 has 1 of 2 copies; losing host-2 would lose its data',
    pinned: expect.stringContaining('running (good), no failover (danger)'),
    big1: 'down (danger), awaits restart (danger), false: it is down already',
    bare: 'down (danger), unprotected (neutral), false: it is down already',
  });
});

it('says yes for a degraded VM that has a copy to spare', async () => {
  const cluster = await WhyCluster.started({ hosts: 5 });
  const hosts = cluster.machines.map(({ name }) => name);
  await cluster.addVm('web', 2, { policy: 'mirror-3', hosts, disks: [{ sizeBytes: MiB }] });
  cluster.machine('host-1').crash();
  await cluster.run(6000);
  expect((await glance(cluster))['web']).toMatch(/^running \(good\), degraded \(warning\), true/);
});

it('calls no VM and no host down from the small side of a split', async () => {
  const cluster = await WhyCluster.started({ hosts: 3 });
  await cluster.addVm('web', 1);
  cluster.world.isolate('ha', 'host-3');
  cluster.world.isolate('storage', 'host-3');
  await cluster.run(8000);
  expect((await glance(cluster, 3))['web']).toMatch(/^unknown \(warning\), unknown from here/);
  expect((await cluster.why('web', 3)).summary).toBe(
    'VM web is down, or runs out of sight of host-3: host-3 cannot reach host-1, host-2, so its configuration cannot be read.',
  );
});

it('promises no failover to a VM that competes for the last room', async () => {
  const cluster = await WhyCluster.started({ hosts: 3 });
  for (const number of [2, 3])
    await cluster.addVm(`big${number}`, number, { memoryBytes: 5 * GiB });
  for (const name of ['a', 'b', 'c']) await cluster.addVm(name, 1, { memoryBytes: 2 * GiB });
  await cluster.addVm('first', 1, { priority: 'high' });
  const { a, b, c, first } = await glance(cluster);
  const fails = 'if host-1 fails, not all of its VMs fit on the other hosts, and this one';
  const maybe = `running (good), may lack room (warning), null: ${fails} may stay down`;
  expect([a, b, c].map(String).sort()).toEqual([
    maybe,
    maybe,
    `running (good), no failover (danger), false: ${fails} is likely to stay down`,
  ]);
  expect(first).toContain('protected (good), true');
});

it('leaves the redundancy of a disk on Ceph to Ceph', async () => {
  const { cluster, manager } = await WebOnCeph.running();
  expect((await cluster.wait(manager.showVm('web'))).survival).toMatchObject({
    survives: true,
    text: expect.stringMatching(/its disks survive if Ceph storage \w+ does$/),
  });
});
