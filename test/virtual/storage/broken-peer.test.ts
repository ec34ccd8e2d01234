// Frames that make no sense, from a host of the cluster (another version, a fault, somebody who has its key): nobody
// else may go down with it, now or at the next start.

import { describe, expect, it } from 'vitest';
import { objectId } from '../../../src/model/ids.ts';
import type { JsonValue } from '../../../src/model/json.ts';
import type { Store } from '../../../src/storage/store.ts';
import { type LeaseHost, LeaseWorld } from '../../support/lease-world.ts';
import { namespace } from '../../support/records.ts';

type Peer = NonNullable<LeaseHost['peer']>;

async function started() {
  const world = new LeaseWorld({ seed: 1, hosts: 3 });
  await world.start(3);
  const [one, two, three] = world.hosts as [LeaseHost, LeaseHost, LeaseHost];
  const voter = world.voters.find(({ host }) => host === one.name);
  return { world, one, two, three, voter, broken: three.peer as Peer };
}

/** `one` goes on (what its timers throw ends a daemon), votes, and can be started again. */
async function survives({ world, one, two }: Awaited<ReturnType<typeof started>>) {
  await world.clock.run(5000);
  two.crash(true);
  await world.clock.run(5000);
  await world.clock.wait((one.store as Store).setMetadata(world.vm, 's', 'k', 1));
  one.crash(true);
  await one.boot();
  await world.clock.run(6000);
  expect(one.store?.failure()).toBe(null);
  await world.clock.wait((one.store as Store).setMetadata(world.vm, 's', 'k', 2));
}

describe('a host survives, from a broken peer,', () => {
  it('nothing at all', async () => {
    await survives(await started());
  });

  it('a heartbeat without a store', async () => {
    const all = await started();
    for (let count = 0; count < 20; count += 1) {
      const [incarnation, sequence, leaseDurationMs] = [1, 1, 4000];
      const heartbeat = { incarnation, sequence, leaseDurationMs, lapsed: [], digest: 'x' };
      all.broken.send(all.one.name, 'storage.heartbeat', heartbeat);
      await all.world.clock.run(50);
    }
    await survives(all);
  });

  it('changes of records beside bytes that are none', async () => {
    const all = await started();
    const { world, one, three, voter, broken } = all;
    const known = (one.store as Store).exportEntries(world.vm) as unknown as {
      ballot: JsonValue;
    }[];
    const ballot = { counter: 1000, host: three.name, incarnation: 1 };
    const nextBallot = { ...ballot, counter: 1001 };
    const change = {
      object: world.object,
      ballot,
      nextBallot,
      base: known[0]?.ballot,
      patch: null,
    };
    const body = { voter, incarnation: 1, changes: [change] } as unknown as JsonValue;
    broken.request(one.name, 'register.changes', body, new Uint8Array([1, 2, 3]), 1000, () => {});
    await survives(all);
  });

  it.each(['register.learn', 'register.accept', 'directory.announce'])(
    'a record that names no voters, by %s',
    async (type) => {
      const all = await started();
      const { one, three, voter, broken } = all;
      const { voters: _, ...record } = namespace(1, { id: objectId('other') });
      const ballot = { counter: 1000, host: three.name, incarnation: 1 };
      const nextBallot = { ...ballot, counter: 1001 };
      const joining = { ...voter, joined: 2 };
      const body =
        type === 'directory.announce'
          ? [{ record, ballot }]
          : { object: 'other', voter: joining, ballot, nextBallot, record, history: [] };
      broken.send(one.name, type, body as unknown as JsonValue);
      await survives(all);
    },
  );
});
