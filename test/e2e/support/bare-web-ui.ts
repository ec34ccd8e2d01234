// The built web UI in Chromium, with a login and nothing else of the API, for the pages that need no cluster.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { isForWebUi, serveWebFile } from '../../../src/api/server/browser/web-files.ts';
import { launchBrowser } from './browser.ts';
import { patienceMs } from './real-cluster.ts';

export async function bareWebUi(path: string) {
  const folder = join(import.meta.dirname, '../../../dist/web');
  const session = { user: 'alice', role: 'viewer', csrfToken: '', host: 'h1', hosts: [] };
  const server = createServer((request, response) => {
    if (isForWebUi(request)) void serveWebFile(folder, request, response);
    else if (request.url === '/v1/browser-session') response.end(JSON.stringify(session));
    else response.writeHead(503).end();
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const page = await browser.newPage({ reducedMotion: 'reduce' });
  page.setDefaultTimeout(patienceMs);
  await page.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`);
  return page;
}
