// What a device that is restored from an image can bring back after the tombstones have gone: disks, which leave no ids, and
// VMs whose ids were shed. See docs/internals/protocols/register.md, "Forgotten objects".

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { type ObjectId, objectId } from '../../../../src/model/ids.ts';
import { maxMixedIds, Shedding } from '../../../../src/storage/directory/shedding.ts';
import { GroupCommitJournal } from '../../../../src/storage/journal/journal.ts';
import { decodeEntry, encodeEntry } from '../../../../src/storage/register/acceptor-state.ts';
import { Cluster, type Machine, MiB } from '../../../support/cluster.ts';
import { editNewRecords } from '../../../support/old-data.ts';

const timings = { tombstoneAgeMs: 15_000, tombstoneIntervalMs: 2000 };
const collectionMs = timings.tombstoneAgeMs + 3 * timings.tombstoneIntervalMs;
const options = { hosts: 3, timings, writeIntervalMs: 1000 };
const disk = { sizeBytes: MiB };

const journalOf = ({ disk }: Machine): string =>
  [...disk.files.keys()]
    .filter((name) => name.startsWith('registers/journal'))
    .map((name) => new TextDecoder().decode(disk.bytesOf(name)))
    .join();

const hostsKnowing = (cluster: Cluster, object: ObjectId): string[] =>
  cluster.machines.flatMap(({ name, manager }) => {
    try {
      return manager.object(object) && name;
    } catch {
      return [];
    }
  });

const filesOf = (cluster: Cluster, object: ObjectId): string[] =>
  cluster.machines.flatMap(({ disk }) =>
    [...disk.files.keys()].filter((it) => it.includes(object)),
  );

/** Restores the host's device so that no host notices: all lose their power, and what they remember of other devices. */
async function restoreUnnoticed(cluster: Cluster, name: string): Promise<void> {
  for (const machine of cluster.machines) machine.crash();
  const restored = cluster.machine(name).disk;
  expect(restored.restore(restored)).toBe(true);
  for (const { disk } of cluster.machines) disk.files.delete('age');
  for (const machine of cluster.machines) await machine.boot();
  await cluster.run(5000);
}

/** `web` has had a snapshot, whose layer is on host-2's image and whose tombstone has gone. */
async function afterSnapshot(): Promise<{ cluster: Cluster; layer: ObjectId }> {
  const cluster = await Cluster.started(options);
  // The restored replica of the VM's disk lacks flushed writes. The guest must still read them.
  cluster.allowViolation('flushed-is-durable');
  await cluster.runWeb({ disks: [disk] });
  const { manager } = cluster.machine('host-1');
  await cluster.wait(manager.snapshots.create('web', { name: 'before' }));
  await cluster.run(3000);
  const layer = cluster.ledger.namespace(manager.vm('web').id)?.disks[1] as ObjectId;
  cluster.machine('host-2').disk.takeImage();
  await cluster.wait(manager.snapshots.remove('web', 'before'));
  await cluster.run(collectionMs + 5000);
  expect(journalOf(cluster.machine('host-1'))).toContain(`{"object":"${layer}","dropped":true}`);
  expect(filesOf(cluster, layer)).toEqual([]);
  return { cluster, layer };
}

describe('a removed layer that comes back', () => {
  it('is not used by its running VM, and is deleted again', async () => {
    const { cluster, layer } = await afterSnapshot();
    await restoreUnnoticed(cluster, 'host-2');
    expect(hostsKnowing(cluster, layer)).toHaveLength(3);
    const writes = cluster.writes('web');
    await cluster.run(collectionMs);
    expect(hostsKnowing(cluster, layer)).toEqual([]);
    expect(filesOf(cluster, layer)).toEqual([]);
    expect(cluster.writes('web')).toBeGreaterThan(writes);
    expect(cluster.machine('host-1').manager.vm('web').spec.disks).toHaveLength(1);
  });

  it('stays while a member is away, which may know better', async () => {
    const { cluster, layer } = await afterSnapshot();
    await restoreUnnoticed(cluster, 'host-2');
    cluster.machine('host-3').crash();
    await cluster.run(2 * collectionMs);
    expect(filesOf(cluster, layer)).not.toEqual([]);
    await cluster.machine('host-3').boot();
    await cluster.run(collectionMs + 5000);
    expect(filesOf(cluster, layer)).toEqual([]);
  });

  it('is deleted at once if its VM was removed too', async () => {
    const { cluster, layer } = await afterSnapshot();
    const { manager } = cluster.machine('host-1');
    await cluster.wait(manager.stopVm('web', { force: true }));
    await cluster.wait(manager.removeVm('web'));
    await cluster.run(2 * collectionMs);
    await restoreUnnoticed(cluster, 'host-2');
    expect(cluster.machines.flatMap((one) => one.manager.vms())).toEqual([]);
    expect(filesOf(cluster, layer)).toEqual([]);
  });
});

describe('the mixed ids of a cluster that has aged under release 0.7.0', () => {
  const ids = Array.from({ length: maxMixedIds }, (_, index) => objectId(`layer-${index}`));
  const areKept = (cluster: Cluster) =>
    cluster.machines.map((one) => journalOf(one).includes('"layer-'));

  /** Until the result is called, journals get what that release writes for a dropped tombstone, and once all of `ids`. */
  function writeAsOldRelease(): () => void {
    const { append } = GroupCommitJournal.prototype;
    const aged = new Set<GroupCommitJournal>();
    const spy = vi.spyOn(GroupCommitJournal.prototype, 'append');
    onTestFinished(() => spy.mockRestore());
    spy.mockImplementation(function (this: GroupCommitJournal, bytes, done) {
      const entry = bytes instanceof Uint8Array ? decodeEntry(bytes) : {};
      if ('forgottenVms' in entry) return done(null);
      if (!('dropped' in entry && 'object' in entry)) return append.call(this, bytes, done);
      const forgottenIds = [entry.object as ObjectId, ...(aged.has(this) ? [] : ids)];
      aged.add(this);
      append.call(this, encodeEntry({ committed: [], forgottenIds }), () => {});
      append.call(this, encodeEntry({ object: entry.object as ObjectId, forgotten: true }), done);
    });
    return () => spy.mockRestore();
  }

  /** `web` ran on host-2's image, and is forgotten. `kept` exists. No store sheds until `allowShedding` is called. */
  async function aged(hosts = 3): Promise<Cluster> {
    vi.spyOn(Shedding.prototype, 'look').mockImplementation(() => {});
    onTestFinished(allowShedding);
    const endEdits = editNewRecords((record) => ({
      ...record,
      voters: record.voters.map(({ level: _, ...voter }) => voter),
    }));
    const cluster = await Cluster.started({ ...options, hosts });
    const { manager } = cluster.machine('host-1');
    await cluster.makeWeb({ name: 'kept', disks: [disk] });
    await cluster.runWeb({ disks: [{ path: '/mnt/nfs/web.img' }] });
    cluster.machine('host-2').disk.takeImage();
    const end = writeAsOldRelease();
    await cluster.wait(manager.stopVm('web', { force: true }));
    await cluster.wait(manager.removeVm('web'));
    await cluster.run(collectionMs);
    for (const machine of cluster.machines) machine.killDaemon();
    end();
    endEdits();
    for (const machine of cluster.machines) await machine.boot();
    await cluster.run(5000);
    expect(areKept(cluster)).not.toContain(false);
    return cluster;
  }

  const allowShedding = () => vi.spyOn(Shedding.prototype, 'look').mockRestore();

  it('are shed, and still no removed VM starts', async () => {
    const cluster = await aged();
    allowShedding();
    await cluster.run(10_000);
    expect(areKept(cluster)).toEqual([false, false, false]);
    await restoreUnnoticed(cluster, 'host-2');
    await cluster.run(30_000);
    await expect(cluster.machine('host-2').startVm('web')).rejects.toThrow(/quorum|accessible/);
    expect(cluster.boots('web')).toBe(1);
    // The documented way to take it off the list.
    for (const machine of cluster.machines) machine.killDaemon();
    cluster.machine('host-2').crash();
    cluster.machine('host-2').disk.replace();
    for (const machine of cluster.machines) await machine.boot();
    await cluster.run(5000);
    expect(
      cluster
        .machine('host-1')
        .manager.vms()
        .map(({ name }) => name),
    ).toEqual(['kept']);
  });

  it('leave the VMs of that time able to get new voters, and new VMs to be made', async () => {
    const cluster = await aged(5);
    allowShedding();
    await cluster.run(10_000);
    expect(areKept(cluster)).not.toContain(true);
    const { manager } = cluster.machine('host-1');
    await cluster.wait(
      manager.setDiskPolicy('kept', 'disk0', { failuresToTolerate: 2, stripes: 1 }),
    );
    await cluster.makeWeb({ name: 'new', disks: [disk] });
    await cluster.until(() => manager.object('kept/namespace').voters.length === 5, 60_000, 500);
    await cluster.run(10_000);
    cluster.machine('host-2').crash();
    await cluster.machine('host-1').startVm('new');
    cluster.machine('host-3').crash();
    await cluster.run(5000);
    await cluster.machine('host-1').startVm('kept');
    expect(cluster.running('kept')).toEqual(['host-1']);
  });

  it('stay while a member is away, whose records may name this voter', async () => {
    const cluster = await aged();
    allowShedding();
    cluster.machine('host-3').crash();
    await cluster.run(20_000);
    expect(areKept(cluster)).toEqual([true, true, true]);
    await cluster.machine('host-3').boot();
    await cluster.run(10_000);
    expect(areKept(cluster)).toEqual([false, false, false]);
  });
});
