// The locks of VMs on a small cluster: taking and releasing them, and records that name a host without need.

import { beforeEach, describe, expect, it } from 'vitest';
import { LeaseWorld } from '../../../test/support/lease-world.ts';
import { h1, h2, h3 } from '../../../test/support/numbered-hosts.ts';
import type { ErrorCode } from '../../model/errors.ts';
import { haService, protectionKey } from '../../model/ha/protection.ts';
import { type Epoch, hostId, incarnation, storeId, type VmId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import { type NamespaceRecord, nextJoined, type Voter } from '../../model/record.ts';

let world: LeaseWorld;
let clock: LeaseWorld['clock'];
let vm: VmId;

const host = (number: number) => world.host(number);
const store = (number: number) => world.store(number);
const isolateFirst = () => world.network.partition([h1], [h2, h3]);
const failsWith = (work: Promise<unknown>, code: ErrorCode) =>
  expect(clock.wait(work)).rejects.toMatchObject({ code });

beforeEach(async () => {
  world = new LeaseWorld({ seed: 1, hosts: 3 });
  await world.start(3);
  ({ clock, vm } = world);
});

describe('a lock', () => {
  it('is taken by one host, with a new epoch at each take', async () => {
    const first = await clock.wait(store(1).lock(vm));
    expect(store(1).leaseDeadline(vm)).toBeGreaterThan(host(1).clock?.now() as number);
    await failsWith(store(2).lock(vm), 'lock-held');
    await failsWith(store(1).lock(vm), 'already-running');
    await clock.wait(store(1).unlock(vm, first));
    expect(store(1).leaseDeadline(vm)).toBe(null);
    const second = await clock.wait(store(2).lock(vm));
    expect(second).toBe(first + 1);
    expect(await clock.wait(store(3).lockStatus(vm))).toMatchObject({
      holder: h2,
      epoch: second,
    });
  });

  it('is taken by one of two callers on the same host', async () => {
    const both = Promise.allSettled([store(1).lock(vm), store(1).lock(vm)]);
    const results = await clock.wait(both);
    expect(results.map((result) => result.status).sort()).toEqual(['fulfilled', 'rejected']);
    await clock.run(3000);
    expect(store(1).leaseDeadline(vm)).not.toBe(null);
  });

  it('is free for others when its lease is withheld, and its old holder hears of its end', async () => {
    const heard: string[] = [];
    const ignore = () => undefined;
    await clock.wait(store(1).lock(vm));
    store(1).onLease({
      extended: ignore,
      regained: ignore,
      lapsed: ignore,
      lost: (lost) => heard.push(lost),
    });
    store(1).withhold(vm);
    await clock.run(600);
    await clock.wait(store(2).lock(vm));
    await clock.run(600);
    expect(heard).toEqual([vm]);
  });

  it('is free for others one lease after its host died, not earlier', async () => {
    await clock.wait(store(1).lock(vm));
    host(1).crash(true);
    await clock.run(3300);
    await failsWith(store(2).lock(vm), 'lock-held');
    await clock.run(900);
    await expect(clock.wait(store(2).lock(vm))).resolves.toBeGreaterThan(0);
  });

  it('is taken for HA only while the VM is protected', async () => {
    const wanted = { onlyIfProtected: true };
    await failsWith(store(1).lock(vm, wanted), 'not-protected');
    const state = { protected: true, epoch: 1, priority: 'medium', memoryBytes: 1, cpus: 1 };
    await clock.wait(store(1).setMetadata(vm, haService, protectionKey, state));
    await expect(clock.wait(store(2).lock(vm, wanted))).resolves.toBeGreaterThan(0);
  });

  it('keeps a change that its taker has not heard of', async () => {
    for (const { peer } of [host(2), host(3)]) {
      for (const method of ['send', 'request']) {
        const original = peer[method].bind(peer);
        peer[method] = (to, type, ...rest) =>
          (to === h1 && /^(dir|reg)/.test(type)) || original(to, type, ...rest);
      }
    }
    await clock.wait(store(2).setMetadata(vm, 'runner', 'note', 'kept'));
    expect(store(1).getMetadata('runner', 'note').values).toEqual([]);
    await clock.wait(store(1).lock(vm, {}));
    expect(store(1).getMetadata('runner', 'note').values).toEqual([{ vm, value: 'kept' }]);
  });

  it('is taken together with metadata that say why, or neither is', async () => {
    const reason = { service: 'runner', key: 'restart', value: 'h9 is gone' };
    const wanted = { onlyIfProtected: true, set: reason };
    await failsWith(store(1).lock(vm, wanted), 'not-protected');
    expect(store(1).getMetadata('runner', 'restart').values).toEqual([]);
    await clock.wait(store(1).lock(vm, { set: reason }));
    expect(store(1).getMetadata('runner', 'restart').values).toEqual([{ vm, value: 'h9 is gone' }]);
  });

  it('is released late, with its protection, where the object could not be reached', async () => {
    const held = await clock.wait(store(1).lock(vm));
    isolateFirst();
    const off = { protected: false, epoch: held, priority: 'medium', memoryBytes: 1, cpus: 1 };
    await failsWith(store(1).unlock(vm, held, off), 'outcome-unknown');
    world.network.healAll();
    await clock.run(6000);
    expect(store(2).vm(vm)?.lock.holder).toBe(null);
    expect(store(2).getMetadata(haService, protectionKey).values).toContainEqual({
      vm,
      value: off,
    });
  });

  it('is not ended by the release of an earlier one that is still due', async () => {
    // The late release is tried each second. In some of these rounds the lock is taken again before it.
    for (let round = 0; round < 6; round += 1) {
      const first = await clock.wait(store(1).lock(vm));
      await clock.run(170 * round);
      isolateFirst();
      await clock.run(150);
      await failsWith(store(1).unlock(vm, first), 'inaccessible');
      world.network.healAll();
      let again: Epoch | null = null;
      while (again === null) {
        await clock.run(5);
        again = await clock.wait(store(1).lock(vm)).catch(() => null);
      }
      await clock.run(4000);
      expect(store(1).leaseDeadline(vm)).not.toBe(null);
      expect(store(2).vm(vm)?.lock).toEqual({ holder: h1, epoch: again });
      await clock.wait(store(1).unlock(vm, again));
    }
  });

  it('that names a host which does not run the VM is released after a boot', async () => {
    await clock.wait(store(1).lock(vm));
    host(1).crash(true);
    await host(1).boot();
    await clock.run(8000);
    expect(store(2).vm(vm)?.lock.holder).toBe(null);
  });

  it('is held on to over a restart of the daemon, and not adopted once it was given back', async () => {
    const held = await clock.wait(store(1).lock(vm));
    host(1).run(vm, held);
    host(1).crash(false);
    await host(1).boot();
    await clock.run(2500);
    expect(host(1).isRunning).toBe(true);
    expect(store(1).vm(vm)?.lock).toEqual({ holder: h1, epoch: held });
    await failsWith(store(2).lock(vm), 'lock-held');
    host(1).release();
    await clock.run(3000);
    expect(store(2).vm(vm)?.lock.holder).toBe(null);
  });

  it('survives that no majority answers for a while, its guest standing still meanwhile', async () => {
    const held = await clock.wait(store(1).lock(vm));
    host(1).run(vm, held);
    world.network.partition([h1], [h2], [h3]);
    await clock.run(3200);
    expect(host(1).isRunning).toBe(false);
    await clock.run(20_000);
    world.network.healAll();
    await clock.run(2500);
    expect(host(1).isRunning).toBe(true);
  });

  it('is lost to a host that took it meanwhile', async () => {
    host(1).run(vm, await clock.wait(store(1).lock(vm)));
    isolateFirst();
    await clock.run(4600);
    await clock.wait(store(2).lock(vm));
    world.network.healAll();
    await clock.run(2000);
    expect(host(1).guest).toBe(null);
    expect(store(2).leaseDeadline(vm)).not.toBe(null);
  });

  it('can not be told while those are gone who would vote on it by a change that may have been decided', async () => {
    const { object, voters } = world;
    await clock.wait(store(1).lock(vm));
    const found = store(1).exportEntries(vm) as unknown as { readonly record: NamespaceRecord }[];
    const record = found[0]?.record as NamespaceRecord;
    const joined = nextJoined(record);
    const gone = ['host-8', 'host-9'].map((name): Voter => {
      return { host: hostId(name), store: storeId(`${name}'s`), joined };
    });
    const joint = {
      ...record,
      revision: record.revision + 1,
      nextVoters: [...voters.slice(0, 1), ...gone],
    };
    const own = { incarnation: incarnation(1_000_000), host: h1 };
    const proposal = {
      object,
      ballot: { counter: 1_000_000, ...own },
      nextBallot: { counter: 1_000_001, ...own },
      record: joint as unknown as JsonValue,
      history: [],
    };
    const { peer } = host(1);
    for (const voter of voters) {
      const accept = { ...proposal, voter: { ...voter } };
      const asked = peer?.ask(voter.host, 'register.accept', accept, 1000);
      if (voter.host !== h1) {
        expect(await clock.wait(asked as Promise<JsonValue>)).toEqual({ answer: 'accepted' });
      }
    }
    host(1).crash(true);
    await clock.run(10_000);
    await failsWith(store(2).lockStatus(vm), 'inaccessible');
  });
});
