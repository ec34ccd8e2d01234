// Users' commands on the agent's port, with a scripted agent on a real socket.

import { once } from 'node:events';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { AgentPort } from '../../../src/qemu/agent/agent-port.ts';
import { log } from '../../support/guests.ts';
import { VirtualClock } from '../../support/virtual-ports.ts';
import { patiently } from '../patience.ts';
import { tempFolder } from './support.ts';

const program = { program: 'true', args: [], input: '' };

async function bench(answers: Record<string, unknown>) {
  const path = join(tempFolder(), 'agent.sock');
  const clock = new VirtualClock();
  const guest = { isRunning: true, isPortOpen: true, mayBeFrozen: false, heartbeats: 0 };
  const asked: string[] = [];
  const server = createServer((client) => {
    client.on('error', () => {});
    client.on('data', (bytes) => {
      const { execute, arguments: args } = JSON.parse(bytes.toString());
      if (execute !== 'guest-sync') asked.push(execute);
      const value = execute === 'guest-sync' ? args.id : answers[execute];
      if (value !== undefined) client.write(`${JSON.stringify({ return: value })}\n`);
    });
  }).listen(path);
  await once(server, 'listening');
  const port = new AgentPort({
    vm: 'web',
    path,
    clock,
    log,
    onAnswer: () => void guest.heartbeats++,
    onAddresses() {},
    onCommand() {},
    onThawFailed() {},
    isGone: () => false,
    isRunning: () => guest.isRunning,
    isPortOpen: async () => guest.isPortOpen,
    mayBeFrozen: () => guest.mayBeFrozen,
    record: async (value) => void (guest.mayBeFrozen = value),
  });
  port.start();
  onTestFinished(() => {
    port.stop();
    server.close();
  });
  return { port, clock, guest, asked };
}

test.each([2 ** 18, 2 ** 18 + 1, 2 ** 24])(
  'keeps the exit code behind 2 x %i bytes',
  async (size) => {
    const data = Buffer.alloc(size, 'x').toString('base64');
    const status = { 'out-data': data, 'err-data': data, exitcode: 3, exited: true };
    const { port } = await bench({ 'guest-exec-status': status });
    const output = { base64: btoa('x'.repeat(2 ** 18)), isTruncated: size > 2 ** 18 };
    expect(await port.run('status', { pid: 7 })).toEqual({
      kind: 'done',
      result: { exitCode: 3, signal: null, stdout: output, stderr: output },
    });
  },
);

test('sends nothing to a guest that has no agent or is paused', async () => {
  const { port, guest, asked } = await bench({});
  guest.isPortOpen = false;
  expect(await port.run('exec', program)).toEqual({ kind: 'noAgent' });
  guest.isRunning = false;
  expect(await port.run('exec', program)).toMatchObject({ kind: 'notNow' });
  expect(asked).toEqual([]);
});

test('rejects an invalid answer, and polls again afterwards', async () => {
  const { port, guest } = await bench({ 'guest-exec': { pid: 'seven' } });
  expect(await port.run('exec', program)).toMatchObject({ kind: 'lost' });
  const before = guest.heartbeats;
  await vi.waitUntil(() => guest.heartbeats > before, patiently);
});

test('a freeze waits for the command in flight, and keeps others out until the thaw', async () => {
  const { port, clock, asked } = await bench({
    'guest-info': { version: '7.2' },
    'guest-fsfreeze-status': 'thawed',
    'guest-fsfreeze-freeze': 1,
    'guest-fsfreeze-thaw': 1,
  });
  const unanswered = port.run('exec', program);
  await vi.waitUntil(() => asked.length > 0, patiently);
  expect(await port.run('info', null)).toMatchObject({ kind: 'notNow' });
  const frozen = port.freeze(100_000);
  await Promise.resolve();
  clock.advance(60_000);
  expect(await unanswered).toMatchObject({ kind: 'lost' });
  expect(await frozen).toBeNull();
  expect(await port.run('info', null)).toEqual({ kind: 'notNow', why: 'the guest is frozen' });
  expect(await port.thaw()).toBeNull();
  expect(await port.run('info', null)).toEqual({ kind: 'done', result: { version: '7.2' } });
});
