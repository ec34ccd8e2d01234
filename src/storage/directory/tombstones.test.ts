// Tests tombstones on whole stores: all of them go, and no removed VM comes back, whichever host restarts, is away, or
// gets a former disk back.

import { describe, expect, it } from 'vitest';
import { isLongRun } from '../../../test/support/effort.ts';
import { type LeaseHost, LeaseWorld } from '../../../test/support/lease-world.ts';
import {
  ballot,
  disk,
  diskId,
  namespace,
  namespaceId,
  vmSpec,
} from '../../../test/support/records.ts';
import { TestDisk } from '../../../test/support/virtual-ports.ts';
import { objectId, type VmId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import type { ObjectRecord } from '../../model/record.ts';
import type { Store } from '../store.ts';
import { bucketCount } from './directory.ts';

const ageMs = 15_000;
const intervalMs = 2000;
const timings = { tombstoneAgeMs: ageMs, tombstoneIntervalMs: intervalMs };

async function started(options: Partial<ConstructorParameters<typeof LeaseWorld>[0]> = {}) {
  const world = new LeaseWorld({ seed: 1, hosts: 3, timings, ...options });
  await world.boot();
  const [one, two, three] = world.hosts as [LeaseHost, LeaseHost, LeaseHost];
  return { world, one, two, three };
}

function make(world: LeaseWorld, by: LeaseHost, name: string, failuresToTolerate = 1) {
  const policy = { failuresToTolerate, stripes: 1 };
  const spec = vmSpec(name, [{ name: 'disk0', sizeBytes: 4096, policy }]);
  return world.clock.wait((by.store as Store).createVm(spec));
}

const remove = (world: LeaseWorld, by: LeaseHost, vm: VmId) =>
  world.clock.wait((by.store as Store).removeVm(vm));

/** How many records the host's directory has, as it tells a host that has none. */
function recordsOf(world: LeaseWorld, host: LeaseHost): Promise<number> {
  const nothing = new Uint8Array(bucketCount * 4);
  const counting = new Promise<number>((resolve, reject) =>
    host.peer?.request(host.name, 'directory.compare', null, nothing, 1000, (error, body) =>
      error === null ? resolve((body as { ballots: [] }).ballots.length) : reject(error),
    ),
  );
  return world.clock.wait(counting);
}

async function records(world: LeaseWorld): Promise<number[]> {
  const counts: number[] = [];
  for (const host of world.hosts) counts.push(await recordsOf(world, host));
  return counts;
}

async function restart(world: LeaseWorld): Promise<void> {
  for (const host of world.hosts) if (host.clock !== null) host.crash(true);
  for (const host of world.hosts) await host.boot();
  await world.clock.run(3000);
}

const vms = (world: LeaseWorld) =>
  world.hosts.flatMap(({ store }) => store?.vms() ?? []).map(({ name }) => name);

describe('tombstones', () => {
  it('go from the memory and the journal of every host', async () => {
    const { world, one, two } = await started();
    for (let index = 0; index < 20; index += 1) {
      await remove(world, two, await make(world, one, `vm-${index}`, index % 2));
    }
    await world.clock.run(ageMs / 2);
    expect(await records(world)).toEqual([40, 40, 40]);
    await world.clock.run(ageMs / 2 + 2 * intervalMs);
    expect(await records(world)).toEqual([0, 0, 0]);
    await restart(world);
    expect(await records(world)).toEqual([0, 0, 0]);
  });

  it('all go in one round, however many there are', async () => {
    const { world } = await started();
    const { vm, revision, policy, voters } = namespace(9);
    const entries = Array.from({ length: 2500 }, (_, index) => ({
      record: { kind: 'tombstone', id: objectId(`layer-${index}`), vm, revision, policy, voters },
      ballot: ballot(1),
    }));
    for (const { store } of world.hosts) store?.importEntries(entries as unknown as JsonValue);
    await world.clock.run(ageMs + intervalMs);
    expect(await records(world)).toEqual([0, 0, 0]);
  });

  it('stay while a host is away, and are known for long again after its return', async () => {
    const { world, one, three } = await started();
    const vm = await make(world, one, 'vm');
    three.crash(true);
    await remove(world, one, vm);
    await world.clock.run(2 * ageMs);
    expect(await recordsOf(world, one)).toBe(2);
    await three.boot();
    await world.clock.run(ageMs / 2);
    expect(await records(world)).toEqual([2, 2, 2]);
    await world.clock.run(ageMs);
    expect(await records(world)).toEqual([0, 0, 0]);
  });

  it('that a host could not forget come back from it, and go again', async () => {
    const { world, one, three } = await started();
    await remove(world, one, await make(world, one, 'vm'));
    const peer = one.peer as NonNullable<LeaseHost['peer']>;
    const { sendAll } = peer;
    peer.sendAll = (to, type, body) => {
      if (type === 'tombstones.forget') {
        three.crash(true);
        peer.sendAll = sendAll;
      }
      sendAll(to, type, body);
    };
    await world.clock.until(() => three.clock === null);
    await world.clock.run(100);
    expect(await recordsOf(world, one)).toBe(0);
    await three.boot();
    await world.clock.run(5000);
    expect(await records(world)).toEqual([2, 2, 2]);
    await world.clock.run(ageMs + 2 * intervalMs);
    expect(await records(world)).toEqual([0, 0, 0]);
    await restart(world);
    expect(await records(world)).toEqual([0, 0, 0]);
  });

  it('stay while the VM of a removed disk, or a disk of a removed VM, is there', async () => {
    const { world, one } = await started();
    const learn = (record: ObjectRecord, counter: number) =>
      one.store?.importEntries([{ record, ballot: ballot(counter) }] as unknown as JsonValue);
    const { vm, revision, policy, voters } = namespace(9);
    const buried = { kind: 'tombstone', vm, revision, policy, voters } as const;
    const other = objectId('disk-b');
    learn(namespace(1, { disks: [diskId] }), 1);
    learn({ ...buried, id: diskId }, 2);
    learn(disk(1, { id: other }), 3);
    await world.clock.run(2 * ageMs);
    expect(await records(world)).toEqual([3, 3, 3]);
    learn({ ...buried, id: namespaceId, endsVm: true }, 4);
    await world.clock.run(2 * ageMs);
    expect(await records(world)).toEqual([2, 2, 2]);
    learn({ ...buried, id: other }, 5);
    await world.clock.run(2 * ageMs);
    expect(await records(world)).toEqual([0, 0, 0]);
  });

  /** Removes a VM while `three` has an empty disk in place of its own, then puts the old disk back. */
  async function removedWithout(
    hosts: number,
    meanwhile: (world: LeaseWorld, one: LeaseHost, vm: VmId) => Promise<void>,
  ): Promise<LeaseWorld> {
    const { world, one, three } = await started({ hosts });
    const vm = await make(world, one, 'vm', (hosts - 1) / 2);
    // What is written for this VM makes it durable, too, that the other one is made.
    await make(world, one, 'other', (hosts - 1) / 2);
    await world.clock.run(1000);
    three.crash(true);
    const old = three.disk;
    await meanwhile(world, one, vm);
    three.disk = new TestDisk(world.clock, 2 ** 30);
    await three.boot();
    await remove(world, one, vm);
    await world.clock.run(2 * ageMs);
    three.crash(true);
    three.disk = old;
    await restart(world);
    await world.clock.run(5000);
    return world;
  }

  it('stay while a voter has another store: its old one would bring the VM back', async () => {
    const world = await removedWithout(3, async () => {});
    expect(vms(world)).toEqual(['other', 'other', 'other']);
    await world.clock.run(2 * ageMs);
    expect(await records(world)).toEqual([2, 2, 2]);
  });

  it('stay where voters have left: the store of one of them would bring the VM back', async () => {
    const world = await removedWithout(5, async (same, one, vm) => {
      const store = one.store as Store;
      const policy = { failuresToTolerate: 1, stripes: 1 };
      await same.clock.wait(store.setDiskPolicy(vm, 'disk0', policy));
      const haveLeft = () => store.objects(vm).every(({ voters }) => voters.length === 3);
      await same.clock.until(haveLeft);
    });
    expect(new Set(vms(world))).toEqual(new Set(['other']));
  });

  it('let no VM come back, whichever hosts crash around them', async () => {
    const problems: string[] = [];
    for (let seed = 0; seed < (isLongRun ? 50 : 8); seed += 1) {
      const brisk = { tombstoneAgeMs: 2000, tombstoneIntervalMs: 300 };
      const { world } = await started({ seed, timings: brisk });
      const { random, hosts, clock } = world;
      await remove(world, random.pick(hosts), await make(world, random.pick(hosts), 'vm'));
      await clock.run(random.next() * 2500);
      for (let step = 0; step < 8; step += 1) {
        const host = random.pick(hosts);
        if (host.clock === null) await host.boot();
        else host.crash(random.chance(0.5));
        await clock.run(random.next() * random.pick([5, 300, 2000]));
        if (vms(world).length > 0) problems.push(`seed ${seed}: a VM is back`);
      }
      await restart(world);
      await clock.run(3000);
      const left = await records(world);
      if (left.some((count) => count > 0)) problems.push(`seed ${seed}: ${left.join()} are left`);
    }
    expect(problems).toEqual([]);
  });
});
