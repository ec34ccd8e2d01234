// The files that need no login.

import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer, get, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { createGunzip, gzipSync } from 'node:zlib';
import { expect, it, onTestFinished } from 'vitest';
import { serverLimits } from '../../../../src/api/server/access/https-listener.ts';
import { serveWebFile } from '../../../../src/api/server/browser/web-files.ts';
import { testFolder } from '../run-cli.ts';

async function serverOf(
  files: Record<string, string | Buffer>,
  meanwhile: (response: ServerResponse) => unknown = () => {},
) {
  const folder = testFolder();
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), content);
  }
  const responses: ServerResponse[] = [];
  const served: Promise<void>[] = [];
  const server = createServer(serverLimits, (request, response) => {
    responses.push(response);
    served.push(serveWebFile(join(folder, 'web'), request, response));
    meanwhile(response);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const { port } = server.address() as AddressInfo;
  async function open(path: string, headers = {}): Promise<IncomingMessage> {
    const [reply] = await once(get({ host: '127.0.0.1', port, path, headers }), 'response');
    return reply;
  }
  return { responses, served, open, read: async (path: string) => text(await open(path)) };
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

it('sends a script compressed to a client that accepts that, and not again while it is unchanged', async () => {
  const files = { 'web/assets/a.js': 'script', 'web/assets/a.js.gz': gzipSync('script') };
  const { open, read } = await serverOf(files);
  expect(await read('/assets/a.js')).toBe('script');
  const accepted = { 'accept-encoding': 'br, gzip' };
  const reply = await open('/assets/a.js', accepted);
  expect(reply.headers).toMatchObject({
    'content-encoding': 'gzip',
    'content-type': expect.stringContaining('javascript'),
  });
  expect(await text(reply.pipe(createGunzip()))).toBe('script');
  const again = await open('/assets/a.js', { ...accepted, 'if-none-match': reply.headers.etag });
  expect(again.statusCode).toBe(304);
});

/** `ls` fails if another file is closed meanwhile, and still lists the rest. */
const isOpen = () => spawnSync('ls', ['-l', `/proc/${process.pid}/fd`]).stdout.includes('gone.js');

it('leaves no file open for a client that has gone', async () => {
  const { open } = await serverOf({ 'web/assets/gone.js': '0123456789'.repeat(2_000_000) });
  const reply = await open('/assets/gone.js');
  expect(isOpen()).toBe(true);
  reply.destroy();
  await expect.poll(isOpen, { timeout: 10_000 }).toBe(false);
});

it('outlives a client that goes before its file is found', async () => {
  const { open, served } = await serverOf({ 'web/assets/gone.js': 'script' }, (it) => it.destroy());
  await expect(open('/assets/gone.js')).rejects.toThrow('socket hang up');
  await expect(Promise.all(served)).resolves.toHaveLength(1);
  await expect.poll(isOpen, { timeout: 10_000 }).toBe(false);
});
