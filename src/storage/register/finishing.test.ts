// Tests on whole hosts what becomes of changes whose proposer died, of creations that were interrupted, and of records
// that a minority accepted against a lease.

import { beforeEach, describe, expect, it } from 'vitest';
import { h1, h2, h3, h4, h5 } from '../../../test/support/numbered-hosts.ts';
import {
  object,
  type RegisterCluster,
  startedCluster,
} from '../../../test/support/register-cluster.ts';
import { SeededRandom } from '../../../test/support/seeded-random.ts';
import { SilentLog } from '../../../test/support/silent-log.ts';
import { VirtualClock } from '../../../test/support/virtual-ports.ts';
import { HoldfastError } from '../../model/errors.ts';
import {
  epoch,
  type HostId,
  incarnation,
  type ObjectId,
  objectId,
  type StoreId,
  storeId,
} from '../../model/ids.ts';
import { timings } from '../../model/limits.ts';
import type { Lock, NamespaceRecord } from '../../model/record.ts';
import { DiskError } from '../../ports/disk.ts';
import { type AcceptedState, lockOf } from './acceptor.ts';
import type { Admission } from './admission.ts';
import { Finisher } from './finisher.ts';
import type { Outcome } from './outcome.ts';
import { sameLock } from './quorum.ts';
import { VoterTimeouts } from './timeouts.ts';

let hosts: RegisterCluster;

beforeEach(async () => {
  hosts = await startedCluster();
});

const nameAt = (host: HostId) =>
  (hosts.registers(host).accepted(object)?.record as NamespaceRecord | undefined)?.name;

describe('finishing', () => {
  it('completes what a dead proposer left, within finishAfterMs and a little', async () => {
    await hosts.create();
    await hosts.clock.run(100);
    // host-4 reaches everybody, but all messages to it are lost: it never learns the outcome.
    for (const host of [h1, h2, h3]) hosts.network.cut(host, h4);
    void hosts.change(h4, (current) => ({ ...current, name: 'from the dead' }));
    hosts.network.healAll();
    hosts.clock.advance(1.2);
    hosts.crash(h4);
    hosts.committed.length = 0;
    const beganMs = hosts.clock.now();
    await hosts.clock.until(() =>
      [h1, h2, h3].every((host) => hosts.registers(host).openCount === 0),
    );
    expect(hosts.clock.now() - beganMs).toBeLessThan(2 * timings.finishAfterMs + 300);
    const names = new Set([h1, h2, h3].map(nameAt));
    expect(names.size).toBe(1);
  });

  it('finishes at once when the session to the proposer breaks, and at start', async () => {
    await hosts.create();
    await hosts.clock.run(100);
    void hosts.change(h4, (current) => ({ ...current, name: 'x' }));
    await hosts.clock.until(() => nameAt(h1) === 'x');
    for (const host of [h4, h1, h2, h3]) hosts.crash(host);
    for (const host of [h1, h2, h3]) await hosts.startHost(host);
    await hosts.clock.run(2 * timings.finishAfterMs + 500);
    for (const host of [h1, h2, h3]) expect(hosts.registers(host).openCount).toBe(0);
    expect(new Set([h1, h2, h3].map(nameAt)).size).toBe(1);
  });

  it('finishes many registers a few at a time, and those that fail ever later', () => {
    const clock = new VirtualClock();
    const asked: { object: ObjectId; atMs: number; done: (outcome: Outcome) => void }[] = [];
    let running = 0;
    let most = 0;
    const finisher = new Finisher({
      clock,
      random: new SeededRandom(1),
      log: new SilentLog(),
      timeouts: new VoterTimeouts(timings, () => 0),
      proposer: {
        change({ object: which }, _decide, _options, done) {
          running += 1;
          most = Math.max(most, running);
          asked.push({ object: which, atMs: clock.now(), done });
          clock.after(50, () => {
            running -= 1;
            done({ status: 'failed', error: new HoldfastError('inaccessible', 'nobody there') });
          });
        },
      },
      state: () => ({
        voter,
        voting: { voters: [voter] },
        promised: null,
        accepted: { ballot, record, history: [] },
        committed: false,
      }),
    });
    const voter = { host: h1, store: storeId('s'), joined: 1 };
    const ballot = { counter: 1, host: h1, incarnation: incarnation(1) };
    const record = { voters: [voter] } as unknown as NamespaceRecord;
    for (let index = 0; index < 200; index += 1)
      finisher.noticed(objectId(`object-${index}`), true);
    clock.advance(10_000);
    expect(asked.length).toBe(0); // not started
    finisher.start();
    clock.advance(3000);
    expect(most).toBe(16);
    expect(new Set(asked.map((request) => request.object)).size).toBe(200);
    clock.advance(200_000);
    const times = asked.filter((request) => request.object === 'object-7').map(({ atMs }) => atMs);
    const gaps = times.slice(1).map((atMs, index) => atMs - (times[index] as number));
    expect(gaps[0]).toBeGreaterThan(1000);
    expect(gaps.at(-1)).toBeGreaterThan(29_000);
  });
});

describe('a creation', () => {
  it('that was broken off gets a tombstone, and can not be completed later', async () => {
    hosts.network.partition([h1, h4], [h2, h3, h5]);
    await hosts.clock.run(10);
    await expect(hosts.create(h4)).rejects.toThrow('inaccessible');
    await hosts.clock.run(5);
    expect(hosts.registers(h1).count).toBe(1);
    hosts.network.healAll();
    await hosts.clock.run(55_000);
    expect(hosts.registers(h1).accepted(object)).toBe(null);
    await hosts.clock.run(30_000);
    for (const host of [h1, h2, h3]) {
      expect(hosts.registers(host).accepted(object)).toMatchObject({
        committed: true,
        record: { kind: 'tombstone', voters: hosts.voters },
      });
    }
    await expect(hosts.create(h4)).rejects.toThrow('tombstone');
  });

  it('that one voter missed reaches it later', async () => {
    hosts.network.partition([h1, h2, h4], [h3]);
    await hosts.clock.run(10);
    await hosts.create(h4);
    expect(hosts.registers(h3).count).toBe(0);
    hosts.network.healAll();
    await hosts.clock.run(10);
    hosts.append(h4);
    await hosts.clock.run(50);
    expect(hosts.registers(h3).accepted(object)?.committed).toBe(true);
    hosts.crash(h1);
    hosts.append(h4);
    await hosts.clock.run(2000);
    expect(hosts.outcomes.get('committed')).toBe(2);
  });

  it('is finished with a voter that missed it, where its maker is gone for good', async () => {
    hosts.network.partition([h1, h2], [h3]);
    await hosts.clock.run(10);
    hosts.create(h1).catch(() => undefined);
    await hosts.clock.until(() => hosts.registers(h2).accepted(object) !== null);
    expect(hosts.registers(h2).accepted(object)?.committed).toBe(false);
    hosts.crash(h1);
    hosts.network.healAll();
    await hosts.clock.run(3000);
    for (const host of [h2, h3]) {
      expect(hosts.registers(host).accepted(object)).toMatchObject({
        committed: true,
        record: { kind: 'namespace' },
      });
    }
  });

  it('is not told at a start by who was only asked to join its voters', async () => {
    await hosts.create();
    const { record, ballot } = hosts.registers(h1).accepted(object) as AcceptedState;
    const registers = hosts.registers(h4);
    const voter = { host: h4, store: registers.store as StoreId, joined: 5 };
    const nextVoters = [voter, ...record.voters.slice(1)];
    await hosts.clock.wait(
      hosts.propose(h4, { object, voting: { voters: record.voters, nextVoters } }, () => ({
        refuse: new HoldfastError('conflict', 'only asking'),
      })),
    );
    registers.learn(record, ballot);
    expect(nameAt(h4)).toBe((record as NamespaceRecord).name);
    expect(registers.committed()).toEqual([]);
    expect(hosts.registers(h2).committed()).toHaveLength(1);
    registers.learn({ ...record, votersChanged: true }, { ...ballot, counter: 99 });
    expect(registers.committed()).toHaveLength(1);
  });

  it('with the voters of another store is refused by these', async () => {
    await hosts.create();
    hosts.crash(h3);
    hosts.disk(h3).files.clear();
    await hosts.startHost(h3);
    hosts.append(h4);
    await hosts.clock.run(1000);
    expect(hosts.registers(h3).count).toBe(0);
    expect(hosts.outcomes.get('committed')).toBe(1);
    hosts.crash(h2);
    hosts.append(h4);
    await hosts.clock.run(9000);
    // One of three voters accepted the change: it is not committed, but may still be.
    expect(hosts.outcomes.get('outcome-unknown')).toBe(1);
    hosts.append(h4);
    await hosts.clock.run(9000);
    expect(hosts.outcomes.get('inaccessible')).toBe(1);
  });
});

describe('a full disk', () => {
  it('of one voter stops nobody, and the voter catches up when it has space', async () => {
    await hosts.create();
    await hosts.clock.run(50);
    hosts.disk(h3).fault = ({ kind }) =>
      kind === 'write' ? new DiskError('full', 'no space') : null;
    for (let round = 0; round < 5; round += 1) hosts.append(h4);
    await hosts.clock.run(5000);
    expect(hosts.outcomes.get('committed')).toBe(5);
    hosts.disk(h3).fault = () => null;
    hosts.append(h4);
    await hosts.clock.run(5000);
    expect(nameAt(h3)?.length).toBe(6);
    expect(hosts.registers(h3).accepted(object)?.durable).toBe(true);
  });
});

describe('a lock under a lease', () => {
  const lockA: Lock = { holder: h4, epoch: epoch(1) };
  const lockB: Lock = { holder: h5, epoch: epoch(2) };

  const takeLock = (host: HostId, name: string, lock: Lock) =>
    hosts.change(host, (current) => ({ ...current, name, lock }));
  const appendToName = (host: HostId, text: string) =>
    hosts.clock.wait(hosts.change(host, (current) => ({ ...current, name: current.name + text })));

  /** host-5 dies when only host-3 has accepted its lock. */
  async function rivalDies(): Promise<void> {
    void takeLock(h5, 'b', lockB);
    await hosts.clock.until(() => nameAt(h3) === 'b');
    hosts.crash(h5);
  }

  /** host-4 is alive and holds the lock, but host-3 does not know that and admits everything. */
  async function held() {
    let alive = true;
    const admission = (host: HostId): Admission => ({
      admit: (current, next, proposer) => {
        const lock = lockOf(current);
        if (!alive || lock === null || lock.holder === null || proposer === lock.holder) return 0;
        if (host === h3 && lock.holder === h4) return 0;
        return sameLock(lock, lockOf(next)) ? 0 : 1000;
      },
      learned: () => {},
    });
    hosts = await startedCluster({ admission });
    await hosts.create();
    await hosts.clock.wait(takeLock(h4, 'a', lockA));
    await hosts.clock.run(50);
    return { die: () => (alive = false) };
  }

  it('is not lost to a rival that one voter admitted, and the rival hears a definite no', async () => {
    await held();
    const outcome = await hosts.clock.wait(takeLock(h5, 'b', lockB));
    expect(outcome).toMatchObject({
      status: 'failed',
      error: { code: 'lock-held' },
      remainingMs: 1000,
    });
    await hosts.clock.run(3000);
    for (const host of [h1, h2, h3]) {
      expect(hosts.registers(host).accepted(object)).toMatchObject({
        committed: true,
        record: { name: 'a', lock: lockA },
      });
    }
  });

  it('goes on for its holder, for others and for readers while a dead rival’s record lies about', async () => {
    await held();
    await rivalDies();
    const mine = await appendToName(h4, '4');
    expect(mine).toMatchObject({ status: 'committed', record: { name: 'a4', lock: lockA } });
    const others = await appendToName(h1, '1');
    expect(others).toMatchObject({ status: 'committed', record: { name: 'a41', lock: lockA } });
    hosts.read(h2);
    await hosts.clock.run(5000);
    expect(hosts.history.at(-1)?.name).toBe('host-2 reads a41');
    for (const host of [h1, h2, h3]) expect(nameAt(host)).toBe('a41');
  });

  it('is finished by nobody against the lease, and by anybody after it', async () => {
    const { die } = await held();
    await rivalDies();
    await hosts.clock.run(10_000);
    expect(nameAt(h1)).toBe('a');
    expect(nameAt(h3)).toBe('a');
    die();
    const taken = await hosts.clock.wait(takeLock(h1, 'c', { holder: h1, epoch: epoch(3) }));
    expect(taken.status).toBe('committed');
  });
});
