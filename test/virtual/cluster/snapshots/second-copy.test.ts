// Operations on a disk while one of its two replicas is away: each keeps the second copy, or is refused. The guest checks all
// that it reads, so a VM that writes after the loss of its last whole replica has lost nothing.

import { expect, it } from 'vitest';
import { type ClusterOptions, GiB } from '../../../support/cluster.ts';
import { MiB, webWithSnapshots } from './web-with-snapshots.ts';

const twoNodes = { witnesses: ['host-3'] };
const drives = ['d1', 'd2'].map((name) => ({ name, class: 'large', diskBytes: GiB }) as const);
const timings = { partialDelayMs: 4000 };

/** The guest has written below and above each snapshot, and then without host-2. */
async function degraded(snapshots: readonly string[], options: Partial<ClusterOptions> = {}) {
  const request = { disks: [{ sizeBytes: 4 * MiB }] };
  const web = await webWithSnapshots(true, request, undefined, {
    timings,
    writeIntervalMs: 400,
    ...options,
  });
  const { cluster, owner } = web;
  for (const name of snapshots) await web.create(name).then(web.writes);
  const away = cluster.machine('host-2');
  away.crash();
  await cluster.run(3000);
  await web.writes();
  const disks = () => owner.manager.objects({}).filter(({ kind }) => kind === 'disk');
  const isCovered = () =>
    disks().every(
      ({ object, partials }) =>
        cluster.ledger.disk(object).inSync.length > 1 || partials?.[0].state === 'active',
    );
  return {
    ...web,
    away,
    disks,
    covered: () => cluster.until(isCovered, 30_000, 200),
    /** Without a drive, all of host-1 is lost. */
    async survives(drive?: string): Promise<void> {
      if (drive === undefined) owner.crash();
      else owner.virtual.device(drive).disk.isFailed = true;
      await away.boot();
      await cluster.until(() => web.other().vm('web').accessible, 30_000, 200);
      await cluster.run(6000);
      if (web.other().vm('web').power === 'off') await away.startVm('web');
      await web.writes();
    },
  };
}

type Web = Awaited<ReturnType<typeof degraded>>;

const resize = (web: Web) =>
  web.owner.manager.resizeDisk('web', 'disk0', { addBytes: 3 * MiB }, null);

const remove = (web: Web) => web.remove('a');
const grow = (web: Web) => web.done(resize(web));

it.each([
  ['the removal of the only snapshot', 'stopped', ['a'], remove],
  ['the removal of an older snapshot', 'running', ['a', 'b'], remove],
  ['a resize', 'stopped', [], grow],
  ['a resize above a snapshot', 'running', ['a'], grow],
  ['a removal that grows the base', 'stopped', ['a'], (it: Web) => grow(it).then(() => remove(it))],
  ['a revert', 'stopped', ['a'], (it: Web) => it.revert('a')],
])('has a second copy as soon as %s has ended (%s)', async (_, power, snapshots, operation) => {
  const web = await degraded(snapshots);
  await web.covered();
  if (power === 'stopped') await web.stop();
  await operation(web);
  await web.survives();
});

it('has a second copy of each object after a snapshot', async () => {
  const web = await degraded([]);
  await web.covered();
  await web.create('a');
  expect(web.disks()).toMatchObject([
    { partials: [{ state: 'active' }] },
    { components: [{ state: 'active' }, { state: 'active' }] },
  ]);
});

it('does not wait for the delay of partial replicas to merge', async () => {
  const web = await degraded(['a'], { timings: { partialDelayMs: 600_000 } });
  await web.remove('a');
  await web.survives();
});

it('gives a VM that stopped before it had a partial replica one', async () => {
  const web = await degraded([], { timings: { partialDelayMs: 10_000 } });
  await web.stop();
  expect(web.disks()[0].partials).toBeUndefined();
  await web.covered();
  await web.cluster.until(
    () => web.cluster.ledger.namespace(web.disks()[0].vm).lock.holder === null,
    30_000,
    500,
  );
  await web.survives();
});

it('has two whole replicas after a change of the stripes', async () => {
  const web = await degraded([]);
  await web.covered();
  const policy = { failuresToTolerate: 1, stripes: 2 };
  await web.cluster.wait(web.owner.manager.setDiskPolicy('web', 'disk0', policy));
  await web.cluster.run(5000);
  await web.survives();
});

it('gives the source of a clone a partial replica, because its absent replica has left the set', async () => {
  const web = await webWithSnapshots(true, { disks: [{ sizeBytes: MiB }] }, undefined, { timings });
  await web.stop();
  web.cluster.machine('host-2').crash();
  await web.cluster.run(6000);
  await web.done(web.owner.manager.cloneVm('web', { name: 'copy' }, null));
  const disk = () => web.other().object('web/disk0');
  await web.cluster.until(() => disk().partials?.[0].state === 'active', 20_000, 500);
  expect(disk().inSync).toHaveLength(1);
});

it.each([true, false])(
  'refuses to remove a snapshot on two nodes with one drive each (running: %s)',
  async (isRunning) => {
    const web = await degraded(['a', 'b'], twoNodes);
    if (!isRunning) await web.stop();
    await web.cluster.run(3000);
    expect(await web.outcome(web.snapshots().remove('web', 'a', null))).toBe(
      'Cannot remove snapshot a of VM web: the merge would leave data of disk0 with a single copy: its replica on host-2 is away, and no device can take a partial replica',
    );
    expect(web.listed()).toEqual(['a ready', 'b ready']);
    // This layer has never had a second copy, and the way out of the hint works.
    await web.create('c');
    await web.remove('c');
    await web.cluster.wait(web.owner.manager.repairs.setPartialReplicas(false));
    await web.remove('a');
  },
);

it('lets a removal wait for a node that leaves in the middle of it', async () => {
  const web = await webWithSnapshots(true, { disks: [{ sizeBytes: MiB }] }, undefined, twoNodes);
  const away = web.cluster.machine('host-2');
  await web.create('a').then(web.writes);
  let isArmed = true;
  web.cluster.world.observe({
    reached(_, { at }) {
      if (at === 'snapshot.merging' && isArmed) away.crash();
      isArmed &&= at !== 'snapshot.merging';
    },
  });
  const error = await web.outcome(web.snapshots().remove('web', 'a', null));
  expect(error).toMatch(/will be removed later: the merge would leave .* on host-2 is away/);
  await web.cluster.run(10_000);
  await web.writes();
  expect(web.objects()).toEqual(['disk0', 'disk0+']);
  await away.boot();
  await web.cluster.until(() => web.listed().length === 0, 40_000, 500);
});

it.each([4 * MiB, 900 * MiB])(
  'gives a new layer of %d bytes a twin on the last of two nodes, and a replica afterwards',
  async (sizeBytes) => {
    const options = { ...twoNodes, devices: drives, timings };
    const web = await webWithSnapshots(true, { disks: [{ sizeBytes }] }, undefined, options);
    const { cluster, owner } = web;
    cluster.machine('host-2').crash();
    await cluster.run(7000);
    await web.create('a');
    const layer = () => owner.manager.objects({}).at(-1).components;
    const copies = () => layer().flatMap(({ state, host }) => (state === 'active' ? host : []));
    await cluster.until(() => copies().length === 2, 5000, 200);
    expect(new Set(layer().map(({ device }) => device)).size).toBe(2);
    await web.writes();
    await cluster.machine('host-2').boot();
    await cluster.until(() => copies().sort().join() === 'host-1,host-2', 40_000, 500);
  },
);

it("gives a layer's twin up when its device is full, and makes none that would fill it again", async () => {
  const options = { ...twoNodes, devices: drives, timings };
  const request = { disks: [{ sizeBytes: 900 * MiB }] };
  const web = await webWithSnapshots(true, request, undefined, options);
  const { cluster, owner } = web;
  // No device has room for the layer's whole size.
  owner.disk.capacityBytes = GiB;
  cluster.machine('host-2').crash();
  await cluster.run(7000);
  await web.create('a');
  const layer = () => owner.manager.objects({}).at(-1).components;
  await cluster.until(() => layer()[1]?.state === 'active', 5000, 200);
  const { disk } = owner.virtual.device(layer()[1].device);
  disk.capacityBytes = Math.ceil(disk.usedBytes / 0.96);
  await cluster.until(() => layer().length === 1, 60_000, 500);
  for (let round = 0; round < 20; round += 1) {
    await cluster.run(500);
    expect(layer()).toHaveLength(1);
  }
  await web.writes();
  await cluster.machine('host-2').boot();
  await cluster.until(() => layer()[1]?.state === 'active', 40_000, 500);
});

it('removes an older snapshot on two nodes if another drive takes the partial replica', async () => {
  const web = await degraded(['a', 'b'], { ...twoNodes, devices: drives });
  await web.stop();
  await web.remove('a');
  await web.covered();
  await web.survives(web.disks()[0].components.find(({ state }) => state === 'active').device);
});

it('refuses a resize after which no device could take a new partial replica', async () => {
  const web = await degraded([], { devices: drives.slice(0, 1) });
  await web.covered();
  await web.stop();
  await web.leaveRoom(0);
  const { disk } = web.cluster.machine('host-3').virtual.device('d1');
  disk.capacityBytes = disk.usedBytes;
  await web.cluster.run(1500);
  expect(await web.outcome(resize(web))).toMatch(/would lose the second copy of its latest writes/);
});
