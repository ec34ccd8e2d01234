// With the second path, a fault of the storage network pauses no guest and evicts no replica.

import { describe, expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { firstOf } from '../../../support/effort.ts';

const alone = [['host-1'], ['host-2'], ['host-3']];

/** `web` runs on host-1, and has its replicas there and on host-2. */
async function started(options = {}) {
  const cluster = await Cluster.started({ hosts: 3, ...options });
  await cluster.wait(cluster.machine('host-1').manager.ha.setSecondPath(true));
  await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }] });
  return cluster;
}

/** The longest time in which `web` completed no write. */
async function longestWaitMs(cluster, forMs) {
  let [writes, atMs, longestMs] = [cluster.writes('web'), cluster.now(), 0];
  for (const endMs = cluster.now() + forMs; cluster.now() < endMs; await cluster.run(100)) {
    longestMs = Math.max(longestMs, cluster.now() - atMs);
    if (cluster.writes('web') !== writes) [writes, atMs] = [cluster.writes('web'), cluster.now()];
  }
  return longestMs;
}

const harm = (cluster) =>
  cluster.machines
    .flatMap(({ events }) => events.map(({ type }) => type))
    .filter((type) => /paused|copyLost|failover\.|host\.(failed|quarantined)/.test(type));
const warnings = (cluster) =>
  cluster
    .machine('host-3')
    .manager.status()
    .warnings.filter(({ code }) => /detour|black-hole|partitioned/.test(code))
    .map(({ text }) => text);

describe('when the storage switch is off', () => {
  it.each(
    firstOf(2, [
      { profile: 'default', workers: [1, 2, 1] },
      { profile: 'fast', workers: [1, 0, 1] },
      { profile: 'default', workers: [0, 0, 0] },
    ]),
  )(
    'guests go on, and the traffic returns later: $profile, $workers',
    async ({ profile, workers }) => {
      const cluster = await started({ workers });
      await cluster.wait(cluster.machine('host-1').manager.ha.setTimingProfile(profile));
      await cluster.run(2000);
      const lanes = cluster.world.storageNetwork.laneCount;
      cluster.world.partition('storage', alone);
      expect(await longestWaitMs(cluster, 20_000)).toBeLessThan(1600);
      expect(warnings(cluster)).toEqual([
        'The storage network has failed for host-1, host-2, host-3, and their storage traffic takes the HA network',
      ]);

      cluster.world.heal('storage');
      expect(await longestWaitMs(cluster, 18_000)).toBeLessThan(400);
      expect(warnings(cluster)).toEqual([]);
      expect(cluster.world.storageNetwork.laneCount).toBe(lanes);
      expect([cluster.running('web'), harm(cluster)]).toEqual([['host-1'], []]);
      const types = cluster.machine('host-2').events.map(({ type }) => type);
      expect(types.filter((type) => type.includes('detour'))).toEqual([
        'storage.detourBegan',
        'storage.detourEnded',
      ]);
    },
  );

  it('a port that returns late costs its host no VM', async () => {
    const cluster = await started();
    cluster.world.partition('storage', alone);
    await cluster.run(10_000);
    cluster.world.partition('storage', [['host-1'], ['host-2', 'host-3']]);
    await cluster.run(40_000);
    expect(cluster.running('web')).toEqual(['host-1']);
  });

  it('a VM is still migrated, and restarted after its host has died', async () => {
    const cluster = await started();
    cluster.world.partition('storage', alone);
    await cluster.run(3000);
    await cluster.wait(
      cluster.machine('host-3').manager.migrations.start('web', { to: hostId('host-2') }),
    );
    await cluster.until(() => cluster.running('web')[0] === 'host-2', 20_000);
    await cluster.run(3000);
    expect([cluster.boots('web'), harm(cluster)]).toEqual([1, []]);
    cluster.machine('host-2').crash();
    await cluster.until(() => cluster.boots('web') === 2, 6000);
  });

  it('a daemon that restarts finds the second path within the lease', async () => {
    const cluster = await started();
    cluster.world.partition('storage', alone);
    await cluster.run(3000);
    cluster.machine('host-1').virtual.restartDaemon();
    expect(await longestWaitMs(cluster, 8000)).toBeLessThan(3000);
    expect([cluster.boots('web'), cluster.running('web')]).toEqual([1, ['host-1']]);
  });

  it('turning the setting off ends no detour, and allows no new one', async () => {
    const cluster = await started();
    cluster.world.partition('storage', alone);
    await cluster.run(3000);
    await cluster.wait(cluster.machine('host-1').manager.ha.setSecondPath(false));
    expect(await longestWaitMs(cluster, 6000)).toBeLessThan(400);
    cluster.world.heal('storage');
    await cluster.run(12_000);
    cluster.world.partition('storage', alone);
    await cluster.run(5000);
    expect(cluster.machine('host-1').guest('web').state).toBe('paused');
  });
});

describe('a host that alone has lost its storage link', () => {
  it('is emptied by live migration', async () => {
    const cluster = await started({ workers: [1, 1, 1] });
    cluster.world.isolate('storage', 'host-1');
    expect(await longestWaitMs(cluster, 25_000)).toBeLessThan(1600);
    expect(warnings(cluster)).toEqual([
      'host-1: its storage link does not work, and its storage traffic takes the HA network',
    ]);
    expect([cluster.boots('web'), harm(cluster)]).toEqual([1, []]);
    expect(cluster.running('web')).not.toEqual(['host-1']);
  });

  it('is emptied too if the link drops large frames, which is reported', async () => {
    const cluster = await started({ workers: [1, 1, 1] });
    cluster.world.dropLargeFrames('storage', 'host-1');
    // Heartbeats pass, so writes may wait until the next routine probe, and a replica may fall behind for a moment.
    expect(await longestWaitMs(cluster, 35_000)).toBeLessThan(11_000);
    expect(cluster.machine('host-3').manager.hosts()[0].blackHoles).toEqual(['host-2', 'host-3']);
    expect(harm(cluster).filter((type) => type !== 'storage.copyLost')).toEqual([]);
    expect(cluster.running('web')).not.toEqual(['host-1']);
  });

  it('stays on the second path while the link flaps', async () => {
    const cluster = await started();
    for (let flaps = 0; flaps < 4; flaps += 1) {
      cluster.world.isolate('storage', 'host-2');
      expect(await longestWaitMs(cluster, 4000)).toBeLessThan(flaps === 0 ? 1600 : 400);
      cluster.world.heal('storage');
      await cluster.run(6000);
    }
    expect(harm(cluster)).toEqual([]);
  });
});

it('neither a stalled daemon nor a dead host causes a detour', async () => {
  const cluster = await started();
  cluster.machine('host-2').virtual.freezeDaemon();
  await cluster.run(1400);
  cluster.machine('host-2').virtual.thawDaemon();
  await cluster.run(2000);
  cluster.machine('host-1').crash();
  await cluster.until(() => cluster.boots('web') === 2, 4600);
  const types = cluster.machines.flatMap(({ events }) => events.map(({ type }) => type));
  expect(types).not.toContain('storage.detourBegan');
});
