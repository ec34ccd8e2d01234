// The console routes and commands. The tests inject the output and the failures that no guest produces on demand.

import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { request } from 'node:http';
import { beforeEach, expect, it, vi } from 'vitest';
import { createClient } from '../../../src/api/client/client.ts';
import { ConsoleClient } from '../../../src/api/client/console.ts';
import { HoldfastError } from '../../../src/model/errors.ts';
import { hostId, vmId } from '../../../src/model/ids.ts';
import { patiently } from '../patience.ts';
import { type Served, served } from './served-cluster.ts';

let host: Served;
beforeEach(async () => {
  host = await served();
});

const cli = (...args: string[]) => host.run(['vm', ...args]);
const openVnc = () =>
  new ConsoleClient(createClient([host.socketPath]), new AbortController().signal).vnc('web');

it('prints a log that keeps growing up to where it ended at first, as plain text', async () => {
  const chunks = ['one\u001b[3', '1mtwo\r\n', 'never'];
  host.manager.consoles.readLog = async () => ({
    vm: vmId('id'),
    name: 'web',
    power: 'running',
    problem: null,
    host: hostId('h1'),
    cursor: 'v1',
    skippedHosts: [],
    bytes: Buffer.from(chunks.shift()),
    remainingBytes: 7,
  });
  expect(await cli('logs', 'web')).toEqual({ status: 0, out: 'onetwo\n', err: '' });
});

it('leaves the old file alone when a screenshot breaks off', async () => {
  const file = host.file('web.png', 'old');
  host.manager.consoles.open = async () => ({
    read: vi
      .fn<() => Promise<Uint8Array>>()
      .mockResolvedValueOnce(new Uint8Array(100))
      .mockRejectedValue(new HoldfastError('unreachable', 'gone')),
    write: async () => {},
    close() {},
  });
  expect(await cli('screenshot', 'web', file)).toMatchObject({ status: 1, out: '' });
  expect(readFileSync(file, 'utf8')).toBe('old');
  expect(readdirSync(host.folder).sort()).toEqual(['api.sock', 'web.png']);
});

it.each([
  ['the viewer leaves', (viewer) => viewer.destroy()],
  ['the API closes', () => host.server.close()],
])('closes a flooding display whose viewer reads nothing when %s', async (_what, end) => {
  const close = vi.fn<() => void>();
  host.manager.consoles.open = async () => ({
    read: async (maxBytes) => new Uint8Array(maxBytes),
    write: async () => {},
    close,
  });
  const viewer = await openVnc();
  try {
    await once(viewer, 'readable');
    await end(viewer);
    await vi.waitFor(() => expect(close).toHaveBeenCalledOnce(), patiently);
  } finally {
    viewer.destroy();
  }
});

it('answers a refused upgrade with an ordinary error', async () => {
  await host.addVm('web');
  await expect(openVnc()).rejects.toMatchObject({ code: 'not-running' });
});

it('serves a request with a body that offers another upgrade', async () => {
  const received = [];
  host.manager.consoles.writeSerial = async (_vm, bytes) => void received.push(...bytes);
  const headers = { connection: 'Upgrade', upgrade: 'h2c', 'content-type': 'application/json' };
  const path = '/v1/vms/web/console/input';
  const sent = request({
    socketPath: host.socketPath,
    path,
    method: 'POST',
    headers,
    agent: false,
  });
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
