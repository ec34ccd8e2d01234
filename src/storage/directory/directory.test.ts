// Tests the directory: the newer ballot wins, equal digests mean equal contents, and two directories that differ become
// equal.

import { describe, expect, it } from 'vitest';
import { isLongRun } from '../../../test/support/effort.ts';
import { ballot, namespace as namespaceRecord } from '../../../test/support/records.ts';
import { SeededRandom } from '../../../test/support/seeded-random.ts';
import { SilentLog } from '../../../test/support/silent-log.ts';
import { TestNetwork, VirtualClock } from '../../../test/support/virtual-ports.ts';
import { hostId, objectId, revision, vmId } from '../../model/ids.ts';
import { timings } from '../../model/limits.ts';
import type { NamespaceRecord, ObjectRecord } from '../../model/record.ts';
import { createPeer } from '../../peer/peer.ts';
import { createDirectory, type Directory, type DirectoryEntry } from './directory.ts';
import { DirectorySync } from './sync.ts';

function namespace(name: string, padding = 0): NamespaceRecord {
  return namespaceRecord(1, {
    id: objectId(name),
    vm: vmId(`vm-${name}`),
    voters: [],
    name,
    files: { padding: '.'.repeat(padding) },
    disks: [],
  });
}

function tombstone(name: string): ObjectRecord {
  const { id, vm, policy, voters } = namespace(name);
  return { kind: 'tombstone', id, vm, policy, voters, revision: revision(2) };
}

const contents = (directory: Directory) =>
  [...directory.entries()]
    .map(({ record, ballot: at }) => `${record.id} ${at.counter} ${at.host}`)
    .sort();

describe('a directory', () => {
  it('keeps the record of the newer ballot, in whichever order they come', () => {
    const directory = createDirectory();
    const changes: string[] = [];
    directory.onChange((record, previous) =>
      changes.push(`${previous?.kind ?? '-'} > ${record.kind}`),
    );
    expect(directory.update({ record: namespace('x'), ballot: ballot(5) })).toBe(true);
    expect(directory.update({ record: tombstone('x'), ballot: ballot(4) })).toBe(false);
    expect(directory.update({ record: tombstone('x'), ballot: ballot(5) })).toBe(false);
    expect(directory.namespace(vmId('vm-x'))?.name).toBe('x');
    expect(directory.update({ record: tombstone('x'), ballot: ballot(6) })).toBe(true);
    expect(directory.namespace(vmId('vm-x'))).toBe(null);
    expect(directory.isDeleted(objectId('x'))).toBe(true);
    expect(directory.namespaces()).toEqual([]);
    expect(changes).toEqual(['- > namespace', 'namespace > tombstone']);
  });

  it('drops a tombstone as if it had never been, and no other record', () => {
    const directory = createDirectory();
    directory.update({ record: namespace('x'), ballot: ballot(1) });
    const before = [directory.digest(), ...directory.bucketDigests()];
    const gone = { ...tombstone('y'), endsVm: true } as ObjectRecord;
    directory.update({ record: gone, ballot: ballot(2) });
    expect(directory.isRemoved(gone.vm)).toBe(true);
    directory.remove(gone.id);
    directory.remove(objectId('x'));
    expect(directory.isRemoved(gone.vm)).toBe(false);
    expect(contents(directory)).toEqual(['x 1 h1']);
    expect([directory.digest(), ...directory.bucketDigests()]).toEqual(before);
    directory.update({ record: gone, ballot: ballot(2) });
    expect(directory.isRemoved(gone.vm)).toBe(true);
  });

  it('has equal digests for equal contents only', () => {
    const random = new SeededRandom(1);
    const byDigest = new Map<string, string>();
    for (let seed = 0; seed < (isLongRun ? 3000 : 500); seed += 1) {
      const directory = createDirectory();
      for (let step = random.below(6); step >= 0; step -= 1) {
        const record = namespace(random.pick(['x', 'y', 'z']));
        directory.update({
          record,
          ballot: ballot(random.below(10), random.pick(['host-1', 'host-2'])),
        });
      }
      const text = contents(directory).join();
      expect(byDigest.get(directory.digest()) ?? text).toBe(text);
      byDigest.set(directory.digest(), text);
    }
  });

  it('notices ballots that moved by the same bits in two objects', () => {
    const [one, two] = [createDirectory(), createDirectory()];
    one.update({ record: namespace('x'), ballot: ballot(5) });
    one.update({ record: namespace('y'), ballot: ballot(6) });
    two.update({ record: namespace('x'), ballot: ballot(7) });
    two.update({ record: namespace('y'), ballot: ballot(4) });
    expect(one.digest()).not.toBe(two.digest());
  });
});

describe('two hosts with different directories', () => {
  async function converge(
    fill: (one: Directory, two: Directory) => void,
    loss = 0,
    isFar = false,
  ): Promise<number> {
    const clock = new VirtualClock();
    const network = new TestNetwork(clock, new SeededRandom(1), { drop: loss, giveUpMs: 50 });
    const hosts = ['host-1', 'host-2'].map(hostId);
    const sides = hosts.map((self) => {
      const transport = network.attach(self);
      const log = new SilentLog();
      const peer = createPeer({ self, network: 'storage', transport, clock, log });
      const directory = createDirectory();
      const sync = new DirectorySync({
        peer,
        clock,
        log,
        timings,
        directory,
        isMember: () => true,
        isFar: () => isFar,
      });
      peer.start();
      transport.setPeers(new Map(hosts.filter((host) => host !== self).map((host) => [host, ''])));
      return { directory, sync };
    });
    const [one, two] = sides as [(typeof sides)[0], (typeof sides)[0]];
    fill(one.directory, two.directory);
    await clock.run(10);
    for (let beats = 1; beats < 60; beats += 1) {
      one.sync.onDigest(hosts[1] as never, two.directory.digest());
      two.sync.onDigest(hosts[0] as never, one.directory.digest());
      await clock.run(timings.heartbeatIntervalMs);
      if (contents(one.directory).join() === contents(two.directory).join()) return beats;
    }
    return Number.POSITIVE_INFINITY;
  }

  const entry = (name: string, at: number, padding = 0): DirectoryEntry => ({
    record: namespace(name, padding),
    ballot: ballot(at),
  });

  it('become equal, each with what the other lacks', async () => {
    const beats = await converge((one, two) => {
      one.update(entry('both', 3));
      two.update({ record: tombstone('both'), ballot: ballot(4) });
      one.update(entry('only one', 1));
      two.update(entry('only two', 2));
    });
    expect(beats).toBeLessThan(5);
  });

  it('become equal where thousands of records differ', async () => {
    const beats = await converge((one, two) => {
      for (let index = 0; index < 1300; index += 1) {
        one.update(entry(`one ${index}`, index + 1));
        two.update(entry(`two ${index}`, index + 1));
      }
    });
    expect(beats).toBeLessThan(12);
  });

  it('become equal where the records are so large that not many fit into a frame', async () => {
    const beats = await converge((one, two) => {
      for (let index = 0; index < 150; index += 1) {
        one.update(entry(`one ${index}`, index + 1, 250_000));
      }
      two.update(entry('two', 1));
    });
    expect(beats).toBeLessThan(20);
  });

  it("become equal in small pages on a witness's line", async () => {
    const fill = (one: Directory, two: Directory) => {
      for (let index = 0; index < 300; index += 1) {
        one.update(entry(`one ${index}`, index + 1, index === 0 ? 100_000 : 1000));
        two.update(entry(`two ${index}`, index + 1));
      }
    };
    expect(await converge(fill, 0, true)).toBeLessThan(5);
  });

  it('become equal although messages are lost', async () => {
    const beats = await converge((one, two) => {
      for (let index = 0; index < 50; index += 1) {
        (index % 2 === 0 ? one : two).update(entry(`o ${index}`, index + 1));
      }
    }, 0.3);
    expect(beats).toBeLessThan(60);
  });
});

describe("catching up across a witness's line", () => {
  /** The last of the hosts is the witness. The others have the same 1000 records. */
  async function afterConnecting(count: number) {
    const clock = new VirtualClock();
    const network = new TestNetwork(clock, new SeededRandom(1));
    const hosts = Array.from({ length: count }, (_, index) => hostId(`host-${index + 1}`));
    const far = hostId(`host-${count}`);
    const line = () => ({ delayMs: 100, bitsPerSecond: 2e6, queue: { lastSentMs: 0 } });
    const [there, back] = [line(), line()];
    const sides = hosts.map((self) => {
      network.setLine(self, far, there);
      network.setLine(far, self, back);
      const [transport, log, directory] = [
        network.attach(self),
        new SilentLog(),
        createDirectory(),
      ];
      const peer = createPeer({ self, network: 'storage', transport, clock, log });
      const isFar = (host: string) => host === far || self === far;
      const options = { peer, clock, log, timings, directory, isMember: () => true, isFar };
      const sync = new DirectorySync(options);
      peer.start();
      transport.setPeers(new Map(hosts.filter((host) => host !== self).map((host) => [host, ''])));
      for (let index = 0; self !== far && index < 1000; index += 1)
        directory.update({ record: namespace(`vm ${index}`, 1000), ballot: ballot(1) });
      return { directory, sync };
    });
    await clock.run(2000);
    async function timeOf(work: Promise<unknown>): Promise<number> {
      const [startMs, state] = [clock.now(), { isDone: false }];
      void work.then(() => (state.isDone = true));
      while (!state.isDone) await clock.run(100);
      return clock.now() - startMs;
    }
    type Side = (typeof sides)[number];
    return { first: sides[0] as Side, witness: sides.at(-1) as Side, timeOf };
  }

  it('learns what an emptied witness knows, and does not wait until it is filled', async () => {
    const { first, witness, timeOf } = await afterConnecting(2);
    witness.directory.update({ record: namespace('news'), ballot: ballot(1) });
    expect(await timeOf(first.sync.caughtUp())).toBeLessThan(1000);
    expect(first.directory.get(objectId('news'))).not.toBeNull();
    expect(await timeOf(first.sync.caughtUp())).toBeLessThanOrEqual(100);
  });

  it('on that witness fetches each record once, however many hosts and commands there are', async () => {
    const alone = await afterConnecting(2);
    const onceMs = await alone.timeOf(alone.witness.sync.caughtUp());
    const { first, witness, timeOf } = await afterConnecting(4);
    const commands = Array.from({ length: 4 }, () => witness.sync.caughtUp());
    expect((await timeOf(Promise.all(commands))) / onceMs).toBeLessThan(1.2);
    expect(witness.directory.digest()).toBe(first.directory.digest());
  });
});
