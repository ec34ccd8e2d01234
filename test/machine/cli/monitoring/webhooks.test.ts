// `holdfast webhook`, with a receiver of the test's own on loopback.

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { createWebhookSender } from '../../../../src/platform/net/webhook-sender.ts';
import { Cluster } from '../../../support/cluster.ts';
import { testFolder } from '../run-cli.ts';
import { served } from '../served-cluster.ts';

/** `status` null: it never responds. */
async function receiver() {
  const state = { status: 200 as number | null, requests: [] as object[] };
  const server = createServer((request, response) => {
    void json(request).then((body) => {
      state.requests.push({ path: request.url, login: request.headers.authorization, body });
      if (state.status !== null) response.writeHead(state.status, { location: '/other' }).end();
    });
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return { state, address: `127.0.0.1:${(server.address() as AddressInfo).port}` };
}

it('creates, tests and removes a webhook, and never shows its URL', async () => {
  const cluster = new Cluster({ hosts: 3 });
  const machine = cluster.machine('host-1');
  machine.virtual.webhookSender = createWebhookSender();
  const { run, manager } = await served(cluster);
  // The receiver answers in real time.
  manager.webhooks.test = (name) => machine.manager.webhooks.test(name);
  const { state, address } = await receiver();
  const file = join(testFolder(), 'url');
  writeFileSync(file, `http://me:secret@${address}/secret\n`);
  const created = await run(
    `webhook create chat --url-file ${file} --events host.failed,vm.* -o json`,
  );
  expect(JSON.parse(created.out)).toMatchObject({ origin: `http://${address}` });
  expect((await run(`webhook create chat --url-file ${file} --events *`)).err).toMatch(/already/);

  expect(await run('webhook test chat')).toMatchObject({ status: 0 });
  expect(state.requests).toMatchObject([
    { path: '/secret', login: `Basic ${btoa('me:secret')}`, body: { type: 'webhook.test' } },
  ]);
  state.status = 307;
  const redirected = await run('webhook test chat');
  expect(redirected).toMatchObject({ status: 1, out: expect.stringContaining('HTTP status 307') });
  expect(state.requests).toHaveLength(2);

  const listed = await run('webhook list');
  expect(listed.out).toContain('host.failed,vm.*');
  expect(JSON.stringify([created, redirected, listed])).not.toContain('secret');
  expect((await run('webhook remove chat')).status).toBe(0);
  expect((await run('webhook test chat')).err).toMatch(/no webhook chat/);
});

it('refuses a bad URL or event type, and creates nothing', async () => {
  const { run } = await served();
  const { address } = await receiver();
  for (const url of [
    `ftp://${address}/secret`,
    'secret',
    `http://${address}/secret${'x'.repeat(3000)}`,
  ]) {
    const { err } = await run(`webhook create chat --url ${url} --events *`);
    expect(err).toMatch(/must be an http or https URL/);
    expect(err).not.toContain('secret');
  }
  const { err } = await run(`webhook create chat --url http://${address}/ --events host.fialed`);
  expect(err).toMatch(/no event type "host.fialed"/);
  expect((await run('webhook create chat --events *')).status).toBe(2);
  expect((await run('webhook list -o json')).out.trim()).toBe('[]');
});

it('gives up on a receiver that does not respond', async () => {
  const { state, address } = await receiver();
  state.status = null;
  const posting = createWebhookSender(50).post(`http://${address}/secret`, '{}');
  await expect(posting).rejects.toThrow(/^no response within 0.05 s$/);
});
