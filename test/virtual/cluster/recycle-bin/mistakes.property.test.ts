// Random changes of disks and snapshots, mixed with the return and the purge of any item. The guest checks every block that it
// reads, and in the end nothing is left of the VM.

import { expect, it } from 'vitest';
import { seedCount } from '../../../support/effort.ts';
import { SeededRandom } from '../../../support/seeded-random.ts';
import { MiB, storage, WebOnCeph } from '../ceph/web-on-ceph.ts';
import { binOf } from './bin.ts';

const seeds = Array.from({ length: seedCount(2) }, (_, index) => index + 1);
const refusals =
  /its hard disks are|no disk|later revert or restore|being removed|only as a copy|has no item|removed already|would destroy|left the recycle bin/;

it.each(seeds)(
  'an item stays until it is purged, and comes back whole, in seed %i',
  async (seed) => {
    const random = new SeededRandom(`mistakes ${seed}`);
    const anyDisk = () => ({ sizeBytes: MiB, storage: random.pick(['builtin', storage]) });
    const { cluster, ceph, manager } = await WebOnCeph.running([anyDisk(), anyDisk()]);
    cluster.allowViolation('removed-by-user'); // it knows only the requests of scenarios
    const bin = binOf(cluster);
    const done = async (task) => cluster.wait(manager.tasks.resultOf(await cluster.wait(task)));
    const snapshots = () => manager.vm('web').spec.snapshots?.map(({ name }) => name) ?? [];
    const ifAny = async <One>(all: One[], use: (one: One) => Promise<unknown>) =>
      all.length > 0 && use(random.pick(all));
    let [count, returns] = [0, 0];
    const snapshot = () => done(manager.snapshots.create('web', { name: `s${count}` }, null));
    const revert = () =>
      ifAny(snapshots(), (it) => done(manager.snapshots.revert('web', it, true, null)));
    const remove = () => done(manager.removeDisk('web', random.pick(['disk1', 'disk2']), null));
    const undo = () =>
      ifAny(manager.bin.list(), async ({ id, kind }) => {
        if (kind !== 'disk') await bin.stop();
        await cluster.wait(manager.bin.restore(id));
        returns += 1;
      });
    const purge = () => ifAny(manager.bin.list(), ({ id }) => cluster.wait(manager.bin.purge(id)));
    const force = () =>
      ifAny(snapshots(), (it) => done(manager.snapshots.remove('web', it, null, true)));
    const ids = () => manager.bin.list().map(({ id }) => id);
    const steps = [
      ...[snapshot, snapshot, revert, revert, remove, remove, undo, undo, undo],
      () => done(manager.addDisk('web', anyDisk(), null)),
      () => done(manager.resizeDisk('web', 'disk0', { addBytes: MiB }, null)),
      () => ifAny(snapshots(), (it) => done(manager.snapshots.remove('web', it, null))),
      purge,
      force,
    ];
    for (; count < 30 || returns === 0; count += 1) {
      const [step, before] = [random.pick(steps), ids()];
      await step().catch((error) => expect(error.message).toMatch(refusals));
      await cluster.run(500);
      const gone = before.filter((id) => !ids().includes(id));
      if (step !== force)
        expect(gone.length).toBeLessThanOrEqual(step === undo || step === purge ? 1 : 0);
      if (manager.vm('web').power === 'off') await bin.runs();
      await cluster.run(500);
    }
    for (const name of snapshots().toReversed()) {
      await done(manager.snapshots.revert('web', name, true, null, true));
      await cluster.run(1000);
    }
    while (bin.names().length > 0) await bin.settled(manager.bin.purge(manager.bin.list()[0].id));
    for (const name of snapshots()) await done(manager.snapshots.remove('web', name, null));
    await cluster.run(25_000);
    const { disks } = manager.vm('web').spec;
    expect(ceph.images.size + cluster.ledger.disks().length).toBe(disks.length);
    expect([...ceph.images.values()].flatMap((image) => [...image.snapshots.keys()])).toEqual([]);
  },
);
