// The console routes and commands against a real API server, for the failures that a real guest does not produce on
// demand.

import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { createClient } from '../../../src/api/client/client.ts';
import { ConsoleClient } from '../../../src/api/client/console.ts';
import { serveApi } from '../../../src/api/server/server.ts';
import { runCli } from '../../../src/cli/program.ts';
import { HoldfastError } from '../../../src/model/errors.ts';
import { FakeManager, silentLog } from './fake-manager.ts';

let folder, socketPath, consoles, server;

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'hf-console-'));
  socketPath = join(folder, 'api.sock');
  consoles = {};
  const manager = Object.assign(new FakeManager(), { consoles });
  server = await serveApi({ socketPath, manager, hostCommands: {}, log: silentLog });
});
afterEach(async () => {
  await server.close();
  rmSync(folder, { recursive: true, force: true });
});

async function cli(...args) {
  const result = { out: '', err: '' };
  const io = {
    out: (text) => (result.out += text),
    err: (text) => (result.err += text),
    closed: new AbortController().signal,
    env: {},
  };
  const status = await runCli(['--socket', socketPath, 'vm', ...args], io);
  return { status, ...result };
}

const openVnc = () =>
  new ConsoleClient(createClient([socketPath]), new AbortController().signal).vnc('web');

it('prints a log that keeps growing up to where it ended at first, as plain text', async () => {
  const chunks = ['one\u001b[3', '1mtwo\r\n', 'never'];
  consoles.readLog = async () => ({
    vm: 'id',
    host: 'h1',
    cursor: 'v1',
    skippedHosts: [],
    bytes: Buffer.from(chunks.shift()),
    remainingBytes: 7,
  });
  expect(await cli('logs', 'web')).toEqual({ status: 0, out: 'onetwo\n', err: '' });
});

it('leaves the old file alone when a screenshot breaks off', async () => {
  const file = join(folder, 'web.png');
  writeFileSync(file, 'old');
  consoles.open = async () => ({
    read: vi
      .fn<() => Promise<Uint8Array>>()
      .mockResolvedValueOnce(new Uint8Array(100))
      .mockRejectedValue(new HoldfastError('unreachable', 'gone')),
    close() {},
  });
  expect(await cli('screenshot', 'web', file)).toMatchObject({ status: 1, out: '' });
  expect(readFileSync(file, 'utf8')).toBe('old');
  expect(readdirSync(folder).sort()).toEqual(['api.sock', 'web.png']);
});

it.each([
  ['the viewer leaves', (viewer) => viewer.destroy()],
  ['the API closes', () => server.close()],
])('closes a flooding display whose viewer reads nothing when %s', async (_what, end) => {
  const close = vi.fn<() => void>();
  consoles.open = async () => ({ read: async (maxBytes) => new Uint8Array(maxBytes), close });
  const viewer = await openVnc();
  try {
    await once(viewer, 'readable');
    await end(viewer);
    await vi.waitFor(() => expect(close).toHaveBeenCalledOnce(), 20_000);
  } finally {
    viewer.destroy();
  }
});

it('answers a refused upgrade with an ordinary error', async () => {
  consoles.open = () => Promise.reject(new HoldfastError('not-running', 'VM web is paused on h1'));
  await expect(openVnc()).rejects.toMatchObject({ code: 'not-running' });
});

it('serves a request with a body that offers another upgrade', async () => {
  const received = [];
  consoles.writeSerial = async (_vm, bytes) => void received.push(...bytes);
  const headers = { connection: 'Upgrade', upgrade: 'h2c', 'content-type': 'application/json' };
  const path = '/v1/vms/web/console/input';
  const sent = request({ socketPath, path, method: 'POST', headers, agent: false });
  const [response] = await once(sent.end('{"data":"AQI="}'), 'response');
  sent.destroy();
  expect([response.statusCode, received]).toEqual([200, [1, 2]]);
});

it.each([
  ['logs', 'web', '-n', 'many'],
  ['console', 'web', '--escape', 'q'],
  ['console', 'web', '--linger', 'long'],
  ['vnc', 'web', '--port', '65536'],
])('refuses %s %s %s %s', async (...args) => {
  expect(await cli(...args)).toMatchObject({ status: 2, err: expect.stringContaining('Expected') });
});
