// The simulator page runs a scenario in Chromium and plays it. It needs no cluster, so the built files are served here,
// with a login and nothing else of the API.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { isForWebUi, WebFiles } from '../../src/api/server/browser/web-files.ts';
import { launchBrowser } from './support/browser.ts';
import { patienceMs } from './support/real-cluster.ts';

const scenario = `name: A host dies
duration: 15s
cluster: { hosts: 3 }
vms: [{ name: web, on: h3 }]
steps: [{ at: 2s, crash: h3 }]
expect: [{ at: 14s, vm: web, state: running, on: [h1, h2] }]`;

it('plays an edited scenario on the cluster picture', async () => {
  const files = new WebFiles(join(import.meta.dirname, '../../dist/web'));
  const session = { user: 'alice', role: 'viewer', csrfToken: '', host: 'h1', hosts: [] };
  const server = createServer((request, response) => {
    if (isForWebUi(request)) void files.serve(request, response);
    else if (request.url === '/v1/browser-session') response.end(JSON.stringify(session));
    else response.writeHead(503).end();
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const page = await browser.newPage({ reducedMotion: 'reduce' });
  page.setDefaultTimeout(patienceMs);
  const button = (name: string) => page.getByRole('button', { name, exact: true });
  const run = async (text: string) => {
    await page.getByLabel('Scenario file').fill(text);
    await button('Run').click();
  };

  await page.goto(
    `http://127.0.0.1:${(server.address() as AddressInfo).port}/simulator?scenario=3-failover-guest-dies`,
  );
  await button('Edit').click();
  await run(scenario.replace('crash: h3', 'crash: h9'));
  await page.getByText(/^line 5: .*h9/).waitFor();
  await run(scenario);
  await page.getByText('All 3 hosts are connected').first().waitFor();
  expect(await page.locator('.card-header .badge').innerText()).toBe('Passed');

  await page.getByLabel('Speed').selectOption('16');
  await button('Play').click();
  await page.locator('.sim-clock', { hasText: '15.0 s' }).waitFor();
  await button('Show as a table').click();
  await page.getByRole('row', { name: /^h3 Down/ }).waitFor();
  await page.getByRole('row', { name: /^h[12] .* web$/ }).waitFor();
  expect(await page.locator('.sim-log').innerText()).toContain('h3 loses its power');

  await page.getByRole('slider', { name: 'Time' }).fill('1000');
  await page.getByRole('row', { name: /^h3 Connected .* web$/ }).waitFor();
});
