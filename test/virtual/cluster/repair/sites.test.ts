// Copies and votes gather at one site while the other one is away, and are spread again when it is back.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { slowWrites } from '../../../support/effort.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

const repairDelayMs = 20_000;
const sites = ['a', 'a', 'b', 'b', 'c'];
const siteOf = (host: string) => sites[Number(host.slice(5)) - 1] as string;

it('has copies and votes at different sites again, once the other site is back', async () => {
  const cluster = await Cluster.started({
    hosts: 5,
    writeIntervalMs: slowWrites(2000),
    sites,
    witnesses: ['host-5'],
    timings: { repairDelayMs },
  });
  await cluster.runWeb({
    disks: [{ sizeBytes: 4 * MiB }],
    hosts: ['host-1', 'host-3', 'host-5'].map(hostId),
  });
  const { manager } = cluster.machine('host-1');
  const disk = () => manager.object('web/disk0');
  const copies = () => new Set(disk().components.map(({ host }) => siteOf(host)));
  expect(copies().size).toBe(2);
  for (const host of ['host-3', 'host-4']) cluster.machine(host).crash();
  await cluster.run(repairDelayMs + 60_000);
  expect(copies()).toEqual(new Set(['a']));
  expect(disk().problems.join()).toMatch(/replicas could be at more sites: .*host-1 \(a\)/);
  for (const host of ['host-3', 'host-4']) await cluster.machine(host).boot();
  await settlesWithin(cluster, 120_000, () => {
    expect(copies().size).toBe(2);
    for (const object of ['web/disk0', 'web/namespace']) {
      const { voters, problems } = manager.object(object);
      expect([object, new Set(voters.map(siteOf)).size, problems]).toEqual([object, 3, []]);
    }
  });
});

it('stays at the sites that its maker has chosen', async () => {
  const cluster = await Cluster.started({
    hosts: 5,
    writeIntervalMs: slowWrites(2000),
    sites,
    timings: { repairDelayMs },
  });
  await cluster.run(60_000);
  const hosts = ['host-1', 'host-2', 'host-5'].map(hostId);
  await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }], hosts });
  await settlesWithin(cluster, 120_000, () => {
    const { manager } = cluster.machine('host-1');
    for (const object of ['web/disk0', 'web/namespace']) {
      const { voters, problems } = manager.object(object);
      expect([voters, problems]).toEqual([hosts, []]);
    }
    expect(manager.object('web/disk0').components.map(({ host }) => host)).toEqual(
      hosts.slice(0, 2),
    );
  });
});
