// Whatever is made while hosts are away is as available as an older VM once they are back. Each case makes one object of each
// kind, and ends with a second failure that the older VM survives.

import { expect, it } from 'vitest';
import type { Task } from '../../../../src/schema/tasks.ts';
import { Cluster, type ClusterOptions, MiB } from '../../../support/cluster.ts';
import { slowWrites } from '../../../support/effort.ts';
import { ended } from '../tasks/support.ts';
import { timings as quickRetreat, recordsOf } from './support.ts';

const layouts = {
  'two nodes': { hosts: 3, witnesses: ['host-3'] },
  'three hosts': { hosts: 3 },
  'two rooms': { hosts: 5, witnesses: ['host-5'], sites: ['a', 'a', 'b', 'b', 'c'] },
  'five voters': { hosts: 5 },
} satisfies Record<string, ClusterOptions>;

interface Case {
  readonly layout: keyof typeof layouts;
  /** Numbers of hosts. host-1 makes the objects. */
  readonly away: readonly number[];
  readonly second: readonly number[];
  /** The second failure comes before the first hosts return. */
  readonly overlaps?: true;
  /** The daemon of host-1 has never heard from the absent hosts. */
  readonly restarts?: true;
}

const cases: readonly Case[] = [
  { layout: 'two nodes', away: [3], second: [1], overlaps: true },
  { layout: 'two nodes', away: [2], second: [1] },
  { layout: 'two nodes', away: [2], second: [3], overlaps: true, restarts: true },
  { layout: 'three hosts', away: [2], second: [1], overlaps: true },
  { layout: 'three hosts', away: [3], second: [2], overlaps: true, restarts: true },
  { layout: 'two rooms', away: [5], second: [1, 2], overlaps: true },
  { layout: 'two rooms', away: [5], second: [3, 4], overlaps: true },
  { layout: 'two rooms', away: [3, 4], second: [1, 2] },
  { layout: 'five voters', away: [5], second: [1, 2], overlaps: true },
  { layout: 'five voters', away: [4, 5], second: [1, 2] },
];

/** A tenth of `repairDelay` must be longer than the time that the objects get after the return. */
const timings = { ...quickRetreat, repairDelayMs: 400_000 };
const settledMs = 41_000;
const afterReturnMs = 25_000;

function requestFor(name: string, failuresToTolerate: number) {
  const disks = [{ sizeBytes: MiB, policy: { failuresToTolerate, stripes: 1 } }];
  return { name, memoryBytes: 96 * MiB, disks };
}

/** Returns the names of the objects that each kind of creation has added. */
async function makeEachKind(cluster: Cluster, failures: number): Promise<Map<string, string[]>> {
  const { manager } = cluster.machine('host-1');
  const done = async (task: Promise<Task>) =>
    expect((await ended(cluster, manager, task)).error).toBeNull();
  const { disks } = requestFor('', failures);
  const kinds: Record<string, () => Promise<unknown>> = {
    'a VM with UEFI and a TPM': () => {
      const more = { firmware: 'uefi', tpm: true, allowDegraded: true } as const;
      return cluster.wait(manager.createVm({ ...requestFor('new', failures), ...more }));
    },
    'a clone': () => done(manager.cloneVm('source', { name: 'clone' }, null)),
    'a disk': () => done(manager.addDisk('web', disks[0]!, null)),
    'a snapshot with memory': () => done(manager.snapshots.create('web', { memory: true }, null)),
    'the saved memory of a suspended VM': () => done(manager.suspendVm('sleeper', null)),
  };
  if (failures === 1) {
    kinds['a VM on shared storage'] = () => {
      const request = { ...requestFor('shared', 1), disks: [{ path: '/mnt/nfs/shared.img' }] };
      return cluster.wait(manager.createVm(request));
    };
    kinds['an image'] = async () => {
      const image = { name: 'base', kind: 'iso', sizeBytes: MiB, source: 'base' } as const;
      const work = await cluster.wait(manager.images.begin(image));
      work.finish();
      await cluster.wait(work.done);
    };
  }
  const ids = () => [...cluster.ledger.namespaces(), ...cluster.ledger.disks()].map(({ id }) => id);
  const made = new Map<string, string[]>();
  for (const [kind, make] of Object.entries(kinds)) {
    const before = ids();
    await make();
    const added = ids().filter((id) => !before.includes(id));
    expect(added, kind).not.toEqual([]);
    made.set(kind, added);
  }
  return made;
}

it.each(cases)(
  'on $layout, survives the loss of $second after $away was away (overlap: $overlaps)',
  async ({ layout, away, second, overlaps, restarts }) => {
    const cluster = new Cluster({ ...layouts[layout], timings, writeIntervalMs: slowWrites(2000) });
    for (const { virtual } of cluster.machines)
      virtual.capabilities = { ...virtual.capabilities, hasTpm: true, firmwares: ['uefi'] };
    await cluster.start();
    const machines = (numbers: readonly number[]) => numbers.map((at) => cluster.machines[at - 1]!);
    const maker = cluster.machine('host-1');
    const failures = layout === 'five voters' ? 2 : 1;
    for (const name of ['old', 'source', 'web', 'sleeper']) {
      await cluster.wait(maker.manager.createVm(requestFor(name, failures)));
      if (name === 'web' || name === 'sleeper') await maker.startVm(name);
    }
    await cluster.run(layout === 'two rooms' ? settledMs : 3000);
    for (const machine of machines(away)) machine.crash();
    await cluster.run(10_000);
    if (restarts) {
      maker.killDaemon();
      await maker.boot();
      await cluster.run(8000);
    }
    const made = await makeEachKind(cluster, failures);
    await cluster.run(3000);

    if (overlaps) for (const machine of machines(second)) machine.crash();
    for (const machine of machines(away)) await machine.boot();
    await cluster.run(afterReturnMs);
    if (!overlaps) for (const machine of machines(second)) machine.crash();
    await cluster.run(8000);

    const { manager } = cluster.machines.find((_, index) => !second.includes(index + 1))!;
    const isAccessible = (object: string) => manager.object(object).accessible.accessible;
    expect(recordsOf(cluster, 'old').map(({ id }) => isAccessible(id))).toEqual([true, true]);
    const lost = [...made].filter(([, objects]) => !objects.every(isAccessible));
    expect(lost.map(([kind]) => kind)).toEqual([]);
    await cluster.until(() => cluster.running('web').length === 1, 30_000);
    for (const name of ['clone', 'sleeper']) await cluster.wait(manager.startVm(name, {}));
  },
);

it('names an absent host whose store only a tombstone has', async () => {
  const cluster = new Cluster({ hosts: 3, timings });
  await cluster.start();
  const maker = cluster.machine('host-1');
  await cluster.wait(maker.manager.createVm(requestFor('web', 1)));
  cluster.machine('host-2').crash();
  maker.killDaemon();
  await maker.boot();
  await cluster.run(8000);
  await cluster.wait(maker.manager.removeVm('web'));
  await cluster.wait(maker.manager.createVm({ ...requestFor('web', 1), allowDegraded: true }));
  expect(recordsOf(cluster).map(({ voters }) => voters.length)).toEqual([3, 3]);
});
