// Rolling upgrades from the last release, and the feature level that ends them.

import { describe, expect, it } from 'vitest';
import { HoldfastError } from '../../../../src/model/errors.ts';
import { formatLevelFile, supportedLevel, thisBuild } from '../../../../src/model/feature-level.ts';
import { Cluster, lastRelease, MiB } from '../../../support/cluster.ts';
import { install, levelsOf, upgradedCluster, withLateHost } from '../../../support/upgrades.ts';

const allNewest = [supportedLevel, supportedLevel, supportedLevel];

const finish = (cluster: Cluster, on = 'host-1') =>
  cluster.wait(cluster.machine(on).manager.upgrade.finish());
const status = (cluster: Cluster, on = 'host-1') =>
  cluster.wait(cluster.machine(on).manager.upgrade.status());
const untilNewestLevel = (cluster: Cluster) =>
  cluster.until(() => levelsOf(cluster).every((level) => level === supportedLevel), 60_000);

/** Starts an older release on a host, and returns whether its daemon came up. */
async function rollBack(cluster: Cluster, name: string, build = lastRelease): Promise<boolean> {
  const machine = cluster.machine(name);
  machine.killDaemon();
  machine.virtual.build = build;
  machine.virtual.startDaemon();
  await cluster.run(4000);
  return machine.host !== null;
}

describe('a new cluster', () => {
  it('is at the newest level without a step, also on a lone host whose store is emptied', async () => {
    const cluster = await Cluster.started({ hosts: 3 });
    expect(levelsOf(cluster)).toEqual(allNewest);
    expect(await finish(cluster)).toMatchObject({ state: 'complete', nextStep: null });
    cluster.world.isolate('both', 'host-2');
    cluster.machine('host-2').virtual.replaceDisk();
    await cluster.machine('host-2').boot();
    expect(levelsOf(cluster)).toEqual(allNewest);
    expect(await rollBack(cluster, 'host-2')).toBe(false);
  });
});

describe('before finish', () => {
  it('features are refused with the hosts to upgrade, and rollback works', async () => {
    const cluster = await Cluster.started({ hosts: 3, isLastRelease: true });
    await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }] });
    await install(cluster, 'host-1', thisBuild);
    const { manager } = cluster.machine('host-1');
    expect(manager.hosts().map(({ version }) => version)).toEqual([
      thisBuild.version,
      '0.8.0',
      '0.8.0',
    ]);
    expect(() => manager.upgrade.require('relayReconnect')).toThrow(
      expect.objectContaining({
        code: 'upgrade-required',
        message:
          'Changing a storage whose disks the daemon relays needs feature level 8, and the cluster is at level 7. Hosts still to upgrade: host-2 (0.8.0), host-3 (0.8.0)',
        hint: `Upgrade host-2, host-3 to ${thisBuild.version}. Then run \`holdfast cluster upgrade finish\`.`,
      }),
    );
    await expect(finish(cluster)).rejects.toThrow('host-2 runs 0.8.0; host-3 runs 0.8.0');
    expect(await status(cluster)).toMatchObject({ state: 'waiting', level: 7 });

    for (const name of ['host-2', 'host-3']) await install(cluster, name, thisBuild);
    await cluster.run(60_000);
    expect(await status(cluster)).toMatchObject({ state: 'ready', level: 7 });
    expect(() => manager.upgrade.require('relayReconnect')).toThrow('is not finished');
    for (const { name } of cluster.machines) expect(await rollBack(cluster, name)).toBe(true);
    expect(cluster.boots('web')).toBe(1);
  });

  it('a cluster whose stores are all replaced does not become a new one', async () => {
    const cluster = await upgradedCluster();
    await install(cluster, 'host-3', lastRelease);
    for (const machine of cluster.machines) machine.virtual.replaceDisk();
    await cluster.run(30_000);
    expect(levelsOf(cluster)).toEqual([7, 7, 7]);
  });
});

describe('finish', () => {
  it('raises the level on every host, once, also when run twice and on two hosts', async () => {
    const cluster = await upgradedCluster();
    const both = ['host-1', 'host-3'].map((name) => cluster.machine(name).manager.upgrade.finish());
    await cluster.wait(Promise.all(both));
    expect(levelsOf(cluster)).toEqual(allNewest);
    expect(await finish(cluster, 'host-2')).toMatchObject({ state: 'complete' });
    for (const { events } of cluster.machines) {
      expect(
        events.filter(({ text }) => text.includes(`feature level ${supportedLevel}`)),
      ).toHaveLength(1);
    }
    for (const machine of cluster.machines) machine.crash();
    await cluster.machine('host-2').boot();
    expect(cluster.machine('host-2').manager.upgrade.level).toBe(supportedLevel);
  });

  it.each(['storage', 'ha'] as const)('works with the %s network down', async (network) => {
    const cluster = await upgradedCluster();
    cluster.world.isolate(network, 'host-1');
    await finish(cluster);
    expect(levelsOf(cluster)).toEqual(allNewest);
  });

  it('changes nothing while a member is dead, and works once it is removed', async () => {
    const cluster = await upgradedCluster();
    cluster.machine('host-3').crash();
    await expect(finish(cluster)).rejects.toMatchObject({
      message: 'The upgrade cannot be finished: host-3 does not answer',
      hint: expect.stringMatching(/^Bring host-3 back, or remove .*`holdfast host remove`/),
    });
    expect(await rollBack(cluster, 'host-2')).toBe(true);
    await install(cluster, 'host-2', thisBuild);
    await cluster.wait(cluster.machine('host-1').manager.removeHost('host-3', { force: true }));
    await finish(cluster);

    // The removed host must learn of its removal, whatever its build.
    const removed = cluster.machine('host-3');
    removed.virtual.build = lastRelease;
    await removed.boot();
    await cluster.until(() => removed.virtual.config.removed.has(removed.name), 10_000);
  });

  it('is refused while a store has failed, and works once it is replaced', async () => {
    const cluster = await upgradedCluster();
    const broken = cluster.machine('host-2');
    broken.killDaemon();
    for (const copy of ['a', 'b']) broken.disk.damage(`registers/superblock.${copy}`, 20);
    await broken.boot();
    await cluster.run(1000);
    await expect(finish(cluster)).rejects.toThrow('host-2 cannot record the upgrade');
    expect(await status(cluster)).toMatchObject({ state: 'waiting' });
    broken.virtual.replaceDisk();
    await cluster.run(3000);
    await finish(cluster);
    expect(levelsOf(cluster)).toEqual(allNewest);
  });

  it('names a host that cannot write its level file, and completes when it can', async () => {
    const cluster = await upgradedCluster();
    const { virtual } = cluster.machine('host-2');
    virtual.config.levelWriteFailure = new HoldfastError('disk-full', 'no space for level.json');
    await expect(finish(cluster)).rejects.toThrow(/not finished yet: host-2 .*no space/);
    expect(await status(cluster)).toMatchObject({ state: 'finishing', level: 7 });
    virtual.config.levelWriteFailure = null;
    await untilNewestLevel(cluster);
  });

  it('waits for an old host that has just joined at another member', async () => {
    const { cluster, join } = await withLateHost();
    const finishing = cluster.machine('host-1').manager.upgrade.finish();
    join('host-3', lastRelease);
    await expect(cluster.wait(finishing)).rejects.toThrow('host-4 does not answer');
    expect(levelsOf(cluster)).toEqual([7, 7, 7, 7]);
    await install(cluster, 'host-4', thisBuild);
    await untilNewestLevel(cluster);
  });
});

describe('after finish', () => {
  it('the last release does not open the store, and is not admitted with an empty one', async () => {
    const cluster = await upgradedCluster();
    await finish(cluster);
    expect(await rollBack(cluster, 'host-2')).toBe(false);
    expect(cluster.log.join('\n')).toContain(
      `requires feature level ${supportedLevel}, and Holdfast 0.8.0`,
    );

    cluster.machine('host-2').virtual.config.levelFile = formatLevelFile({ floor: 7, level: 7 });
    cluster.machine('host-2').virtual.replaceDisk();
    await cluster.run(10_000);
    const reached = cluster.machine('host-2').manager.hosts();
    expect(reached.map(({ storage }) => storage)).toEqual([
      'unreachable',
      'reachable',
      'unreachable',
    ]);

    await install(cluster, 'host-2', thisBuild);
    expect(levelsOf(cluster)).toEqual(allNewest);
    expect(await rollBack(cluster, 'host-2')).toBe(false);
  });

  it.each([1, 3])('damaged level files on all %d hosts are restored', async (hosts) => {
    const cluster = await upgradedCluster({ hosts });
    await finish(cluster);
    const whole = cluster.machine('host-1').virtual.config.levelFile;
    for (const machine of cluster.machines) {
      machine.crash();
      machine.virtual.config.levelFile = '{"floor":1,"lev';
    }
    await cluster.start();
    await untilNewestLevel(cluster);
    for (const { virtual } of cluster.machines) expect(virtual.config.levelFile).toBe(whole);
  });
});

it('refuses a trunk, a time zone and an answer file until the upgrade is finished', async () => {
  const cluster = await upgradedCluster();
  await cluster.makeWeb({ disks: [{ sizeBytes: 2 ** 20 }] });
  const { manager } = cluster.machine('host-1');
  for (const change of [
    { addNics: [{ bridge: 'br0', vlans: [10] }] },
    { timeZone: 'UTC' },
    { cloudInit: { unattend: '<unattend></unattend>' } },
  ])
    await expect(cluster.wait(manager.changeVm('web', change))).rejects.toThrow(
      'needs feature level 8',
    );
});
