// What a browser uses.

import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { accessLimits } from '../../../../src/model/settings/access.ts';
import { webVm } from '../served-cluster.ts';
import { password, remoteHost } from './remote-host.ts';

const login = 'POST /v1/browser-session';

async function browser() {
  const host = await remoteHost();
  await host.tokenOf('operator');
  const { headers, body } = await host.call(login, null, { user: 'operator', password });
  const [setCookie = ''] = headers['set-cookie'] ?? [];
  return { ...host, setCookie, cookie: setCookie.split(';')[0], csrf: body['csrfToken'] };
}

it('accepts a change by cookie only with the CSRF token and from its own origin', async () => {
  const { call, setCookie, cookie, csrf } = await browser();
  expect(setCookie).toMatch(/^__Host-.*; HttpOnly; Secure; SameSite=Strict$/);
  const logOut = async (headers: object) =>
    (await call('DELETE /v1/browser-session', null, undefined, { cookie, ...headers })).status;
  expect(await logOut({})).toBe(403);
  expect(await logOut({ 'x-csrf-token': csrf, origin: 'https://other.example' })).toBe(403);
  expect(await logOut({ 'x-csrf-token': csrf })).toBe(200);
  expect(await logOut({ 'x-csrf-token': csrf })).toBe(401);
});

it('opens a WebSocket only for its own origin, and closes it with the session', async () => {
  const { call, send, manager, cookie, url, access, events } = await browser();
  const display = { read: () => new Promise(() => {}), close() {} };
  Object.assign(manager, { consoles: { open: async () => display } });
  const route = 'GET /v1/vms/web/vnc/websocket';
  const headers = {
    cookie,
    connection: 'Upgrade',
    upgrade: 'websocket',
    'sec-websocket-version': 13,
    'sec-websocket-key': Buffer.alloc(16).toString('base64'),
  };
  for (const other of [{}, { origin: 'https://other.example' }]) {
    expect((await call(route, null, undefined, { ...headers, ...other })).status).toBe(403);
  }
  const opening = send(route, null, undefined, { ...headers, origin: url });
  const [, socket] = (await once(opening, 'upgrade')) as [unknown, Socket];
  expect(events.at(-1)?.type).toBe('audit.console');
  const closed = new Promise((resolve) =>
    socket
      .on('error', () => {})
      .once('close', resolve)
      .resume(),
  );
  await access.users.remove('operator');
  await closed;
});

it('accepts a login link once, and not late', async () => {
  const { call, local, time, tokenOf } = await remoteHost();
  const create = async () => ({
    link: (await local.call('POST /v1/login-links')).url.split('#login=')[1],
  });
  const [first, second] = [await create(), await create()];
  expect((await call(login, null, first)).body).toMatchObject({ user: 'root', role: 'admin' });
  expect((await call(login, null, first)).status).toBe(401);
  time.ms += accessLimits.loginLinkLifetimeMs;
  expect((await call(login, null, second)).status).toBe(401);
  const viewer = await tokenOf('viewer');
  expect((await call('POST /v1/login-links', viewer, { user: 'root' })).status).toBe(403);
});

it('serves only the files of the web UI, with a content security policy', async () => {
  const { folder, send } = await remoteHost();
  mkdirSync(join(folder, 'web'));
  writeFileSync(join(folder, 'web/index.html'), 'page');
  writeFileSync(join(folder, 'other.txt'), 'private');
  async function get(path: string) {
    const [reply] = (await once(send(`GET ${path}`, null), 'response')) as [IncomingMessage];
    return [reply.statusCode, await text(reply), reply.headers['content-security-policy']];
  }
  expect(await get('/vms/web.1')).toEqual([
    200,
    'page',
    expect.stringContaining("script-src 'self';"),
  ]);
  expect(await get('/../other.txt')).not.toContain('private');
  expect((await get('/assets/gone.js'))[0]).toBe(404);
  expect((await get('/v1/gone'))[0]).toBe(401);
});

async function hostWithFiles(files: Record<string, string>) {
  const { folder, send } = await remoteHost();
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), content);
  }
  return async (path: string) => {
    const [reply] = (await once(send(`GET ${path}`, null), 'response')) as [IncomingMessage];
    return { status: reply.statusCode, body: await text(reply), headers: reply.headers };
  };
}

it("serves only the files of the manual, in a sandbox without the UI's origin", async () => {
  const get = await hostWithFiles({
    'web/index.html': 'UI',
    'manual/index.html': 'contents',
    'manual/operating/vms.html': 'VMs',
    'other.txt': 'private',
  });
  expect(await get('/manual')).toMatchObject({ status: 302, headers: { location: '/manual/' } });
  expect((await get('/manual/')).body).toBe('contents');
  const { body, headers } = await get('/manual/operating/vms.html?from=ui');
  expect(body).toBe('VMs');
  expect(headers['content-security-policy']).toMatch(/^sandbox .*; default-src 'none';/);
  expect(headers['content-security-policy']).not.toContain('allow-same-origin');
  for (const name of [
    'gone.html',
    'operating',
    '../other.txt',
    '%2e%2e/other.txt',
    '..%2fother.txt',
  ]) {
    expect(await get(`/manual/${name}`), name).toMatchObject({
      status: 404,
      body: expect.stringContaining('no such page'),
    });
  }
  expect(await get('/manuals')).toMatchObject({
    body: 'UI',
    headers: { 'cross-origin-resource-policy': 'same-origin' },
  });
});

it('names the Markdown page if the manual is not built', async () => {
  const get = await hostWithFiles({ 'web/index.html': 'UI' });
  expect(await get('/manual/operating/undo.html')).toMatchObject({
    status: 404,
    body: expect.stringMatching(/docs\/operating\/undo\.md.*`make manual`/s),
  });
  expect((await get('/manual/')).body).toContain('docs/README.md');
});

it('hides user data from viewers', async () => {
  const { call, tokenOf } = await remoteHost();
  const operator = await tokenOf('operator');
  const cloudInit = { userData: '#!/bin/sh\necho secret' };
  await call('POST /v1/vms', operator, { ...webVm, cloudInit });
  const seen = async (token: string) => JSON.stringify((await call('GET /v1/vms/web', token)).body);
  expect(await seen(await tokenOf('viewer'))).toContain('"cloudInit":{}');
  expect(await seen(operator)).toContain('echo secret');
});
