// A removal does not count on votes and replicas that may never come back.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, fastPolicy, GiB, MiB } from '../../../support/cluster.ts';

it('names what is lost with a witness beside a host that is off because its disk died', async () => {
  const cluster = await Cluster.started({ hosts: 5 });
  const hosts = ['host-2', 'host-3', 'host-1'].map(hostId);
  await cluster.makeWeb({ disks: [{ sizeBytes: 4 * MiB }], hosts });
  const { manager } = cluster.machine('host-4');
  cluster.machine('host-2').virtual.disk.isFailed = true;
  await cluster.run(20_000);
  for (const host of ['host-2', 'host-1']) cluster.machine(host).crash();
  await cluster.run(20_000);
  const said = await cluster.wait(manager.removeHost('host-1').then(() => 'removed', String));
  expect(said).toContain('Without host-1');
});

it('names what is lost with a host beside one whose disk was replaced', async () => {
  const cluster = await Cluster.started({ hosts: 5 });
  await cluster.makeWeb({ disks: [{ sizeBytes: 4 * MiB }] });
  const { manager } = cluster.machine('host-4');
  cluster.machine('host-1').crash(); // its disk is in good health
  await cluster.run(10_000);
  cluster.machine('host-2').virtual.replaceDisk();
  await cluster.run(20_000);
  const said = await cluster.wait(manager.removeHost('host-1').then(() => 'removed', String));
  await cluster.machine('host-1').boot();
  await cluster.run(60_000);
  const start = await cluster.wait(manager.startVm('web', {}).then(() => 'started', String));
  expect([said, start]).toEqual([expect.stringContaining('Without host-1'), 'started']);
});

it('names what is lost with a host beside one with a dead device', async () => {
  const devices = [{ name: 'nvme', class: 'fast', diskBytes: 8 * GiB }] as const;
  const cluster = await Cluster.started({ hosts: 5, devices });
  await cluster.makeWeb({ disks: [{ sizeBytes: 4 * MiB }], policy: fastPolicy });
  const { manager } = cluster.machine('host-4');
  cluster.machine('host-2').virtual.device('nvme').disk.isFailed = true;
  await cluster.run(20_000);
  cluster.machine('host-1').crash();
  await cluster.run(20_000);
  const said = await cluster.wait(manager.removeHost('host-1').then(() => 'removed', String));
  expect(said).toContain('Without host-1');
});

it('a host that is cut off does not say that a VM is off which others may have started', async () => {
  const cluster = await Cluster.started({ hosts: 4 });
  await cluster.makeWeb({ disks: [{ path: '/mnt/nfs/web.img' }] });
  cluster.world.partition('both', [['host-1'], ['host-2', 'host-3', 'host-4']]);
  await cluster.run(10_000);
  await cluster.machine('host-2').startVm('web');
  await cluster.run(10_000);
  expect(cluster.running('web')).toEqual(['host-2']);
  expect(cluster.machine('host-1').manager.vm('web').power).toBe('unknown');
});
