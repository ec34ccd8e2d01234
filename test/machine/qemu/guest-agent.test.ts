// The client of the QEMU guest agent, with agents that are nothing but the test's word, on virtual time.

import { existsSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { AgentPoller } from '../../../src/qemu/agent/agent-poller.ts';
import { cleanUp } from '../../support/clean-up.ts';
import { VirtualClock } from '../../support/virtual-ports.ts';
import { tempFolder, until } from './support.ts';

async function bench() {
  const path = join(tempFolder(), 'agent.sock');
  const clock = new VirtualClock();
  const asked: { execute: string; arguments?: { id: number } }[] = [];
  const guest = { runs: true, answers: true, stale: '', chatter: '', interfaces: {} };
  const reported = [];
  let connections = 0;
  let unread = () => 0;
  let answered = 0;
  const server: Server = createServer((client: Socket) => {
    connections += 1;
    client.write(guest.stale);
    unread = () => client.writableLength;
    client.on('error', () => {});
    client.on('data', (bytes) => {
      for (const line of bytes.toString().split('\n').filter(Boolean)) {
        const question = JSON.parse(line);
        asked.push(question);
        if (!guest.answers) continue;
        const result = question.execute === 'guest-ping' ? {} : guest.interfaces;
        client.write(
          `{"return": ${JSON.stringify(question.arguments?.id ?? result)}}\n${guest.chatter}`,
        );
      }
    });
  }).listen(path);
  await until(() => existsSync(path));
  const agent = new AgentPoller({
    path,
    clock,
    isRunning: () => guest.runs,
    onAnswer: () => {
      answered += 1;
    },
    onAddresses: (addresses) => reported.push(addresses),
  });
  agent.start();
  cleanUp(() => {
    agent.stop();
    server.close();
  });
  /** Virtual time passes; what it sets off comes through real sockets. */
  const go = async (ms: number) => {
    for (let gone = 0; gone < ms; gone += 1000) {
      clock.advance(1000);
      for (let turns = 0; turns < 20; turns += 1) await turn();
    }
  };
  return {
    agent,
    asked,
    guest,
    go,
    reported,
    answers: () => answered,
    connections: () => connections,
    unread: () => unread(),
  };
}

const card = (...addresses) => ({
  'ip-addresses': addresses.map((one) => ({ 'ip-address': one })),
});

test('is synchronised first, then asked one question every five seconds', async () => {
  const it = await bench();
  it.guest.interfaces = [card('192.0.2.50')];
  await until(() => it.answers() === 1);
  await it.go(20_000);
  const [ping, interfaces] = ['guest-ping', 'guest-network-get-interfaces'];
  const questions = it.asked.map(({ execute }) => execute);
  expect(questions).toEqual(['guest-sync', interfaces, ping, interfaces, ping]);
  expect([it.answers(), it.connections()]).toEqual([5, 1]);
});

test('valid addresses are reported when they change, and cleared by a reset', async () => {
  const it = await bench();
  const useless = [
    '127.0.0.1',
    '::1',
    'fe80::1',
    '169.254.0.1',
    '\u001b[2J',
    '2001:db8::1%x',
    7,
    null,
  ];
  it.guest.interfaces = [null, 'x', {}, card(...useless), card('192.0.2.50', '2001:db8::50')];
  await until(() => it.answers() === 1);
  await it.go(30_000);
  expect(it.reported).toEqual([['192.0.2.50', '2001:db8::50']]);
  it.guest.interfaces = Array.from({ length: 200 }, (_, index) => card(`10.0.0.${index}`));
  await it.go(20_000);
  it.agent.forgetAddresses();
  expect(it.reported.map(({ length }) => length)).toEqual([2, 16, 0]);
});

test('a list of interfaces that is too long costs no heartbeat, and is not asked for again', async () => {
  const it = await bench();
  it.guest.interfaces = Array.from({ length: 3000 }, () => card('192.0.2.50'));
  await until(() => it.answers() === 1);
  await it.go(20_000);
  expect([it.answers(), it.connections(), it.reported]).toEqual([5, 1, []]);
  expect(it.asked.filter(({ execute }) => execute === 'guest-ping')).toHaveLength(3);
});

test('what was said to an earlier connection, or is no answer, is no sign', async () => {
  const it = await bench();
  await until(() => it.answers() === 1);
  it.guest.stale = '{"return": {}}\n{"return": 77}\nnull\nhello\n';
  it.guest.answers = false;
  await it.go(60_000);
  expect(it.connections()).toBeGreaterThan(1);
  expect(it.answers()).toBe(1);
});

test('one that does not answer is asked one thing at a time, and answers again when it can', async () => {
  const it = await bench();
  await until(() => it.answers() === 1);
  it.guest.answers = false;
  await it.go(100_000);
  expect(it.asked.length).toBeLessThanOrEqual(2 + 100 / 15);
  expect(it.answers()).toBe(1);
  it.guest.answers = true;
  await it.go(30_000);
  expect(it.answers()).toBeGreaterThan(2);
});

test('one whose guest stands is not asked, and keeps its connection', async () => {
  const it = await bench();
  await until(() => it.answers() === 1);
  it.guest.runs = false;
  await it.go(60_000);
  expect([it.asked.length, it.connections()]).toEqual([1, 1]);
  it.guest.runs = true;
  await it.go(10_000);
  expect(it.answers()).toBeGreaterThan(1);
});

test('a guest that says more than it is asked for is not listened to', async () => {
  const it = await bench();
  await until(() => it.answers() === 1);
  it.guest.chatter = '{"return": {}}\n'.repeat(100_000);
  await it.go(30_000);
  expect(it.answers()).toBeGreaterThan(3);
  expect(it.answers()).toBeLessThanOrEqual(it.asked.length);
  expect(it.unread()).toBeGreaterThan(0);
});

test.each(['x\n', 'x'])('nor one that says much and never answers: %j', async (text) => {
  const it = await bench();
  await until(() => it.answers() === 1);
  it.guest.stale = text.repeat(5_000_000);
  it.guest.answers = false;
  await it.go(22_000);
  expect([it.connections(), it.answers()]).toEqual([2, 1]);
  expect(it.unread()).toBeGreaterThan(0);
});

test('is asked nothing any more after the end', async () => {
  const it = await bench();
  await until(() => it.answers() === 1);
  it.agent.stop();
  await it.go(60_000);
  expect([it.asked.length, it.connections()]).toEqual([1, 1]);
});
