// Requests and replies across sessions. When a host restarts under the same name, its request ids begin again.

import { beforeEach, expect, test } from 'vitest';
import { SilentLog } from '../../test/support/silent-log.ts';
import { VirtualClock } from '../../test/support/virtual-ports.ts';
import { errorData, HoldfastError } from '../model/errors.ts';
import { hostId } from '../model/ids.ts';
import type { JsonValue } from '../model/json.ts';
import { releaseBuffer, takeBuffer } from '../ports/buffers.ts';
import { pause } from '../ports/clock.ts';
import { Jobs } from '../ports/jobs.ts';
import type { TransportEvents } from '../ports/transport.ts';
import { decodeFrame, encodeFrame, type FrameKind, noPayload } from './frame.ts';
import { createPeer, type Peer, type Reply } from './peer.ts';

const a = hostId('a');

let clock: VirtualClock;
let jobs: Jobs;
let peer: Peer;
let isHeard: boolean;
/** What the transport tells the peer, which the test does in its place. */
let events: TransportEvents;
let sent: string[];
let replies: Reply[];

beforeEach(() => {
  clock = new VirtualClock();
  isHeard = true;
  sent = [];
  replies = [];
  jobs = new Jobs({ clock, log: new SilentLog() });
  peer = createPeer({
    jobs,
    self: hostId('b'),
    network: 'storage',
    isHeard: () => isHeard,
    toUnheard: 'members',
    clock,
    log: new SilentLog(),
    transport: {
      start: (given) => void (events = given),
      setPeers: () => {},
      send(to, chunks) {
        const { kind, body } = decodeFrame(new Uint8Array(Buffer.concat(chunks)));
        sent.push(`${kind} ${JSON.stringify(body)}`);
        return to === a;
      },
      stop: async () => {},
    },
  });
  peer.on('read', (_from, _body, _payload, reply) => void replies.push(reply));
  peer.start();
});

function receive(kind: FrameKind, requestId: number, body: JsonValue = null): void {
  const rest = { requestId, type: 'read', body, payload: noPayload };
  events.frame(a, new Uint8Array(Buffer.concat(encodeFrame({ kind, ...rest }))));
}

test('an answer goes over the session that brought the request, or nowhere', () => {
  events.up(a);
  receive('request', 1);
  events.down(a, 'closed');
  events.up(a); // a new daemon, which asks for something else under the same number
  receive('request', 1);
  replies[0]?.ok('of the first');
  replies[1]?.ok('of the second');
  expect(sent).toEqual(['reply "of the second"']);
});

test('a request of an earlier session gets no reply', () => {
  events.up(a);
  receive('request', 1);
  events.down(a, 'silent');
  events.up(a);
  replies[0]?.ok('late');
  expect(sent).toEqual([]);
});

test('stopping the peer fails its pending requests', async () => {
  events.up(a);
  const answer = peer.ask(a, 'read', null, 1000);
  await peer.stop();
  await expect(answer).rejects.toMatchObject({ code: 'unreachable' });
});

test('a keepalive restarts the timeout of a request', async () => {
  events.up(a);
  let outcome = 'none';
  peer.ask(a, 'read', null, 1000).catch((error: HoldfastError) => (outcome = error.code));
  await clock.run(900);
  receive('working', 1);
  await clock.run(900);
  expect(outcome).toBe('none');
  await clock.run(200);
  expect(outcome).toBe('timeout');
  // The answering side sends keepalives only until it has replied.
  receive('request', 1);
  replies[0]?.working();
  replies[0]?.ok(null);
  replies[0]?.working();
  expect(sent.slice(-2)).toEqual(['working null', 'reply null']);
});

test.each([
  ['an unknown message', 'unknown', 'bad-request', 'b knows no message "unknown"'],
  ['a refusal that the handler throws', 'refuse', 'conflict', 'refused'],
  ['any other exception in the handler', 'crash', 'internal', 'a bug'],
])('%s has its own error code', async (_case, type, code, message) => {
  peer.on('refuse', () => {
    throw new HoldfastError('conflict', 'refused');
  });
  peer.on('crash', () => {
    throw new TypeError('a bug');
  });
  const outcome = peer.ask(peer.self, type, null, 1000).catch((error: unknown) => error);
  expect(await clock.wait(outcome)).toMatchObject({ code, message });
});

// Otherwise one request would end the daemon, and with it every VM.
test.each([
  ['another host answers', 'a'],
  ['this host answers itself', 'b'],
  ['nobody answers in time', 'a'],
  ['the session breaks', 'a'],
  ['there is no session', 'c'],
])('an exception in the callback of a request is contained when %s', (how, to) => {
  events.up(a);
  let isDone = false;
  peer.on('ask', (_from, _body, _payload, reply) => reply.ok(null));
  peer.request(hostId(to), 'ask', null, noPayload, 1000, () => {
    isDone = true;
    throw new Error('thrown');
  });
  if (how === 'another host answers') receive('reply', 1);
  if (how === 'the session breaks') events.down(a, 'silent');
  clock.advance(how === 'nobody answers in time' ? 2000 : 10);
  expect(isDone).toBe(true);
});

test('an error code of a newer release is not taken for a definite refusal', async () => {
  events.up(a);
  const answer = peer.ask(a, 'read', null, 1000);
  receive('failure', 1, { code: 'not-invented-yet', message: 'no' });
  await expect(answer).rejects.toMatchObject({ code: 'internal', message: 'no' });
});

test.each(['Stop it first.', '', undefined])('an error keeps its hint (%j)', async (hint) => {
  const error = new HoldfastError('no-capacity', 'full', hint === undefined ? {} : { hint });
  peer.on('refuse', (_from, _body, _payload, reply) => reply.fail(error));
  const outcome = peer.ask(peer.self, 'refuse', null, 1000).catch((thrown: unknown) => thrown);
  expect(await clock.wait(outcome)).toMatchObject({ hint: error.hint });
});

test('a payload stays intact for a slow receiver after its sender has timed out and released it', async () => {
  const payload = takeBuffer(4096).fill(7);
  const received: Uint8Array[] = [];
  const errors: unknown[] = [];
  peer.on('write', (_from, _body, bytes) => void received.push(bytes));
  peer.request(peer.self, 'write', null, payload, 100, (error) => {
    errors.push(error?.code);
    releaseBuffer(payload);
  });
  await clock.run(1000);
  takeBuffer(4096).fill(8);
  expect(errors).toEqual(['timeout']);
  expect(received.map((bytes) => bytes.every((byte) => byte === 7))).toEqual([true]);
});

test('a service answers with its result or its error', async () => {
  peer.serve('echo', (body, { from }) => [body, from]);
  peer.serve('nothing', async () => {});
  peer.serve('refuse', () =>
    Promise.reject(new HoldfastError('conflict', 'no', { hint: 'Wait.' })),
  );
  const ask = (type: string) => clock.wait(peer.ask(peer.self, type, 7, 1000).catch(errorData));
  expect(await ask('echo')).toEqual([7, 'b']);
  expect(await ask('nothing')).toBeNull();
  expect(await ask('refuse')).toMatchObject({ code: 'conflict', message: 'no', todo: 'Wait.' });
});

test.each([
  [{}, 'timeout'],
  [{ keepaliveMs: 400 }, null],
])('a slow service with %j ends with %s', async (options, expected) => {
  peer.serve('slow', () => pause(clock, 5000), options);
  const outcome = peer.ask(peer.self, 'slow', null, 1000).catch(({ code }: HoldfastError) => code);
  expect(await clock.wait(outcome)).toBe(expected);
});

test('a removed host is sent only the member list', () => {
  isHeard = false;
  peer.send(a, 'settings', 'secret');
  peer.sendAll([a], 'settings', 'secret');
  peer.request(a, 'settings', 'secret', noPayload, 1000, () => {});
  peer.send(a, 'members', 'list');
  expect(sent).toEqual(['oneWay "list"']);
});

test('a bug in a handler fails its request and is counted, unlike a refusal', async () => {
  const self = hostId('b');
  peer.on('throws', () => JSON.parse('null').field);
  peer.serve('rejects', async () => JSON.parse('null').field);
  peer.serve('refuses', () => Promise.reject(new HoldfastError('conflict', 'no')));
  const codeOf = (type: string) =>
    clock.wait(peer.ask(self, type, null, 1000).catch(({ code }) => code));
  expect(await codeOf('throws')).toBe('internal');
  expect(await codeOf('rejects')).toBe('internal');
  expect(await codeOf('refuses')).toBe('conflict');
  expect([...jobs.failures.totals.keys()]).toEqual(['message throws', 'message rejects']);
});
