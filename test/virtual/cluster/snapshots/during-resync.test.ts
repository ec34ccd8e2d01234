// A replica returns and gets the pieces that it has missed, while the VM is backed up or its snapshots change. Afterwards
// the replicas are equal, and a guest checks every block on the one that was away.

import { beforeEach, expect, it, vi } from 'vitest';
import { fileOf } from '../../../../src/simulator/checkers/storage/replicas.ts';
import { RepairBudget } from '../../../../src/storage/mirror/copy/repair-budget.ts';
import { firstOf, inLongRun } from '../../../support/effort.ts';
import { MiB, webWithSnapshots } from './web-with-snapshots.ts';

const sizeBytes = 32 * MiB;
const busy = { blocks: 96, intervalMs: 20 };

/** While it is set, each copy stops after 16 regions, and its further turns wait here. */
let held: (() => void)[] | null = null;

// With its reserved share, the resync of so small a disk would be over before any operation. Here it gives way to the guest.
beforeEach(() => {
  const addJob = Reflect.get(RepairBudget.prototype, 'addJob');
  const spy = vi.spyOn(RepairBudget.prototype, 'addJob');
  spy.mockImplementation(function (this: RepairBudget, options) {
    const turn = addJob.call(this, { ...options, isRestoring: () => false });
    let turns = 0;
    return (...request) =>
      held !== null && ++turns > 16 ? void held.push(() => turn(...request)) : turn(...request);
  });
  return () => spy.mockRestore();
});

async function web() {
  const vm = await webWithSnapshots(true, { disks: [{ sizeBytes }] }, ({ workload }) =>
    Object.assign(workload, busy),
  );
  const { cluster, owner } = vm;
  await cluster.wait(owner.manager.repairs.setPriority('low'));
  const away = cluster.machine('host-2');
  const disks = () => owner.manager.vm('web').objects.filter(({ kind }) => kind === 'disk');
  const isResyncing = () => disks().some(({ resync }) => resync !== null);

  /** Begins the operation during a resync, and asserts which of the two ends first. */
  async function duringResync(operation: () => Promise<void>, endsFirst = true): Promise<void> {
    // A pause in the writes clears the marks, so that the resync copies only what is written from now on.
    Object.assign(cluster.workload, { blocks: 0, intervalMs: 1000 });
    await cluster.run(70_000);
    away.killDaemon();
    Object.assign(cluster.workload, busy);
    await cluster.run(8000);
    held = endsFirst ? [] : null;
    await away.boot();
    away.disk.slowerByMs = 150;
    await cluster.until(isResyncing, 20_000, 10);
    await operation();
    expect(isResyncing()).toBe(endsFirst);
    const waiting = held ?? [];
    held = null;
    for (const resume of waiting) resume();
    // The guest has written one piece in three places of each region.
    expect(owner.events.map(({ text }) => text).join()).toMatch(/\(32 regions, [56](\.\d)? MiB\)/);
    away.disk.slowerByMs = 0;
    await cluster.until(() => disks().every(({ problems }) => problems.length === 0), 60_000);
  }

  async function expectEqualReplicas(): Promise<void> {
    await vm.stop();
    for (const { components, sizeBytes: bytes } of disks()) {
      const [one, other] = components.map(({ host, component }) =>
        cluster.machine(host).disk.bytesOf(fileOf(component)).subarray(0, bytes),
      );
      expect(Buffer.compare(one as Uint8Array, other as Uint8Array)).toBe(0);
    }
    owner.crash();
    await cluster.run(10_000);
    await away.startVm('web');
    await vm.writes();
  }
  return { ...vm, duringResync, expectEqualReplicas };
}

it('a backup is one instant of the disk', async () => {
  const { cluster, owner, done, duringResync, expectEqualReplicas } = await web();
  const { world } = cluster;
  const { truth } = world.vm({ vm: owner.manager.vm('web').id, name: 'web', disks: [] });
  await duringResync(async () => {
    const repository = world.copies.expectBackup(truth);
    await done(owner.manager.createBackup('web', { repository }, null));
  });
  expect(cluster.log.join('\n')).toContain('is one instant of its source');
  await expectEqualReplicas();
});

inLongRun('test/virtual/cluster/snapshots/during-resync.test.ts', () => {
  it('a snapshot that is created has the missed writes', async () => {
    const { create, duringResync, expectEqualReplicas } = await web();
    await duringResync(() => create('one'));
    await expectEqualReplicas();
  });
});

it.each(firstOf(1, ['old', 'new']))('the %s one of two snapshots is merged', async (name) => {
  const { cluster, create, remove, listed, duringResync, expectEqualReplicas } = await web();
  await create('old');
  await cluster.run(600);
  await create('new');
  // The merge of the top layer waits for the slow replica, so the resync ends in its course. The next test has the other order.
  await duringResync(() => remove(name), name === 'old');
  expect(listed()).toHaveLength(1);
  await expectEqualReplicas();
});

it('a snapshot is created and merged into the disk that is being resynced', async () => {
  const vm = await web();
  const { create, remove, writes, objects, duringResync, expectEqualReplicas } = vm;
  // Otherwise the merge waits until the disk has a second copy.
  await vm.cluster.wait(vm.owner.manager.repairs.setPartialReplicas(false));
  await duringResync(async () => {
    await create('one');
    await writes();
    await remove('one');
  });
  expect(objects()).toEqual(['disk0']);
  await expectEqualReplicas();
});
