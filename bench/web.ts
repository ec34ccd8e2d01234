// Measures how fluid the web UI's VM list is with 10,000 VMs, while an event arrives every 10 ms. The API is a mock.
// It also adds up the files that the page has loaded.
//
// Usage: make bench-web

import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { extname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { launchBrowser } from '../test/e2e/support/browser.ts';

const vms = Array.from({ length: 10_000 }, (_, index) => ({
  id: `id${index}`,
  name: `vm-${(index * 7919) % 10_000}`,
  power: 'running',
  host: `h${index % 64}`,
  protection: { status: 'protected' },
  accessible: true,
  redundancy: { state: 'full', tolerates: 1, text: null },
  addresses: [],
  spec: { cpus: 2, memoryBytes: 2 ** 31, disks: [{ name: 'disk0', sizeBytes: 2 ** 34 }] },
}));
const replies: Record<string, string> = {
  '/v1/browser-session': JSON.stringify({ user: 'bench', role: 'admin', host: 'h0', hosts: [] }),
  '/v1/cluster': JSON.stringify({ cluster: 'bench', answeredBy: 'h0', master: 'h0', hosts: [] }),
  '/v1/vms': JSON.stringify(vms),
};
const types: Record<string, string> = {
  '.js': 'text/javascript',
  '.css': 'text/css',
  '.svg': 'image/svg+xml',
};
const web = join(import.meta.dirname, '../dist/web');
const served = new Set<string>();

const server = createServer(({ url = '' }, response) => {
  if (url in replies) return response.end(replies[url]);
  if (url === '/v1/history/stream') {
    const timer = setInterval(() => response.write('data: {"type":"vm.ready"}\n\n'), 10);
    return response.on('close', () => clearInterval(timer));
  }
  const file = join(web, existsSync(join(web, url)) ? url : 'index.html');
  served.add(file);
  response.setHeader('content-type', types[extname(file)] ?? 'text/html');
  return response.end(readFileSync(file));
}).listen(0, '127.0.0.1');
await once(server, 'listening');

// What `frames` uses of the page. The DOM's own types would become visible to all code that runs in Node.
type Element = EventTarget & { scrollTop: number; value: string; click(): void };
declare const document: { querySelector(selector: string): Element };
declare function requestAnimationFrame(callback: (now: number) => void): void;

/** Runs in the page: one action in each frame. Returns the sorted frame times. */
async function frames(action: string) {
  const list = document.querySelector('.windowed');
  const search = document.querySelector('[type=search]');
  const times = [];
  let last = await new Promise<number>(requestAnimationFrame);
  for (let frame = 0; frame < 120; frame++) {
    if (action === 'scroll') list.scrollTop += 200;
    if (action === 'sort') document.querySelector('.windowed th button').click();
    if (action === 'search') {
      search.value = `vm-${frame % 10}`;
      search.dispatchEvent(new Event('input'));
    }
    const now = await new Promise<number>(requestAnimationFrame);
    times.push(Math.round(now - last));
    last = now;
  }
  return times.sort((a, b) => a - b);
}

const browser = await launchBrowser();
try {
  const page = await browser.newPage();
  await page.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}/vms`);
  await page.getByText('10,000 VMs').waitFor();
  const bytes = [...served].reduce((sum, file) => sum + gzipSync(readFileSync(file)).length, 0);
  console.log(`first load: ${served.size} files, ${Math.round(bytes / 1000)} KB gzipped`);
  for (const action of ['scroll', 'sort', 'search']) {
    const times = await page.evaluate(frames, action);
    console.log(
      `${action}: frame median ${times[60]} ms, p95 ${times[114]} ms, longest ${times[119]} ms`,
    );
  }
  console.log(`rows in the page: ${await page.locator('tbody tr').count()}`);
} finally {
  await browser.close();
  server.closeAllConnections();
  server.close();
}
