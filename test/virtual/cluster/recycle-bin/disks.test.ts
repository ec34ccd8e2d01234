// Removed disks and reverted states come back from the recycle bin. The guests check every block that they read.

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { HoldfastError } from '../../../../src/model/errors.ts';
import { components } from '../../../../src/model/record.ts';
import { uefiBuilds } from '../../../../src/model/vm/firmware.ts';
import type { Storage } from '../../../../src/storage/api/storage.ts';
import { VmCreator } from '../../../../src/storage/objects/create.ts';
import { storage, WebOnCeph } from '../ceph/web-on-ceph.ts';
import { interrupter, MiB, webWithSnapshots } from '../snapshots/web-with-snapshots.ts';
import { offer } from '../vm/support.ts';
import { binOf } from './bin.ts';

async function webWithBin(...args: Parameters<typeof webWithSnapshots>) {
  const web = await webWithSnapshots(...args);
  const bin = binOf(web.cluster);
  const items = () => bin.at().bin.list();
  const undo = (index = -1) => bin.restore(items().at(index)!.id);
  const addDisk = (more = {}) =>
    web.done(web.owner.manager.addDisk('web', { sizeBytes: 2 * MiB, ...more }, null));
  const kinds = () => items().map(({ kind }) => kind);
  return { ...web, bin, items, undo, addDisk, kinds };
}

describe('a removed disk', () => {
  it.each([true, false])('comes back with its data; running: %s', async (isRunning) => {
    const web = await webWithBin(true);
    if (!isRunning) await web.stop();
    await web.removeDisk('disk1');
    await web.cluster.run(15_000);
    expect(web.items()).toMatchObject([
      { kind: 'disk', name: 'web/disk1', sizeBytes: MiB, state: 'restorable' },
    ]);
    expect([web.objects(), web.components()]).toEqual([['disk0'], 4]);
    expect(await web.undo()).toMatchObject({ disk: 'disk1', notes: [] });
    await (isRunning ? web.writes() : web.start());
    await web.stop();
    await web.start();
    expect([web.items(), web.disks()]).toEqual([[], { disk0: 1, disk1: 1 }]);
  });

  it('takes another name, and gives up its label, if a new disk has them', async () => {
    const disks = [{ sizeBytes: MiB }, { sizeBytes: MiB, label: 'data' }];
    const web = await webWithBin(true, { disks });
    await web.removeDisk('disk1');
    await web.addDisk({ label: 'data' });
    const { disk, notes } = await web.undo();
    expect([disk, notes.length]).toEqual(['disk2', 2]);
    await web.stop();
    await web.start();
    expect(web.disks()).toEqual({ disk0: 1, disk1: 2, disk2: 1 });
    expect(web.objects()).toEqual(['disk0', 'disk1', 'disk2']);
  });

  it('comes back with its last writes while snapshots have it', async () => {
    const web = await webWithBin(true);
    await web.create('one');
    await web.writes();
    await web.create('two');
    await web.writes();
    await web.removeDisk('disk1');
    await web.remove('one');
    await web.undo();
    await web.writes();
    await web.stop();
    await web.start();
    await web.removeDisk('disk1');
    expect(web.kinds()).toEqual(['disk']);
    expect(await web.outcome(web.snapshots().remove('web', 'two', null))).toContain(
      'disk web/disk1',
    );
    expect([web.kinds(), web.listed()]).toEqual([['disk'], ['two ready']]);
    await web.remove('two', true);
    expect(web.kinds()).toEqual([]);
    expect(web.bin.events('bin.purged')).toEqual([expect.stringContaining('Disk web/disk1')]);
  });

  it('outlasts a second removal without purge', async () => {
    const web = await webWithBin(true);
    await web.create('one');
    await web.writes();
    await web.removeDisk('disk1');
    await expect(web.removeDisk('disk1')).rejects.toMatchObject({
      details: { kind: 'needs-purge' },
    });
    await web.undo();
    await web.writes();
    await web.removeDisk('disk1');
    await web.removeDisk('disk1', true);
    expect([web.items(), web.objects()]).toEqual([[], ['disk0', 'disk0+']]);
  });

  it('outlasts the item that it waits for', async () => {
    const { bin, ...web } = await webWithBin(false);
    await web.create('one');
    await web.removeDisk('disk1');
    await bin.settled(bin.at().bin.setKeep(10_000));
    await web.revert('one');
    await web.cluster.run(40_000);
    expect(web.kinds()).toEqual(['disk', 'revert']);
  });

  it.each(['undone', 'purged'])('waits for a revert that is then %s', async (end) => {
    const { bin, ...web } = await webWithBin(true);
    await web.create('one');
    await web.writes();
    await web.removeDisk('disk1');
    await web.revert('one');
    await web.writes();
    expect(web.items()).toMatchObject([
      { kind: 'disk', state: 'inaccessible' },
      { kind: 'revert' },
    ]);
    await expect(web.undo(0)).rejects.toThrow('undo that one first');
    await web.stop();
    if (end === 'purged') {
      const [disk, revert] = web.items().map(
        ({ id }) =>
          () =>
            bin.settled(bin.at().bin.purge(id)),
      );
      await expect(revert()).rejects.toThrow('Other items build on this one');
      await disk().then(revert);
      return expect(web.items()).toEqual([]);
    }
    await web.undo();
    await web.undo(0);
    await web.start();
    expect(web.disks()).toEqual({ disk0: 1, disk1: 1 });
  });

  it('is deleted by a purge, by its time, or at once', async () => {
    const disks = Array.from({ length: 4 }, () => ({ sizeBytes: MiB }));
    const { cluster, bin, ...web } = await webWithBin(true, { disks });
    cluster.allowViolation('removed-by-user');
    await web.done(bin.at().removeDisk('web', 'disk3', null, true));
    await web.removeDisk('disk2');
    await bin.settled(bin.at().bin.purge('web/disk2'));
    await bin.settled(bin.at().bin.setKeep(20_000));
    await web.removeDisk('disk1');
    await cluster.run(10_000);
    expect([bin.names(), web.components()]).toEqual([['web/disk1'], 4]);
    await cluster.until(() => web.components() === 2, 40_000);
    expect([bin.names(), bin.events('bin.expired').length]).toEqual([[], 1]);
  });

  it('skips the bin if it is a scratch disk', async () => {
    const web = await webWithBin(false);
    await web.addDisk({ scratch: true });
    await web.removeDisk('disk2');
    expect(web.items()).toEqual([]);
  });

  it('stays beside any number of newer items, until the record of its VM is full', async () => {
    const web = await webWithBin(false);
    for (let count = 0; count < 18; count += 1)
      await web.removeDisk('disk1').then(() => web.addDisk());
    for (const key of 'abcdefghij')
      await web.bin.settled(
        (web.owner.host!.catalog as unknown as Storage).setMetadata(
          web.other().vm('web').id,
          'test',
          key,
          'x'.repeat(15_500),
        ),
      );
    const refusal = await web.outcome(web.other().removeDisk('web', 'disk1', null));
    await web.cluster.run(25_000);
    expect([refusal, web.items().length]).toEqual([expect.stringContaining('has no room'), 18]);
    await web.removeDisk('disk1', true);
  });

  it('goes and comes back with its VM, and is purged with it', async () => {
    const { bin, ...web } = await webWithBin(true);
    await web.removeDisk('disk1');
    await web.stop();
    await bin.remove();
    expect(web.kinds()).toEqual(['vm']);
    await bin.restore();
    await web.undo();
    await web.start();
    await web.removeDisk('disk1');
    await web.stop();
    await bin.settled(bin.at().removeVm('web'));
    await web.cluster.until(() => web.components() === 0, 20_000);
    expect(web.items()).toEqual([]);
  });

  it('does not count for the health of its VM, and is repaired', async () => {
    const { cluster, bin, ...web } = await webWithBin(true, {}, undefined, {
      hosts: 4,
      timings: { repairDelayMs: 10_000 },
    });
    const disk = web
      .other()
      .vm('web')
      .objects.find(({ name }) => name === 'disk1')!;
    await web.removeDisk('disk1');
    const holder = disk.components.find(({ host }) => host !== 'host-1')!.host;
    const asked = bin.at('host-1');
    cluster.machine(holder).crash();
    await cluster.run(5000);
    expect(asked.vm('web').objects.map(({ name }) => name)).not.toContain('binned-disk1');
    const hostsOfDisk = () =>
      components(cluster.ledger.disks().find(({ id }) => id === disk.object)!.blueprint).map(
        ({ host }) => host,
      );
    await cluster.until(() => !hostsOfDisk().includes(holder), 120_000, 1000);
    await bin.restore('web/disk1', undefined, 'host-1');
    await web.writes();
  });
});

describe('a revert', () => {
  const uefi = { firmware: 'uefi', tpm: true } as const;
  const withTpm = (cluster) => {
    for (const { name } of cluster.machines)
      offer(cluster, name, { firmwares: uefiBuilds, hasTpm: true });
  };

  async function reverted(isRunning = true) {
    const web = await webWithBin(true);
    await web.create('one');
    await web.writes();
    await web.addDisk();
    await web.create('two');
    await web.writes();
    if (!isRunning) await web.stop();
    await web.revert('one');
    await (isRunning ? web.writes() : web.start());
    return web;
  }

  it.each([true, false])('is undone, and that again; running: %s', async (isRunning) => {
    const web = await reverted(isRunning);
    expect([web.kinds(), web.listed()]).toEqual([['revert'], ['one ready']]);
    await expect(web.undo()).rejects.toThrow('is running');
    await web.stop();
    expect(await web.undo()).toMatchObject({ kind: 'revert', binItem: { kind: 'revert' } });
    await web.start();
    expect(web.listed()).toEqual(['one ready', 'two ready']);
    expect(web.disks()).toEqual({ disk0: 1, disk1: 1, disk2: 2 });
    await web.stop();
    expect((await web.undo()).notes).toEqual(['It no longer has its disk2']);
    await web.start();
    expect(web.listed()).toEqual(['one ready']);
    await web.stop();
    await web.undo();
    await web.revert('two');
    await web.start();
  });

  it('gives back the hardware and the state of the firmware', async () => {
    const web = await webWithBin(false, uefi, withTpm);
    const state = () =>
      web
        .other()
        .vm('web')
        .objects.filter(({ name }) => name === 'tpm')[0].object;
    await web.create('one');
    const before = state();
    await web.bin.settled(web.other().changeVm('web', { cpus: 2 }));
    await web.revert('one');
    expect([state() === before, web.other().vm('web').spec.cpus]).toEqual([false, 1]);
    await web.undo();
    expect([state(), web.other().vm('web').spec.cpus]).toEqual([before, 2]);
  });

  it('outlasts the merge of an earlier snapshot, and refuses the removal of its own', async () => {
    const web = await webWithBin(true);
    for (const name of ['one', 'two']) await web.create(name).then(web.writes);
    await web.revert('two');
    await web.remove('one');
    await web.stop();
    await web.undo();
    await web.start();
    expect(await web.outcome(web.snapshots().remove('web', 'two', null))).toContain(
      'before a revert',
    );
    await web.remove('two', true);
    await web.cluster.until(() => web.components() === 4, 30_000);
    expect(web.items()).toEqual([]);
  });

  it('stays while its snapshot is in a later item', async () => {
    const web = await webWithBin(true);
    for (const name of ['one', 'two']) await web.create(name).then(web.writes);
    for (const name of ['two', 'one']) await web.revert(name).then(web.writes);
    await web.stop();
    await expect(web.undo(0)).rejects.toThrow('a later revert or restore');
    await web.undo(1);
    await web.undo(0);
    await web.start();
    await web.revert('one');
    expect(web.items()).toHaveLength(3);
    await expect(web.bin.settled(web.other().bin.purge(web.items()[2].id))).rejects.toThrow(
      'build on',
    );
  });

  it('spares the guest if the present state has no place, and goes ahead with purge', async () => {
    const web = await webWithBin(true);
    await web.create('one');
    await web.leaveRoom(-MiB);
    const [guest] = web.owner.virtual.guests.values();
    const refusal = await web.outcome(web.snapshots().revert('web', 'one', true, null));
    expect([refusal, guest.state]).toEqual([
      expect.stringContaining('could not be undone'),
      'running',
    ]);
    await web.revert('one', true);
    await web.writes();
  });

  it.each([true, false])(
    'is called off if its new layers fail later; running: %s',
    async (isRunning) => {
      const web = await webWithBin(true);
      for (const name of ['one', 'two']) await web.create(name).then(web.writes);
      await web.stop();
      await web.bin.settled(web.other().changeVm('web', { cpus: 2 }));
      if (isRunning) await web.start();
      const failing = vi
        .spyOn(VmCreator.prototype, 'createDisk')
        .mockRejectedValue(new HoldfastError('disk-full', 'a device has filled'));
      onTestFinished(() => failing.mockRestore());
      expect(await web.outcome(web.snapshots().revert('web', 'one', true, null))).toContain(
        'could not be undone',
      );
      failing.mockRestore();
      await web.cluster.run(1000);
      expect([web.listed(), web.items()]).toEqual([['one ready', 'two ready'], []]);
      await (isRunning ? web.writes() : web.start());
      expect(web.other().vm('web')).toMatchObject({ spec: { cpus: 2 }, pending: [] });
    },
  );

  it('is not undone on a VM that is locked against removal', async () => {
    const web = await reverted();
    await web.stop();
    await web.bin.settled(web.other().changeVm('web', { removalLock: true }));
    await expect(web.undo()).rejects.toThrow('locked against removal');
  });

  it.each(['revertBegun', 'laterDropped', 'layerEmptied'])(
    'is kept after a crash at %s',
    async (step) => {
      const web = await webWithBin(true);
      await web.create('one');
      await web.writes();
      await interrupter(web, 'crash')(`snapshot.${step}`, () =>
        web.snapshots().revert('web', 'one', true, null),
      );
      await web.writes();
      await web.stop();
      await web.undo();
      await web.start();
    },
  );
});

describe('on Ceph', () => {
  async function onCeph() {
    const web = await WebOnCeph.running();
    const { cluster, ceph } = web;
    const bin = binOf(cluster);
    const done = async (begun) => bin.settled(bin.at().tasks.resultOf(await cluster.wait(begun)));
    const snapshotsInPool = () => [...ceph.images.values()].map((one) => one.snapshots.size);
    const undo = () => bin.restore(bin.at().bin.list().at(-1)!.id);
    const writes = () => {
      const before = cluster.writes('web');
      return cluster.until(() => cluster.writes('web') > before + 3, 30_000);
    };
    return { cluster, ceph, bin, done, snapshotsInPool, undo, writes };
  }

  it('a removed image comes back to a running guest, and is deleted by its purge', async () => {
    const { cluster, ceph, bin, done, undo, writes } = await onCeph();
    cluster.allowViolation('removed-by-user');
    await done(bin.at().addDisk('web', { sizeBytes: MiB, storage }, null));
    await writes();
    await done(bin.at().removeDisk('web', 'disk1', null));
    await undo();
    await writes();
    await bin.stop();
    await bin.runs();
    await done(bin.at().removeDisk('web', 'disk1', null));
    expect(ceph.images.size).toBe(2);
    await bin.settled(bin.at().bin.purge('web/disk1'));
    expect(ceph.images.size).toBe(1);
    await done(bin.at().addDisk('web', { sizeBytes: MiB, storage }, null));
    await done(bin.at().removeDisk('web', 'disk1', null));
    await bin.stop();
    await bin.settled(bin.at().removeVm('web'));
    expect(ceph.images.size).toBe(0);
  });

  it('a removed image refuses the revert and the removal of a snapshot that would destroy it', async () => {
    const { cluster, bin, done, undo, writes } = await onCeph();
    cluster.allowViolation('removed-by-user');
    const { snapshots } = bin.at();
    await done(snapshots.create('web', { name: 'without' }, null));
    await done(bin.at().addDisk('web', { sizeBytes: MiB, storage }, null));
    await done(snapshots.create('web', { name: 'with' }, null)).then(writes);
    await done(bin.at().removeDisk('web', 'disk1', null));
    await expect(done(snapshots.revert('web', 'with', true, null))).rejects.toThrow(
      'disk web/disk1',
    );
    await expect(done(snapshots.remove('web', 'with', null))).rejects.toThrow('disk web/disk1');
    // This revert leaves the image alone.
    await done(snapshots.revert('web', 'without', true, null)).then(writes);
    await bin.stop();
    await undo();
    await cluster.run(10_000);
    await bin.restore('web/disk1');
    await bin.runs();
    await done(bin.at().removeDisk('web', 'disk1', null));
    await done(snapshots.remove('web', 'with', null, true));
  });

  it('a revert is undone, and its RBD snapshots go with its item', async () => {
    const { cluster, bin, done, snapshotsInPool, undo, writes } = await onCeph();
    const { snapshots } = bin.at();
    for (const name of ['one', 'two'])
      await done(snapshots.create('web', { name }, null)).then(writes);
    await done(snapshots.revert('web', 'one', true, null)).then(writes);
    // A removal takes the RBD snapshots with lower ids that the definition lacks for strays.
    await done(snapshots.create('web', { name: 'three' }, null));
    await done(snapshots.remove('web', 'three', null));
    expect(snapshotsInPool()).toEqual([3]);
    await bin.stop();
    await undo();
    await bin.runs();
    await cluster.run(10_000);
    expect(
      bin
        .at()
        .vm('web')
        .spec.snapshots?.map(({ name }) => name),
    ).toEqual(['one', 'two']);
    await done(snapshots.revert('web', 'two', true, null, true)).then(writes);
    await bin.settled(bin.at().bin.purge('web'));
    await cluster.until(() => snapshotsInPool()[0] === 2, 30_000);
    await writes();
  });
});
