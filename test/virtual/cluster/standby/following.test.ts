// Standby VMs follow their backups, and each recovery point stays whole.

import { expect, it } from 'vitest';
import { HoldfastError } from '../../../../src/model/errors.ts';
import type { VmId } from '../../../../src/model/ids.ts';
import { firstOf, isLongRun } from '../../../support/effort.ts';
import { ended, MiB } from '../tasks/support.ts';
import { FollowedCluster, policy } from './followed-cluster.ts';

const all = (value: number) => [value, value, value];

async function following(storage = 'builtin') {
  const site = await FollowedCluster.start(storage === 'ceph' ? { ceph: true } : {});
  if (storage === 'ceph') await site.cluster.addCeph('ceph');
  const first = site.backUp({ disk0: all(1) });
  await site.add({ vm: 'db', storage });
  return { site, first, cluster: site.cluster };
}

const warnings = ({ manager }: FollowedCluster) =>
  manager
    .status()
    .warnings.map(({ code }) => code)
    .filter((code) => code.startsWith('standby'));

it('writes only the changes, keeps a few points, and leaves one task and no events', async () => {
  const { site, cluster } = await following();
  for (const value of [2, 3, 4]) await site.follow(site.backUp({ disk0: [1, value, 1] }));
  expect([site.writtenBlocks, site.manager.vm('db').spec.snapshots?.length]).toEqual([6, 2]);
  await site.expectPointsWhole();
  const { tasks } = await cluster.wait(site.manager.tasks.list());
  expect(tasks.map(({ kind }) => kind).sort()).toEqual(['standby.add', 'standby.update']);
  expect([...site.events('standby'), ...site.events('snapshot'), ...warnings(site)]).toEqual([
    'standby.added',
  ]);
  await expect(
    cluster.wait(site.modules.runner.start(site.db.vm as VmId, { byHa: false })),
  ).rejects.toThrow('is a standby VM');

  // The newest backup is pruned, which must not take the VM back.
  const newest = site.db.points.at(-1)!;
  site.saved.delete(newest.backup);
  await cluster.run(60_000);
  expect([site.db.points.at(-1), warnings(site)]).toEqual([newest, ['standby-late']]);

  await cluster.wait(site.manager.standbys.remove('db'));
  site.polls = 0;
  await cluster.run(10_000);
  expect([site.polls, site.manager.objects({})]).toEqual([0, []]);
});

it.each(['builtin', 'ceph'])(
  'follows changes of the disks and the definition in %s',
  async (storage) => {
    const { site } = await following(storage);
    const steps: Parameters<FollowedCluster['backUp']>[] = [
      [{ disk0: all(2), disk1: all(2) }],
      [
        { disk0: all(3), disk1: [2, 3, 2], tpm: all(3) },
        { mebibytes: 32, tpm: true },
      ],
      [
        { disk0: all(4), tpm: all(4) },
        { mebibytes: 32, tpm: true },
      ],
      [{ disk0: all(5), disk1: all(5) }, { mebibytes: 32 }],
      [{ disk0: all(6), disk1: all(5) }],
      [{ disk1: all(7) }],
      [{ disk1: all(8) }],
      [{ disk1: all(9) }, { cpus: 2, mebibytes: 24 }],
    ];
    for (const step of steps) {
      await site.follow(site.backUp(...step));
      await site.expectPointsWhole();
    }
    const { spec } = site.manager.vm('db');
    expect([spec.cpus, spec.disks.filter((disk) => !('snapshot' in disk))]).toMatchObject([
      2,
      [{ name: 'disk1', sizeBytes: 24 * MiB }],
    ]);
    await site.promote(site.db.points[0]!.backup);
    expect([await site.read(null), site.manager.vm('db').spec.cpus]).toEqual([
      { disk1: all(8) },
      1,
    ]);
  },
);

it('takes no path from a backup, and keeps a disk that the original could not read', async () => {
  const { site } = await following();
  const disks = [
    { name: 'disk0', sizeBytes: 16 * MiB, policy },
    { name: 'disk1', path: '/shared/other.raw', format: 'raw' },
  ];
  await site.follow(site.backUp({ disk0: all(1), disk1: all(2) }, { disks }));
  await site.follow(site.backUp({ disk0: all(3) }, { disks }));
  expect(JSON.stringify(site.manager.vm('db').spec.disks)).not.toContain('/shared');
  expect(site.db.notes).toEqual([
    'Its disk1 is an ordinary disk, and not the file /shared/other.raw',
  ]);
  expect(await site.read(null)).toEqual({ disk0: all(3), disk1: all(2) });
});

it.each(['backup-damaged', 'disk-full'] as const)(
  'keeps the last point after %s, and goes on',
  async (code) => {
    const { site, cluster, first } = await following();
    site.onBlock = (_host, saved) => {
      saved.backup = { ...saved.backup, damaged: code === 'backup-damaged' };
      throw new HoldfastError(code, 'It has failed');
    };
    site.backUp({ disk0: all(2), disk1: all(2) });
    await cluster.run(40_000);
    expect([site.db.points.map(({ backup }) => backup), warnings(site)]).toEqual([
      [first],
      ['standby-failed'],
    ]);
    expect(await site.read(null)).toEqual({ disk0: all(1) });
    site.onBlock = () => {};
    await site.follow(site.backUp({ disk0: [1, 3, 3] }));
    await site.expectPointsWhole();
    expect(site.events('standby').sort()).toEqual([
      'standby.added',
      'standby.failed',
      'standby.resumed',
    ]);
  },
);

it('is followed by another host when one dies in an update', async () => {
  const { site, cluster } = await following();
  site.onBlock = (host) => {
    site.onBlock = () => {};
    cluster.machine(host).crash();
    return new Promise(() => {});
  };
  site.backUp({ disk0: all(2) });
  await cluster.until(() => cluster.machines.some(({ host }) => host === null), 30_000);
  await site.follow(site.backUp({ disk0: [1, 3, 3] }));
  await site.expectPointsWhole();
});

it.each(['builtin', 'ceph'])('follows while a recovery point in %s is read', async (storage) => {
  const { site, cluster, first } = await following(storage);
  const second = site.backUp({ disk0: [1, 2, 2] });
  await site.follow(second);
  let shrunk = '';
  const content = await site.read(second, async () => {
    site.onBlock = () => {
      site.onBlock = () => {};
      throw new HoldfastError('disk-full', 'It has failed');
    };
    for (const value of [3, 4, 5]) await site.follow(site.backUp({ disk0: [3, value, 2] }));
    expect(site.db.points.map(({ backup }) => backup)).toEqual([first, second, expect.anything()]);
    // Further readers interrupt an update.
    const before = site.writtenBlocks;
    site.onBlock = () => new Promise(() => {});
    site.backUp({ disk0: all(6) });
    await cluster.until(() => site.writtenBlocks > before, 30_000);
    site.onBlock = () => {};
    shrunk = site.backUp({ disk0: all(7) }, { mebibytes: 8 });
    await site.expectPointsWhole();
    await cluster.run(10_000);
    expect(site.db.points).toHaveLength(3);
  });
  expect(content).toEqual({ disk0: [1, 2, 2] });
  await site.follow(shrunk);
  await site.expectPointsWhole();
});

it('takes no late write from an update that a reader has interrupted', async () => {
  const { site, cluster, first } = await following();
  await site.follow(site.backUp({ disk0: [2, 1, 1] }));
  const { snapshot } = site.db.points[0]!;
  await site.read(snapshot, async () => {
    const resumed = Promise.withResolvers<void>();
    const before = site.writtenBlocks;
    site.onBlock = () => resumed.promise;
    site.backUp({ disk0: all(3) });
    await cluster.until(() => site.writtenBlocks > before, 30_000);
    site.onBlock = () => {};
    const next = site.backUp({ disk0: [4, 1, 1] });
    expect(await site.read(snapshot)).toEqual(site.saved.get(first)?.content);
    resumed.resolve();
    await site.follow(next);
  });
  await site.expectPointsWhole();
});

it('keeps its point after a power cut while its disks are replaced', async () => {
  const { site, cluster, first } = await following();
  site.onBlock = () => new Promise(() => {});
  site.backUp({ disk0: all(2) }, { mebibytes: 8 });
  await cluster.until(() => site.writtenBlocks > 3, 30_000);
  for (const machine of cluster.machines) machine.crash();
  await cluster.start();
  await cluster.run(15_000);
  await site.promote(first);
  expect(await site.read(null)).toEqual({ disk0: all(1) });
});

it('reports a stopped VM as unchanged only if nobody has locked it, also on Ceph', async () => {
  for (const storage of ['builtin', 'ceph']) {
    const { site, cluster, first } = await following(storage);
    const vm = site.db.vm as VmId;
    await site.promote(first);
    async function backUp(name: string, trackFor = 'one'): Promise<string | undefined> {
      const request = { purpose: 'backed up', trackFor } as const;
      const capture = await cluster.wait(site.modules.runner.captures.open(vm, request));
      await cluster.wait(capture.close(name));
      return capture.disks[0]!.changes?.since;
    }
    await backUp('a');
    expect(await backUp('b')).toBe('a');
    const { manager } = cluster.machines[0]!;
    await ended(cluster, manager, manager.snapshots.revert('db', first, false, null));
    expect([await backUp('c'), await backUp('d', 'other')]).toEqual([undefined, undefined]);
  }
});

it('is promoted while an update hangs', async () => {
  const { site, cluster, first } = await following();
  site.onBlock = () => new Promise(() => {});
  site.backUp({ disk0: all(2) });
  await cluster.until(() => site.writtenBlocks > 3, 30_000);
  await site.promote(first);
  await cluster.run(10_000);
  expect([await site.read(null), site.manager.standbys.list()]).toEqual([{ disk0: all(1) }, []]);
});

it('has only whole points after a power cut at any change of its record', async () => {
  const { site, cluster } = await following();
  let interrupted = 0;
  for (let changes = 1; changes <= 24; changes += isLongRun ? 1 : 3) {
    const revision = () => site.modules.storage.vm(site.db.vm as VmId)!.revision;
    const before = revision();
    const mebibytes = 16 + changes;
    const id = site.backUp({ disk0: all(100 + changes) }, { mebibytes });
    let isDone = false;
    void site.manager.standbys.catchUp('db').then(
      () => (isDone = true),
      () => {},
    );
    await cluster.until(() => isDone || revision() >= before + changes, 30_000, 1);
    if (isDone) break;
    if (site.db.points.at(-1)?.backup !== id) interrupted += 1;
    for (const machine of cluster.machines) machine.crash();
    await cluster.start();
    await cluster.until(() => site.manager.standbys.list().length > 0, 15_000);
    // Its first block is the same as before, so what the cut has left there would stay.
    await site.follow(site.backUp({ disk0: [1, changes, changes] }, { mebibytes }));
    await site.expectPointsWhole();
  }
  expect(interrupted).toBeGreaterThan(2);
});

it('adds the VMs that get a tag later, with their mappings, but not one that was removed', async () => {
  const site = await FollowedCluster.start();
  for (const { virtual } of site.cluster.machines)
    virtual.capabilities = { ...virtual.capabilities, vlanBridges: ['br0'] };
  const names = () => site.manager.standbys.list().map(({ name }) => name);
  site.backUp({ disk0: all(1) }, { tags: ['prod'] });
  site.backUp({ disk0: all(1) }, { name: 'web' });
  await site.add({
    tag: 'prod',
    policies: { mirror: 'single' },
    bridges: { far: 'br0' },
    vlans: { 10: null, 12: 112, none: 7 },
  });
  expect(names()).toEqual(['db']);
  await site.cluster.wait(site.manager.standbys.remove('db'));
  const security = { filter: 'ip', addresses: ['10.9.0.5'], allow: ['router'] };
  const nic = { name: 'nic0', mac: '52:54:00:00:00:01', model: 'virtio', ...security };
  const trunk = { name: 'nic1', mac: '52:54:00:00:00:02', model: 'virtio' };
  for (const value of [2, 3]) {
    site.backUp(
      { disk0: all(value) },
      {
        name: 'web',
        tags: ['prod'],
        nics: [
          { ...nic, bridge: 'far', vlan: 10 },
          { ...trunk, bridge: 'far', vlans: ['9-12'] },
        ],
      },
    );
    await site.cluster.run(15_000);
  }
  expect(site.manager.standbys.list()).toMatchObject([{ name: 'web', points: { length: 2 } }]);
  const { nics, disks } = site.manager.vm('web').spec;
  expect(nics).toEqual([
    { ...nic, bridge: 'br0' },
    { ...trunk, bridge: 'br0', vlans: ['9', '11', '112'] },
  ]);
  expect(disks[0]).toMatchObject({ policy: { failuresToTolerate: 0 } });
});

it.each(firstOf(1, [2, 0]))(
  'takes turns with the rebuild of a replica, asked on host %i',
  async (index) => {
    const site = await FollowedCluster.start({ hosts: 5 });
    const { cluster } = site;
    const scattered: number[] = [];
    for (let mebibyte = 0; mebibyte < 256; mebibyte += 2) scattered[mebibyte * 256] = 1;
    site.backUp({ disk0: scattered }, { mebibytes: 256 });
    await site.add({ vm: 'db', rpoMs: 3_600_000 });
    const replicas = () => site.manager.object('db/disk0').inSync.length;
    await cluster.wait(site.manager.setDiskPolicy('db', 'disk0', 'mirror-3'));
    for (const { virtual } of cluster.machines) virtual.disk.slowerByMs = 100;
    await cluster.until(() => site.manager.object('db/disk0').components.length === 3, 30_000);
    const before = site.writtenBlocks;
    site.backUp({ disk0: all(2) }, { mebibytes: 256 });
    const update = cluster.machines[index]!.manager.standbys.catchUp('db');
    await cluster.until(() => site.writtenBlocks > before, 40_000);
    expect(replicas()).toBe(2);
    for (const { virtual } of cluster.machines) virtual.disk.slowerByMs = 0;
    await cluster.wait(update);
    await cluster.until(() => replicas() === 3, 90_000);
    expect(await site.read(null)).toEqual({ disk0: all(2) });
  },
);

/** Each backup is replaced by the next of `later` as soon as one of its blocks has been copied. */
function pruneWhileCopying(site: FollowedCluster, later: (() => string)[]): void {
  site.onBlock = (_host, { backup }) => {
    if (later.shift()?.() === undefined) return;
    site.saved.get(backup.id)!.backup = { ...backup, damaged: true };
    throw new HoldfastError('unknown-backup', 'It was removed while it was being read');
  };
}

it.each(['builtin', 'ceph'])(
  'goes on from a newer backup if a first copy to %s loses its own, and writes only what differs',
  async (storage) => {
    const site = await FollowedCluster.start(storage === 'ceph' ? { ceph: true } : {});
    if (storage === 'ceph') await site.cluster.addCeph('ceph');
    site.backUp({ disk0: all(1), disk1: all(1) });
    let last = '';
    pruneWhileCopying(site, [
      () => site.backUp({ disk0: [1, 2, 2], disk1: all(2) }),
      () => (last = site.backUp({ disk0: [1, 2, 3], disk1: all(3) }, { cpus: 2 })),
    ]);
    await site.add({ vm: 'db', storage });
    expect(site.db.points).toMatchObject([{ backup: last, snapshot: last }]);
    expect([site.writtenBlocks, site.manager.vm('db').spec.cpus]).toEqual([6, 2]);
    await site.expectPointsWhole();

    const held: unknown[] = [];
    site.onBlock = () => held.push(site.held);
    const next = site.backUp({ disk0: [4, 2, 3], disk1: [4, 3, 3] });
    await site.follow(next);
    expect([...held, site.held]).toEqual([[next], [next], []]);
  },
);

it('leaves nothing of a first copy whose newer backup has other disks', async () => {
  const site = await FollowedCluster.start();
  site.backUp({ disk0: all(1) });
  pruneWhileCopying(site, [() => site.backUp({ disk0: all(1), disk1: all(2) })]);
  const task = site.manager.standbys.add({ repository: 'offsite', vm: 'db' }, null);
  const { error } = await ended(site.cluster, site.manager, task);
  expect([error?.message, site.manager.objects({})]).toEqual([
    expect.stringContaining('other disks'),
    [],
  ]);
});
