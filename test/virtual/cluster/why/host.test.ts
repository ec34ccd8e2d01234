// `host why` says who sees a host, and why it takes no VMs or no data.

import { expect, it } from 'vitest';
import { thisBuild } from '../../../../src/model/feature-level.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { threeHosts } from '../vm/support.ts';
import { commandsOf, GiB, WhyCluster } from './fixture.ts';

it('blames the host that is cut off, whichever host is asked', async () => {
  const cluster = await WhyCluster.started({ hosts: 3 });
  cluster.world.isolate('storage', 'host-3');
  await cluster.run(4000);
  for (const via of [1, 3]) {
    expect(await cluster.whyHost(3, via)).toMatchObject({
      reason: 'storage-partition',
      haNetwork: { seenBy: ['host-1', 'host-2'], notSeenBy: [] },
      storageNetwork: { seenBy: [], notSeenBy: ['host-1', 'host-2'] },
    });
    expect(await cluster.whyHost(2, via)).toMatchObject({
      takesVms: 'yes',
      findings: [{ reason: 'healthy' }, { reason: 'peer-partitioned', hosts: ['host-3'] }],
    });
  }
  expect(await cluster.wait(cluster.at(3).why.networks())).toMatchObject({
    ha: { partitions: [['host-1', 'host-2', 'host-3']], unknown: [] },
    storage: { partitions: [['host-1', 'host-2'], ['host-3']], unknown: [] },
  });
  cluster.world.isolate('ha', 'host-3');
  await cluster.run(5000);
  expect(await cluster.wait(cluster.at(3).why.networks())).toMatchObject({
    hosts: [{ hasAnswered: false }, { hasAnswered: false }, { hasAnswered: true }],
    storage: { partitions: [['host-3']], unknown: ['host-1', 'host-2'] },
  });
  expect(await cluster.whyHost(3, 3)).toMatchObject({
    state: 'networkIsolated',
    reason: 'isolated',
  });
  const unseen = await cluster.whyHost(2, 3);
  expect(unseen.reason).toBe('unreachable');
  expect(commandsOf(unseen).join()).not.toContain('remove');
  expect(await cluster.whyHost(3, 1)).toMatchObject({
    state: 'hostDown',
    findings: [{ reason: 'down', since: expect.any(Number) }],
  });
  await expect(cluster.whyHost(4)).rejects.toMatchObject({ code: 'unknown-host' });
});

it('explains a witness, maintenance, and a partition of the HA network', async () => {
  const cluster = await WhyCluster.started({ hosts: 3, witnesses: ['host-3'] });
  expect(await cluster.whyHost(3)).toMatchObject({ reason: 'witness', takesData: 'no' });
  await cluster.wait(cluster.at().maintenance.set('host-1', { on: true }));
  const drained = await cluster.whyHost(1);
  expect(drained).toMatchObject({ reason: 'maintenance', takesVms: 'no', takesData: 'limited' });
  await cluster.follow(drained, 'maintenance off');
  expect(await cluster.whyHost(1)).toMatchObject({ reason: 'healthy', takesVms: 'yes' });
  cluster.world.isolate('ha', 'host-1');
  await cluster.run(5000);
  expect(await cluster.whyHost(1)).toMatchObject({
    state: 'networkPartitionedFromMaster',
    findings: [{ reason: 'ha-partition', since: expect.any(Number) }],
  });
});

it('explains a quarantine', async () => {
  const cluster = await WhyCluster.started({ hosts: 3 });
  cluster.world.dropLargeFrames('storage', hostId('host-3'));
  await cluster.until(() => cluster.at().hosts()[2]?.quarantine != null, 60_000);
  expect(await cluster.whyHost(3)).toMatchObject({
    takesVms: 'limited',
    findings: [{ reason: 'quarantined', actions: [{ text: expect.stringContaining('MTU') }] }],
  });
});

it('names an older release', async () => {
  const cluster = await WhyCluster.started({ hosts: 3, isLastRelease: true });
  const upgraded = cluster.machine('host-2');
  upgraded.killDaemon();
  upgraded.virtual.build = thisBuild;
  await upgraded.boot();
  await cluster.run(4000);
  expect((await cluster.whyHost(1)).reason).toBe('older-release');
  expect((await cluster.whyHost(2)).reason).toBe('healthy');
});

it('explains failed and full devices, and a failed store', async () => {
  const devices = [{ name: 'nvme', class: 'fast', diskBytes: GiB }] as const;
  const cluster = await WhyCluster.started({ hosts: 3, devices });
  const { virtual, disk } = cluster.machine('host-3');
  virtual.device('nvme').disk.isFailed = true;
  await cluster.until(() => cluster.at().hosts()[2]?.devices[1]?.problem != null, 30_000);
  expect(await cluster.whyHost(3)).toMatchObject({ reason: 'device-failed', takesData: 'yes' });
  disk.isFull = true;
  await cluster.until(() => cluster.at().hosts()[2]?.devices[0]?.fill === 'full', 30_000);
  expect(await cluster.whyHost(3)).toMatchObject({
    takesData: 'no',
    findings: [{}, { reason: 'device-full' }, { reason: 'directory-unwritable' }],
  });
  disk.isFailed = true;
  await cluster.until(() => cluster.at().hosts()[2]?.storage === 'failed', 60_000);
  expect(await cluster.whyHost(3)).toMatchObject({ reason: 'store-failed', takesVms: 'no' });
});

it('explains a host without KVM, and its shutdown', async () => {
  const cluster = await threeHosts([{}, { accelerator: 'tcg', fallbackReason: 'no /dev/kvm' }, {}]);
  const ask = () => cluster.wait(cluster.machine('host-1').manager.why.host('host-2'));
  expect(await ask()).toMatchObject({ reason: 'emulating', takesVms: 'limited' });
  await cluster.wait(cluster.machine('host-2').manager.shutdown.host());
  expect(await ask()).toMatchObject({ reason: 'shutting-down', takesVms: 'no' });
});
