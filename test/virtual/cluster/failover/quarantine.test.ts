// A host whose storage link flaps or drops large frames is quarantined, and its VMs move to healthy hosts.

import { describe, expect, it } from 'vitest';
import type { VmRequest } from '../../../../src/manager/api.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { slowWrites } from '../../../support/effort.ts';

const disks = [{ sizeBytes: 4 * MiB }];

/** Three hosts. `web` runs on host-1, and has its replicas there and on host-2. */
async function clusterWithWeb(request: Partial<VmRequest> = {}): Promise<Cluster> {
  const cluster = await Cluster.started({ hosts: 3, writeIntervalMs: slowWrites(500) });
  await cluster.runWeb({ disks, ...request });
  return cluster;
}

async function flap(
  cluster: Cluster,
  times: number,
  groups: string[][],
  downMs = 4000,
): Promise<void> {
  for (let flaps = 0; flaps < times; flaps += 1) {
    cluster.world.partition('storage', groups);
    await cluster.run(downMs);
    cluster.world.heal('storage');
    await cluster.run(3000);
  }
}

const firstHost = [['host-1'], ['host-2', 'host-3']];

function quarantines(cluster: Cluster) {
  return cluster
    .machine('host-3')
    .manager.hosts()
    .map(({ quarantine }) => quarantine);
}

function inSyncHosts(cluster: Cluster): string[] {
  const { components, inSync } = cluster.machine('host-3').manager.object('web/disk0');
  return components.filter(({ component }) => inSync.includes(component)).map(({ host }) => host);
}

function eventsOf(cluster: Cluster, host: string): string {
  return cluster
    .machine(host)
    .events.map(({ text }) => text)
    .join('\n');
}

async function expectWritesOn(cluster: Cluster, hosts: readonly string[]): Promise<void> {
  const before = cluster.writes('web');
  await cluster.run(5000);
  expect(cluster.writes('web')).toBeGreaterThan(before);
  expect(hosts).toContain(cluster.running('web')[0]);
}

describe('a flapping link', () => {
  it.each([
    { profile: 'default', cause: undefined },
    { profile: 'fast', cause: 'flapping' },
  ] as const)('counts outages of 2 s only if they pause guests: $profile', async (expected) => {
    const cluster = await Cluster.started({ hosts: 3 });
    await cluster.wait(cluster.machine('host-1').manager.ha.setTimingProfile(expected.profile));
    await cluster.run(3000);
    await flap(cluster, 3, firstHost, 2000);
    expect(quarantines(cluster)[0]?.cause).toBe(expected.cause);
  });

  it('quarantines its host at the third outage, until it has been quiet for ten minutes', async () => {
    const cluster = await clusterWithWeb();
    await flap(cluster, 2, firstHost);
    expect(quarantines(cluster)).toEqual([null, null, null]);
    await flap(cluster, 2, firstHost);
    expect(quarantines(cluster)).toMatchObject([{ cause: 'flapping' }, null, null]);
    expect(eventsOf(cluster, 'host-3')).toMatch(
      /host-1 is quarantined: its storage link went down 3/,
    );
    await expectWritesOn(cluster, ['host-2', 'host-3']);
    expect(cluster.boots('web')).toBe(2);

    await cluster.wait(cluster.machine('host-3').manager.stopVm('web', { force: true }));
    await cluster.run(580_000);
    expect(quarantines(cluster)[0]?.remainingMs).toBeLessThan(20_000);
    await cluster.run(20_000);
    expect(quarantines(cluster)).toEqual([null, null, null]);
    expect(eventsOf(cluster, 'host-3')).toMatch(/The quarantine of host-1 has ended/);
  });

  it('makes its host the last choice for a start and for a restart', async () => {
    const cluster = await Cluster.started({ hosts: 3 });
    await cluster.makeWeb({ disks });
    await flap(cluster, 3, firstHost);
    const { manager } = cluster.machine('host-3');
    await cluster.wait(manager.startVm('web', {}));
    await expectWritesOn(cluster, ['host-2']);
    cluster.machine('host-2').crash();
    await cluster.run(10_000);
    await expectWritesOn(cluster, ['host-3']);
  });

  it('leaves a VM that no other host may run, and restarts it there if it must', async () => {
    const affinity = { hosts: [hostId('host-1')], required: true as const };
    const cluster = await clusterWithWeb({ affinity });
    await flap(cluster, 4, firstHost);
    expect(quarantines(cluster)[0]?.cause).toBe('flapping');
    expect(eventsOf(cluster, 'host-1')).not.toMatch(/paused for a restart/);
    cluster.machine('host-1').guest('web').exit(false, 'it crashed');
    await cluster.run(5000);
    await expectWritesOn(cluster, ['host-1']);
  });

  it('resumes a guest that no host has taken', async () => {
    const cluster = await clusterWithWeb();
    await flap(cluster, 3, firstHost);
    expect(eventsOf(cluster, 'host-1')).toMatch(/web is paused for a restart on another host/);
    cluster.machine('host-2').crash();
    cluster.machine('host-3').crash();
    await cluster.run(25_000);
    await cluster.machine('host-3').boot();
    cluster.world.isolate('ha', 'host-3');
    await cluster.until(() => cluster.running('web').length > 0, 20_000);
    expect(cluster.running('web')).toEqual(['host-1']);
    expect(cluster.boots('web')).toBe(1);
  });

  it('restarts nothing if the whole network flaps', async () => {
    const cluster = await clusterWithWeb();
    await flap(cluster, 6, [['host-1'], ['host-2'], ['host-3']]);
    expect(quarantines(cluster)).toEqual([null, null, null]);
    await expectWritesOn(cluster, ['host-1']);
    expect(cluster.boots('web')).toBe(1);
  });
});

describe('a port that drops large frames', () => {
  it("costs the host its VM, and not the other host's replica", async () => {
    const cluster = await clusterWithWeb();
    cluster.world.dropLargeFrames('storage', 'host-1');
    await cluster.run(30_000);
    expect(quarantines(cluster)).toMatchObject([{ cause: 'mtu' }, null, null]);
    expect(quarantines(cluster)[0]?.reason).toMatch(
      /large frames .* host-2, host-3; check the MTU/,
    );
    expect(eventsOf(cluster, 'host-1')).not.toMatch(/is out of sync/);
    expect(inSyncHosts(cluster)).toEqual(['host-2']);
    await expectWritesOn(cluster, ['host-2', 'host-3']);

    cluster.world.heal('storage');
    await cluster.run(100_000);
    expect(quarantines(cluster)).toEqual([null, null, null]);
    expect(inSyncHosts(cluster)).toEqual(['host-1', 'host-2']);
  });

  it('costs another host only its replica', async () => {
    const cluster = await clusterWithWeb();
    cluster.world.dropLargeFrames('storage', 'host-2');
    await cluster.run(30_000);
    expect(quarantines(cluster)).toMatchObject([null, { cause: 'mtu' }, null]);
    expect(inSyncHosts(cluster)).toEqual(['host-1']);
    await expectWritesOn(cluster, ['host-1']);
    expect(cluster.boots('web')).toBe(1);
  });

  it('is found in an idle cluster', async () => {
    const cluster = await Cluster.started({ hosts: 3 });
    await cluster.run(1000);
    cluster.world.dropLargeFrames('storage', 'host-2');
    await cluster.run(30_000);
    const hosts = cluster.machine('host-3').manager.hosts();
    expect(hosts.map(({ blackHoles }) => blackHoles)).toEqual([
      ['host-2'],
      ['host-1', 'host-3'],
      ['host-2'],
    ]);
    const { warnings } = cluster.machine('host-3').manager.status();
    expect(
      warnings.map(({ code }) => code).filter((code) => /quarantined|black/.test(code)),
    ).toEqual(['path-black-hole', 'host-quarantined', 'path-black-hole']);
  });

  it('restarts nothing on a host whose port is repaired later than the others', async () => {
    const cluster = await clusterWithWeb();
    for (const { name } of cluster.machines) cluster.world.dropLargeFrames('storage', name);
    await cluster.run(40_000);
    cluster.world.heal('storage');
    cluster.world.dropLargeFrames('storage', 'host-1');
    await cluster.run(30_000);
    cluster.world.heal('storage');
    await cluster.until(
      () =>
        quarantines(cluster)
          .slice(1)
          .every((one) => one === null),
      120_000,
    );
    expect(quarantines(cluster)[0]?.cause).toBe('mtu');
    await cluster.run(10_000);
    expect(eventsOf(cluster, 'host-1')).not.toMatch(/paused for a restart/);
    await expectWritesOn(cluster, ['host-1']);
    expect(cluster.boots('web')).toBe(1);
  });

  it('restarts nothing and evicts nothing if all ports do that', async () => {
    const cluster = await clusterWithWeb();
    for (const { name } of cluster.machines) cluster.world.dropLargeFrames('storage', name);
    await cluster.run(40_000);
    expect(inSyncHosts(cluster)).toEqual(['host-1', 'host-2']);
    cluster.world.heal('storage');
    await cluster.run(40_000);
    await expectWritesOn(cluster, ['host-1']);
    expect(cluster.boots('web')).toBe(1);
  });
});
