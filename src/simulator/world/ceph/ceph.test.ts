import { expect, it } from 'vitest';
import { hostId } from '../../../model/ids.ts';
import { accessOf } from '../../../model/storage/storage.ts';
import { inOwnTurn, settlePromises } from '../../../platform/promises.ts';
import { MachineClock, Process } from '../process.ts';
import { SeededRandom } from '../random.ts';
import { VirtualTime } from '../time.ts';
import { cephDefinition, VirtualCeph } from './ceph.ts';
import { VirtualProvider } from './provider.ts';

const MiB = 2 ** 20;
const bytes = (value: number) => new Uint8Array(4096).fill(value);

function setUp() {
  const time = new VirtualTime(settlePromises());
  const ceph = new VirtualCeph(time, new SeededRandom(1));
  const connect = (host: string) => {
    const process = new Process(time, new MachineClock(time, 0));
    const provider = new VirtualProvider(
      ceph,
      hostId(host),
      process,
      accessOf('ceph', cephDefinition),
    );
    return { process, provider, open: () => time.await(provider.open('a', { readOnly: false })) };
  };
  const image = ceph.addImage('a', 4 * MiB);
  /** The code of the error, or `ok`. */
  const outcome = (call: Promise<unknown>) =>
    time.await(
      call.then(
        () => 'ok',
        ({ code }) => code,
      ),
    );
  return { time, ceph, rados: ceph.rados, image, outcome, one: connect('h1'), two: connect('h2') };
}

it('lets a blocklisted client write until the OSD has the map, and again when the entry has expired', () =>
  inOwnTurn(() => {
    const { time, rados, outcome, one } = setUp();
    const writer = one.open();
    rados.mapDelayMs = 5000;
    rados.blocklist([writer.client], 20_000);
    expect(outcome(writer.write(0, bytes(1)))).toBe('ok');
    time.advance(5000);
    expect(outcome(writer.write(0, bytes(2)))).toBe('storage-refused');
    time.advance(15_000);
    expect(outcome(writer.write(0, bytes(3)))).toBe('ok');
  }));

it.each([
  [false, 2],
  [true, 1],
])('delivers a write after its sender has died, unless that is fenced (%s)', (isFenced, expected) =>
  inOwnTurn(() => {
    const { time, rados, image, outcome, one, two } = setUp();
    const writer = one.open();
    time.await(writer.write(0, bytes(1)));
    rados.cut('h1');
    expect(outcome(writer.write(0, bytes(2)))).toBe('outcome-unknown');
    one.process.kill();
    const clients = time.await(two.provider.clients('a'));
    expect(clients).toEqual([writer.client]);
    if (isFenced) time.await(two.provider.fence({ disks: ['a'], clients, forMs: 60_000 }));
    rados.reconnect('h1');
    time.advance(100);
    expect(image.data.bytesAt(0, 1)[0]).toBe(expected);
  }),
);

it('passes the exclusive lock on if its owner runs, and else only after the timeout of its watch', () =>
  inOwnTurn(() => {
    const { time, rados, image, outcome, one, two } = setUp();
    const [first, second] = [one.open(), two.open()];
    for (const writer of [first, second, first]) time.await(writer.write(0, bytes(1)));
    one.process.kill();
    expect(outcome(second.write(0, bytes(2)))).toBe('outcome-unknown');
    time.advance(20_000);
    expect(image.data.bytesAt(0, 1)[0]).toBe(1);
    time.advance(6000);
    expect(image.data.bytesAt(0, 1)[0]).toBe(2);
    expect(rados.isBlocklisted(first.client)).toBe(false);
  }));

it('shows dead OSDs in the map and frozen ones only as silent, and completes a change that has timed out', () =>
  inOwnTurn(() => {
    const { time, ceph, rados, outcome, one } = setUp();
    const problem = () => time.await(one.provider.probe([], 1000)).problem;
    rados.stopOsds(0);
    time.advance(1000);
    expect(problem()).toBeNull();
    rados.freezeOsds(1);
    expect(problem()).toMatchObject({ kind: 'unresponsive', osds: [1] });
    rados.stopOsds(1);
    time.advance(1000);
    expect(problem()).toMatchObject({ kind: 'inactive', osds: [0, 1] });
    expect(outcome(one.provider.create('b', MiB))).toBe('outcome-unknown');
    expect(ceph.images.has('b')).toBe(false);
    rados.startOsds(0);
    time.advance(1000);
    expect(ceph.images.has('b')).toBe(true);
  }));
