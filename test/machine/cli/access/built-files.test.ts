// The files that need no login. docs/reference/threat-model.md names these tests.

import { once } from 'node:events';
import { mkdirSync, truncateSync, writeFileSync } from 'node:fs';
import { createServer, get, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { serverLimits } from '../../../../src/api/server/access/https-listener.ts';
import { WebFiles } from '../../../../src/api/server/browser/web-files.ts';
import { testFolder } from '../run-cli.ts';

async function serverOf(files: Record<string, string>) {
  const folder = testFolder();
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), content);
  }
  const web = new WebFiles(join(folder, 'web'));
  const responses: ServerResponse[] = [];
  const server = createServer(serverLimits, (request, response) => {
    responses.push(response);
    void web.serve(request, response);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const { port } = server.address() as AddressInfo;
  async function open(path: string): Promise<IncomingMessage> {
    const [reply] = await once(get({ host: '127.0.0.1', port, path }), 'response');
    return reply;
  }
  return { folder, responses, open, read: async (path: string) => text(await open(path)) };
}

it('spends no time on a long path', async () => {
  const { read } = await serverOf({ 'web/index.html': 'UI' });
  expect(await read('/')).toBe('UI');
  const before = process.cpuUsage();
  expect(await read(`/${'.'.repeat(serverLimits.maxHeaderSize - 1024)}/`)).toBe('UI');
  expect(process.cpuUsage(before).user / 1000).toBeLessThan(1000);
  expect(await read('/robots.txt')).toBe('Not found.\n');
});

it('queues little of a file for a client that does not read', async () => {
  const script = '0123456789'.repeat(2_000_000);
  const { open, responses } = await serverOf({ 'manual/index.html': '', 'manual/big.js': script });
  const reply = await open('/manual/big.js');
  expect(responses[0]?.writableLength).toBeLessThan(256 * 1024);
  expect((await text(reply)) === script).toBe(true);
});

it('serves the rest of a folder with an unreadable file, and tries only that one again', async () => {
  const { folder, read } = await serverOf({
    'manual/index.html': 'contents',
    'manual/damaged.html': '',
    'manual/vms.html': 'VMs',
  });
  // Too large for `readFile`, which also fails for root.
  truncateSync(join(folder, 'manual/damaged.html'), 2 ** 31);
  expect(await read('/manual/vms.html')).toBe('VMs');
  writeFileSync(join(folder, 'manual/vms.html'), 'read again');
  writeFileSync(join(folder, 'manual/damaged.html'), 'repaired');
  await expect.poll(() => read('/manual/damaged.html'), { timeout: 10_000 }).toBe('repaired');
  expect(await read('/manual/vms.html')).toBe('VMs');
});
