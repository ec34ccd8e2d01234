import { expect, it } from 'vitest';
import { seedCount } from '../../../test/support/effort.ts';
import { hostId } from '../../model/ids.ts';
import { poisonFreeBuffers } from '../../ports/buffers.ts';
import { VirtualNetwork } from '../../simulator/world/network.ts';
import { SeededRandom } from '../../simulator/world/random.ts';
import { VirtualTime } from '../../simulator/world/time.ts';
import { createPeer } from '../peer.ts';
import { SecondPath } from './second-path.ts';

poisonFreeBuffers();

const [a, b] = [hostId('a'), hostId('b')];
const receiver = { isFrozen: false, receive: (callback) => callback() };

/** Passes frames on at this rate, like a port with a buffer without end. */
function limited(transport, time, bytesPerMs) {
  let freeAtMs = 0;
  const send = (to, chunks) => {
    const bytes = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
    freeAtMs = Math.max(freeAtMs, time.now()) + bytes / bytesPerMs;
    time.at(freeAtMs, () => transport.send(to, chunks));
    return true;
  };
  return { ...transport, send };
}

function pair(seed, { loss = 0, haBytesPerMs = 0 } = {}) {
  const time = new VirtualTime(() => {});
  const random = new SeededRandom(`${seed}`);
  const [storage, ha] = ['storage', 'ha'].map(
    (name) => new VirtualNetwork(time, random.stream(name), { loss, maxDelayMs: 20 * loss + 0.5 }),
  );
  const clock = {
    now: () => time.now(),
    after: (ms, callback) => time.after(ms, callback),
    defer: (callback) => time.after(0, callback),
  };
  const fail = (text) => expect.unreachable(text);
  const ends = [a, b].map((self) => {
    const other = self === a ? b : a;
    const plain = ha.attach(self, receiver);
    const transport = haBytesPerMs === 0 ? plain : limited(plain, time, haBytesPerMs);
    const peer = createPeer({
      self,
      network: 'HA',
      transport,
      clock,
      log: { warn: fail, error: fail },
    });
    const path = new SecondPath({
      direct: storage.attach(self, receiver),
      ha: peer,
      clock,
      random: random.stream(self),
      isOn: () => true,
      heartbeatIntervalMs: () => 500,
      onChange() {},
    });
    /** For each session, what was sent and what has arrived. */
    const sessions = [];
    const end = { path, peer, other, sessions, isUp: false, send };
    function send(length, isBulk) {
      const session = sessions.at(-1);
      if (!end.isUp) return;
      const label = { session: sessions.length - 1, isBulk, length, atMs: time.now() };
      const head = new Uint8Array(20).fill(0x48);
      const view = new DataView(head.buffer);
      view.setUint32(4, label.session);
      view.setUint32(8, session.sent.length);
      const body = new Uint8Array(length).fill(session.sent.length);
      session.sent.push(label);
      path.send(other, [head, body], isBulk ? () => {} : undefined);
    }
    peer.start();
    path.start({
      up() {
        expect(end.isUp).toBe(false);
        end.isUp = true;
        sessions.push({ sent: [], arrived: [] });
      },
      down() {
        expect(end.isUp).toBe(true);
        end.isUp = false;
      },
      frame(_from, frame) {
        const view = new DataView(frame.buffer, frame.byteOffset);
        const [session, number] = [view.getUint32(4), view.getUint32(8)];
        if (!end.isUp || frame.at(-1) !== number % 256) fail(`frame ${number} is wrong`);
        sessions.at(-1).arrived.push({ session, number, bytes: frame.length, atMs: time.now() });
      },
    });
    for (const one of [path, transport]) one.setPeers(new Map([[other, '']]));
    const beat = () => {
      send(1, false);
      time.after(500, beat);
    };
    time.after(random.next() * 500, beat);
    return end;
  });
  time.advance(1000);
  return { time, random, storage, ha, ends };
}

/** Each session gets frames of one session of the other end, and of each kind without a gap. */
function expectSessionsKept(from, to) {
  let last = -1;
  for (const { arrived } of to.sessions.filter((it) => it.arrived.length > 0)) {
    const { session } = arrived[0];
    expect(session).toBeGreaterThan(last);
    last = session;
    const sent = from.sessions[session].sent.map((label, number) => ({ ...label, number }));
    for (const isBulk of [false, true]) {
      const got = arrived.filter(
        (it) => it.session !== session || sent[it.number].isBulk === isBulk,
      );
      const due = sent.filter((it) => it.isBulk === isBulk).slice(0, got.length);
      expect(got.map((it) => `${it.session}/${it.number}/${it.bytes}`).join()).toBe(
        due.map((it) => `${session}/${it.number}/${it.length + 20}`).join(),
      );
    }
  }
}

it('keeps the promises of a transport under faults of both networks, and ends on the direct path', () => {
  let detours = 0;
  for (let seed = 0; seed < seedCount(10, 40); seed += 1) {
    const { time, random, storage, ha, ends } = pair(seed, { loss: seed % 3 === 0 ? 0.05 : 0 });
    const faults = [
      () => storage.cut(a, b),
      () => storage.cut(b, a),
      () => storage.dropLargeFrames(a),
      () =>
        ha.cut(
          ...random.pick([
            [a, b],
            [b, a],
          ]),
        ),
      ...[storage, storage, storage, ha, ha].map((network) => () => network.healAll()),
    ];
    const traffic = (forMs) => {
      for (const endMs = time.now() + forMs; time.now() < endMs; time.advance(random.below(400))) {
        const isBulk = random.chance(0.3);
        random.pick(ends).send(1 + random.below(isBulk ? 150_000 : 1000), isBulk);
      }
    };
    // The way back takes a few milliseconds, which chance would seldom hit.
    let wasDetoured = false;
    let isStriking = true;
    const strike = () => {
      const isDetoured = ends.every(({ path, other }) => path.isDetoured(other));
      if (wasDetoured && !isDetoured && random.chance(0.5)) random.pick(faults)();
      if (isDetoured && !wasDetoured) detours += 1;
      wasDetoured = isDetoured;
      if (isStriking) time.after(isDetoured && storage.isWhole ? 0.25 : 100, strike);
    };
    if (seed % 8 === 0) strike();
    for (let round = 0; round < 12; round += 1) {
      random.pick(faults)();
      traffic(random.pick([300, 1200, 3000, 12_000]));
    }
    isStriking = false;
    time.advance(200);
    for (const network of [storage, ha]) {
      network.manners.loss = 0;
      network.healAll();
    }
    time.advance(5000);
    for (let waits = 0; waits < 130 && ends[0].path.isDetoured(b); waits += 1) time.advance(5000);
    time.advance(1000);
    expect(ends.map(({ isUp, path, other }) => [isUp, path.isDetoured(other)])).toEqual([
      [true, false],
      [true, false],
    ]);
    for (const [from, to] of [ends, ends.toReversed()]) {
      expectSessionsKept(from, to);
      expect(to.sessions.at(-1).arrived.length).toBeGreaterThanOrEqual(
        from.sessions.at(-1).sent.length - 1,
      );
    }
  }
  expect(detours).toBeGreaterThan(0);
});

it('fills a slow HA network with disk data, delays no other frame by more than 150 ms, and takes the backlog back', () => {
  const haBytesPerMs = 2500;
  const { time, storage, ends } = pair(1, { haBytesPerMs });
  const [from, to] = ends;
  storage.cut(a, b);
  time.advance(1500);
  for (let count = 0; count < 80; count += 1) from.send(500_000, true);
  storage.healAll();
  time.advance(8000);
  const { sent } = from.sessions.at(-1);
  const { arrived } = to.sessions.at(-1);
  const bytes = arrived.reduce((sum, it) => sum + it.bytes, 0);
  expect(bytes / 8000 / haBytesPerMs).toBeGreaterThan(0.9);
  expect(bytes).toBeLessThan(80 * 500_000);

  time.advance(5000);
  const delays = arrived.flatMap(({ number, atMs }) =>
    sent[number].isBulk ? [] : atMs - sent[number].atMs,
  );
  expect(Math.max(...delays)).toBeLessThan(150);
  expect(from.path.isDetoured(b)).toBe(false);
  expect(to.sessions).toHaveLength(2);
  expect(arrived.length - delays.length).toBe(80);
  expectSessionsKept(from, to);
});
