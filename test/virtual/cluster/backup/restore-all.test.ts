// The restore of a cluster on all its hosts.

import { expect, it, vi } from 'vitest';
import type { VmRequest } from '../../../../src/manager/api.ts';
import { hasTaskEnded } from '../../../../src/model/operations/task.ts';
import type { RestoreAllResult } from '../../../../src/schema/backup/restore.ts';
import type { Task } from '../../../../src/schema/tasks.ts';
import type { ClusterOptions } from '../../../support/cluster.ts';
import { firstOf } from '../../../support/effort.ts';
import { checks, RestoredWeb } from '../live-restore/restored-web.ts';
import { MiB, QuietCluster } from '../maintenance/fixture.ts';

/** Each VM was backed up with this many blocks of data, and removed. A block takes a second to restore. */
async function lost(
  vms: Record<string, Partial<VmRequest>>,
  options: Partial<ClusterOptions> = {},
  blocks = 6,
) {
  const cluster = await QuietCluster.started({ hosts: 3, ...options });
  const web = new RestoredWeb(cluster);
  const { kept } = web;
  if (Object.values(vms).some(({ project }) => project))
    await cluster.wait(web.manager.projects.create('shop', {}));
  for (const [name, request] of Object.entries(vms)) {
    await web.addBackupOf(name, request);
    const disk = kept.backups.get(kept.newestOf(name))!.blocks.get('disk0')!;
    for (let block = 0; block < blocks; block += 1) disk.set(block, new Uint8Array(4096).fill(7));
  }
  const begin = (more = {}, on = 1) =>
    cluster.wait(cluster.at(on).restores.all({ repository: kept.path, ...more }, checks, null));
  const stateOf = (task: Task) =>
    cluster.wait(cluster.machine(task.host).manager.tasks.get(task.id));
  async function end(begun: Task): Promise<Task> {
    for (let polls = 0; polls < 300; polls += 1) {
      await cluster.run(500);
      const task = await stateOf(begun);
      if (hasTaskEnded(task)) return task;
    }
    throw new Error((await stateOf(begun)).progress.text);
  }
  async function resultOf(begun: Task): Promise<RestoreAllResult> {
    const { error, result } = await end(begun);
    expect(error).toBeNull();
    return result as RestoreAllResult;
  }
  const views = (on = 1) =>
    cluster
      .at(on)
      .vms()
      .flatMap(({ id }) => cluster.ledger.namespace(id) ?? []);
  const creators = () =>
    views().flatMap(({ lifecycle, lock }) => (lifecycle === 'creating' ? `${lock.holder}` : []));
  const names = (on = 1) =>
    views(on)
      .map(({ name, lifecycle }) => `${name} ${lifecycle}`)
      .sort();
  return { cluster, kept, begin, stateOf, end, resultOf, views, creators, names };
}

const outcomes = ({ vms }: RestoreAllResult) =>
  vms.map((it) => `${it.name} ${it.error ?? it.outcome}`);
const three = { a: {}, b: {}, c: {} };
const allReady = ['a ready', 'b ready', 'c ready'];

it('uses each host for a bounded number of VMs, by priority and order, past a damaged backup', async () => {
  const { cluster, kept, begin, stateOf, resultOf, views, creators } = await lost({
    a: { priority: 'low' },
    b: {},
    db: { priority: 'lowest' },
    d: { priority: 'high' },
    shop: { priority: 'highest', after: ['db'] },
  });
  kept.backups.get(kept.newestOf('d'))!.damaged.add('disk0/5');
  const begun = await begin({ perHost: 1 });
  await cluster.run(4000);
  expect(creators().sort()).toEqual(['host-1', 'host-2', 'host-3']);
  expect(
    views()
      .map(({ name }) => name)
      .sort(),
  ).toEqual(['d', 'db', 'shop']);
  const { progress } = await stateOf(begun);
  expect(progress.text).toMatch(/^0 of 5 VMs done; db on host-1.*, shop on host-2.*, d on host-3/);
  expect(outcomes(await resultOf(begun))).toEqual([
    'a restored',
    'b restored',
    expect.stringMatching(/^d .*corrupt/),
    'db restored',
    'shop restored',
  ]);
  expect(cluster.vmsOf('backup.restored').slice(2)).toEqual(['b', 'a']);
});

it('leaves out witnesses, hosts in maintenance and hosts without the repository', async () => {
  const { cluster, kept, begin, resultOf } = await lost(three, { hosts: 4, witnesses: ['host-4'] });
  kept.cut('host-2', Number.POSITIVE_INFINITY);
  await cluster.wait(cluster.at(1).maintenance.set('host-1', { on: true }));
  await cluster.run(1000);
  const { vms, unusedHosts } = await resultOf(await begin({ vms: ['a', 'b'] }));
  expect(vms.map(({ host }) => host)).toEqual(['host-3', 'host-3']);
  expect(unusedHosts).toEqual([
    'host-1 is in maintenance',
    'host-2 cannot read the repository: /kept does not answer',
  ]);
  kept.cut('host-3', Number.POSITIVE_INFINITY);
  expect(outcomes(await resultOf(await begin())).at(-1)).toContain(
    'c No host can restore it: host-1 is in maintenance; host-2 cannot',
  );
});

it.each(firstOf(2, ['dies', 'is cut off for a while', 'loses the repository']))(
  'gives the VM of a host that %s to another, and leaves nothing else',
  async (fault) => {
    const { cluster, kept, begin, resultOf, creators, names } = await lost(three);
    const begun = await begin();
    await cluster.until(() => creators().length === 3, 5000);
    await cluster.run(1000);
    if (fault === 'dies') cluster.machine('host-3').crash();
    else if (fault === 'loses the repository') kept.cut('host-3', Number.POSITIVE_INFINITY);
    else {
      cluster.world.isolate('both', 'host-3');
      await cluster.run(25_000);
      cluster.world.heal('both');
    }
    const result = await resultOf(begun);
    expect(outcomes(result)).toEqual(['a restored', 'b restored', 'c restored']);
    expect(result.vms.map(({ host }) => host)).not.toContain('host-3');
    await cluster.run(10_000);
    expect([names(), cluster.ledger.disks().length]).toEqual([allReady, 3]);
  },
);

it('runs again after the death of its own host, and waits for the restores that go on', async () => {
  const { cluster, kept, begin, resultOf, creators, names } = await lost(three);
  kept.blockMs = 3000;
  await begin();
  await cluster.until(() => creators().length === 3, 5000);
  await cluster.run(1000);
  cluster.machine('host-1').crash();
  const plan = await resultOf(await begin({ dryRun: true }, 2));
  expect(outcomes(plan)).toEqual(['a restorable', 'b restorable', 'c restorable']);
  expect(outcomes(await resultOf(await begin({}, 2)))).toEqual([
    'a present',
    'b present',
    'c restored',
  ]);
  expect(names(2)).toEqual(allReady);
});

it('restores each VM once for two admins', async () => {
  const { begin, resultOf, names } = await lost(three);
  const tasks = [await begin({ identity: 'new' }), await begin({ identity: 'new' }, 2)];
  const all: string[] = [];
  for (const task of tasks) all.push(...outcomes(await resultOf(task)));
  expect(all.sort().join()).toBe('a present,a restored,b present,b restored,c present,c restored');
  expect(names()).toEqual(allReady);
});

it('is cancelled on all hosts, and does not repeat a VM whose own task was cancelled', async () => {
  const { cluster, begin, end, resultOf, creators, names } = await lost({ ...three, d: {} });
  const { tasks } = cluster.at(2);
  const begun = await begin({ perHost: 1 });
  await cluster.until(() => creators().length === 3, 5000);
  await cluster.wait(tasks.cancel(begun.id));
  expect([(await end(begun)).state, names()]).toEqual(['cancelled', []]);
  const again = await begin({ vms: ['a', 'b'] });
  await cluster.until(() => creators().length === 2, 5000);
  const { tasks: all } = await cluster.wait(tasks.list());
  await cluster.wait(tasks.cancel(all.find((it) => it.vmName === 'b' && !hasTaskEnded(it))!.id));
  expect(outcomes(await resultOf(again))).toEqual([
    'a restored',
    expect.stringMatching(/cancelled/),
  ]);
});

it('gives a quota to the VMs with the highest priority', async () => {
  const project = 'shop';
  const { cluster, begin, resultOf } = await lost({
    a: { project, priority: 'low' },
    b: { project, priority: 'high' },
    c: { project },
  });
  await cluster.wait(cluster.at(1).projects.change(project, { quota: { diskBytes: 2 * MiB } }));
  expect(outcomes(await resultOf(await begin()))).toEqual([
    expect.stringMatching(/^a .*quota/),
    'b restored',
    'c restored',
  ]);
});

it('repeats the restores that have filled a device together one at a time, by priority', async () => {
  const disks = [{ sizeBytes: 18 * MiB, policy: 'single' }];
  const vms = { a: { disks, priority: 'low' }, b: { disks, priority: 'high' } } as const;
  const small = { hosts: 1, diskBytes: 32 * MiB };
  const { cluster, kept, begin, resultOf, names } = await lost(vms, small, 0);
  for (const { blocks } of kept.backups.values())
    for (let at = 0; at < 18; at += 1)
      blocks.get('disk0')!.set(at * 256, new Uint8Array(MiB).fill(7));
  const result = await resultOf(await begin());
  expect(outcomes(result)).toEqual([expect.stringMatching(/^a disk0 needs 18 MiB/), 'b restored']);
  expect(kept.copiedBlocks, 'both were stopped at first').toBeGreaterThan(18 + 10);
  expect([names(), cluster.vmsOf('storage.full')]).toEqual([['b ready'], []]);
});

it('leaves the guests their room when all hosts restore faster than the devices report', async () => {
  const [deviceMiB, roomMiB, diskMiB] = [300, 20, 12];
  const disks = [{ sizeBytes: diskMiB * MiB }];
  const vms = Object.fromEntries(['a', 'b', 'c', 'd', 'e', 'f'].map((name) => [name, { disks }]));
  const shape = { diskBytes: deviceMiB * MiB, workers: [0, 1, 2] };
  const { cluster, kept, begin, resultOf } = await lost(vms, shape, 0);
  const data = new Uint8Array(MiB).fill(7);
  for (const { blocks } of kept.backups.values())
    for (let at = 0; at < diskMiB; at += 1) blocks.get('disk0')!.set(at * 256, data);
  kept.blockMs = 1;
  let leastFreeMiB = deviceMiB;
  for (const { disk } of cluster.machines) {
    const used = Object.getOwnPropertyDescriptor(Object.getPrototypeOf(disk), 'usedBytes')!.get!;
    const ofOthers = (0.95 * deviceMiB - roomMiB) * MiB - disk.usedBytes;
    vi.spyOn(disk, 'usedBytes', 'get').mockImplementation(() => {
      const bytes = ofOthers + used.call(disk);
      leastFreeMiB = Math.min(leastFreeMiB, deviceMiB - bytes / MiB);
      return bytes;
    });
  }
  await cluster.run(1000);
  const results = outcomes(await resultOf(await begin()));
  expect(leastFreeMiB, 'the limit was passed').toBeLessThan(0.05 * deviceMiB);
  expect(leastFreeMiB).toBeGreaterThan(0.02 * deviceMiB);
  expect(results).toContainEqual(expect.stringMatching(/ restored$/));
});

it.each(firstOf(2, [{}, { identity: 'new' }, { live: true }]))(
  'tells the loser of two simultaneous restores with %o what has happened',
  async (more) => {
    const { cluster, kept, end, names } = await lost({ a: {} });
    const request = { repository: kept.path, ...more };
    const restore = (on: number) =>
      cluster.at(on).restores.asNewVm(kept.newestOf('a'), request, checks, null);
    const tasks = await cluster.wait(Promise.all([restore(1), restore(2)]));
    const lostRace = {
      message: expect.stringContaining('Another request is already restoring or creating VM a'),
      details: { kind: 'being-created' },
    };
    if (!('live' in more)) {
      await cluster.run(1000);
      await expect(cluster.wait(restore(3))).rejects.toMatchObject(lostRace);
    }
    const errors = [(await end(tasks[0])).error, (await end(tasks[1])).error];
    expect(errors.filter((error) => error !== null)).toMatchObject([lostRace]);
    expect(names()).toEqual(['a ready']);
  },
);
