// The API over HTTPS.

import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { connect, type Socket } from 'node:net';
import { userInfo } from 'node:os';
import { expect, it, onTestFinished, vi } from 'vitest';
import { type Route, routeList } from '../../../../src/api/routes/route-list.ts';
import { accessLimits, includesRole, roles } from '../../../../src/model/settings/access.ts';
import { createSecrets } from '../../../../src/platform/secrets.ts';
import { webServer } from '../../../support/web-server.ts';
import { patiently } from '../../patience.ts';
import { password, remoteHost } from './remote-host.ts';

const vm = { name: 'web', memoryBytes: 2 ** 30, disks: [{ sizeBytes: 2 ** 30 }] };
const upgrade = { connection: 'Upgrade', upgrade: 'rfb' };
const closed = (stream: Socket | IncomingMessage) =>
  new Promise((resolve) =>
    stream
      .on('error', () => {})
      .once('close', resolve)
      .resume(),
  );

const routesFor = (...wanted: string[]): string[] =>
  routeList.filter(({ role }) => wanted.includes(role)).map(({ key }) => key);

function withDisplay(manager: object) {
  const open = vi.fn<() => Promise<object>>(async () => ({
    read: () => new Promise(() => {}),
    write: async () => {},
    close() {},
  }));
  Object.assign(manager, { consoles: { open, writeSerial: async () => {} } });
  return open;
}

it('keeps the port closed until remote access is on, and closes it again', async () => {
  const { local } = await remoteHost({ isOff: true });
  expect(await local.call('GET /v1/cluster/remote-access')).toMatchObject({
    enabled: false,
    url: null,
  });
  const { url } = await local.call('PUT /v1/cluster/remote-access', { body: { enabled: true } });
  const dial = async () => {
    const socket = connect(Number(new URL(url ?? '').port), '127.0.0.1');
    await once(socket, 'connect');
    socket.destroy();
  };
  await dial();
  await local.call('PUT /v1/cluster/remote-access', { body: { enabled: false } });
  await expect(dial()).rejects.toThrow('ECONNREFUSED');
});

it('reports a port that it cannot open, and keeps serving the socket', async () => {
  const taken = Number(new URL((await remoteHost()).url).port);
  const { local } = await remoteHost({ port: taken });
  expect((await local.call('GET /v1/cluster/remote-access')).problem).toContain('EADDRINUSE');
});

it.each([null, ...roles])('walks all routes with the role %s', async (role) => {
  const host = await remoteHost();
  const heads = routeList
    .filter(({ method }) => method === 'GET')
    .map((route) => ({ ...route, method: 'HEAD' }));
  // Logging out comes last, because it ends the token.
  const isLast = ({ key }: Route) => Number(key === 'DELETE /v1/session');
  const routes = [...routeList, ...heads].sort((a, b) => isLast(a) - isLast(b));
  const token = role === null ? null : await host.tokenOf(role);
  for (const { method, url, role: needed, isLocalOnly } of routes) {
    const route = `${method} ${url}`;
    const hasRole = needed === 'anyone' || (role !== null && includesRole(role, needed));
    const isAllowed = hasRole && !isLocalOnly;
    if (method === 'HEAD' && isAllowed) continue; // that of a stream is never answered
    const call = host.send(route.replace(/:\w+/g, 'x'), token);
    const [response] = (await once(call, 'response')) as [IncomingMessage];
    if (response.headers['content-type']?.includes('json')) await closed(response);
    else response.destroy();
    const status = [401, 403].find((one) => one === response.statusCode) ?? 'admitted';
    expect(status, `${route} as ${role}`).toBe(isAllowed ? 'admitted' : role === null ? 401 : 403);
  }
});

it('gives viewers no change but that of their own account, and no console', () => {
  const open = routesFor('anyone', 'viewer');
  const others = open.filter(
    (route) =>
      !/^GET |\/v1\/(session|browser-session|login-links|tokens|sso\/|second-factor\/secrets)/.test(
        route,
      ),
  );
  expect(others).toEqual([
    'POST /v1/cluster/what-if',
    'POST /v1/cluster/update/plan',
    'POST /v1/network/plan',
  ]);
  expect(open.filter((route) => /console|logs|vnc|screenshot|users/.test(route))).toEqual([]);
  const belowAdmin = [...open, ...routesFor('operator')];
  expect(belowAdmin.filter((route) => /serve|ca-key|hosts\/tokens|users/.test(route))).toEqual([]);
});

it('refuses an operator whatever reaches the host', async () => {
  const { call, tokenOf, manager } = await remoteHost();
  const [operator, admin] = [await tokenOf('operator'), await tokenOf('admin')];
  const atPath = { ...vm, disks: [...vm.disks, { path: '/srv/images/web.raw' }] };
  const download = { from: `${await webServer({})}/a.img` };
  const adopting = { ...vm, disks: [{ storage: 'fast', image: 'vm-100-disk-0' }] };
  const forwarding = { user: true, restrict: true, forwards: [{ hostPort: 2222, guestPort: 22 }] };
  for (const [route, body] of [
    ['POST /v1/vms', atPath],
    ['POST /v1/imports', atPath],
    ['POST /v1/vms', { ...vm, disks: [download] }],
    ['POST /v1/vms', { ...vm, cdrom2: download }],
    ['PUT /v1/vms/web/drives/cdrom', download],
    ['POST /v1/plans', { vms: [vm, atPath] }],
    ['POST /v1/vms/web/disks', { path: '/srv/images/web.raw' }],
    ['POST /v1/vms/web/disks', adopting.disks[0]],
    ['POST /v1/vms', adopting],
    ['POST /v1/imports', adopting],
    ['POST /v1/plans', { vms: [adopting] }],
    ['POST /v1/vms', { ...vm, boot: 'rescue' }],
    ['POST /v1/vms', { ...vm, nics: [{ user: true }] }],
    ['POST /v1/vms/web/boot', { boot: 'rescue' }],
    ['PATCH /v1/vms/web', { boot: 'rescue' }],
    ['PATCH /v1/vms/web', { disks: { disk0: { identity: null } } }],
    ['DELETE /v1/vms/web?confirmOff=h2', undefined],
    ['PATCH /v1/vms/web', { nics: { nic0: null, nic1: forwarding } }],
    ['PATCH /v1/vms/web', { addNics: [{ user: true }] }],
  ] as const) {
    expect([body, (await call(route, operator, body)).status]).toEqual([body, 403]);
  }
  expect(manager.vms()).toEqual([]);
  const nics = [{ bridge: 'br0' }, { user: true, restrict: true }];
  expect((await call('POST /v1/vms', operator, { ...vm, boot: 'disk', nics })).status).toBe(201);
  expect((await call('POST /v1/vms', admin, { ...atPath, name: 'db' })).status).toBe(201);
});

it('authenticates the console upgrade', async () => {
  const { call, send, tokenOf, manager } = await remoteHost();
  const open = withDisplay(manager);
  const route = 'GET /v1/vms/web/vnc';
  expect((await call(route, null, undefined, upgrade)).status).toBe(401);
  expect((await call(route, await tokenOf('viewer'), undefined, upgrade)).status).toBe(403);
  expect(open).not.toHaveBeenCalled();
  await once(send(route, await tokenOf('operator'), undefined, upgrade), 'upgrade');
  expect(open).toHaveBeenCalledOnce();
});

it.each(['revoked', 'expired', 'demoted', 'removed', 'changed password', 'turned off'] as const)(
  'ends open streams with their credential: %s',
  async (reason) => {
    const { access, call, send, tokenOf, manager, listeners, time } = await remoteHost();
    withDisplay(manager);
    const token = await tokenOf('operator');
    const [, display] = await once(
      send('GET /v1/vms/web/vnc', token, undefined, upgrade),
      'upgrade',
    );
    const [events] = await once(send('GET /v1/events', token), 'response');
    const ends = [closed(display as Socket), closed(events as IncomingMessage)];
    await {
      revoked: () => call('DELETE /v1/session', token),
      expired: async () => (time.ms += accessLimits.loginLifetimeMs),
      demoted: () => access.users.setRole('operator', 'viewer'),
      removed: () => access.users.remove('operator'),
      'changed password': () => access.users.setPassword('operator', `new ${password}`),
      'turned off': () => access.setEnabled(false),
    }[reason]();
    await Promise.all(reason === 'demoted' ? ends.slice(0, 1) : ends);
    await vi.waitFor(() => expect(listeners.size).toBe(reason === 'demoted' ? 1 : 0), patiently);
  },
);

it('lets no token gain a role, outlive itself or touch those of others', async () => {
  const { call, tokenOf } = await remoteHost();
  const [operator, admin] = [await tokenOf('operator'), await tokenOf('admin')];
  const create = (token: string, body: object) =>
    call('POST /v1/tokens', token, { name: 't', ...body });
  expect((await create(operator, { role: 'admin' })).status).toBe(403);
  expect((await create(operator, { user: 'admin' })).status).toBe(403);
  const { token = '' } = (await create(admin, { role: 'viewer' })).body;
  expect((await create(token, {})).status).toBe(403);
  const revokeAdmin = `DELETE /v1/tokens/${admin.split('.')[1]}`;
  expect((await call(revokeAdmin, token)).status).toBe(403);
  expect((await call(revokeAdmin, operator)).status).toBe(404);
  expect((await call('GET /v1/tokens', operator)).body).toMatchObject([{ user: 'operator' }]);
  const change = { currentPassword: 'not the password', password };
  expect((await call('PUT /v1/session/password', token, change)).status).toBe(403);
  const mixed = [...admin.split('.').slice(0, 2), operator.split('.')[2]].join('.');
  expect((await call('GET /v1/vms', mixed)).status).toBe(401);
});

it('limits logins by address and by name, and does not tell which names exist', async () => {
  const { call, tokenOf, access, time, events } = await remoteHost();
  const token = await tokenOf('admin');
  const login = (user: string, text: string) =>
    call('POST /v1/session', null, { user, password: text });
  expect((await login('nobody', password)).body).toEqual((await login('admin', 'wrong')).body);
  for (let tries = 2; tries < 10; tries++) expect((await login('admin', 'wrong')).status).toBe(401);
  expect((await login('admin', password)).status).toBe(429);
  expect((await call('GET /v1/vms', token)).status).toBe(200);
  expect(events).toHaveLength(10);
  time.ms += 60_000;
  expect((await login('admin', password)).status).toBe(201);
  for (let tries = 1; tries < 30; tries++) {
    await expect(access.logins.login('Admin', 'wrong', `${tries}`)).rejects.toThrow('is wrong');
  }
  await expect(access.logins.login('admin', password, 'new')).rejects.toThrow('too many');
});

it('salts passwords, and bounds the hashes in progress', async () => {
  const secrets = createSecrets({ N: 16, r: 1, p: 1 });
  const hashes = await Promise.allSettled(
    Array.from({ length: 9 }, () => secrets.hashPassword(password)),
  );
  const made = hashes.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
  expect(new Set(made).size).toBe(8);
  expect(hashes[8]).toMatchObject({ reason: { code: 'rate-limited' } });
  expect(await createSecrets().checkPassword(password, made[0] ?? '')).toBe(true);
  expect(await secrets.checkPassword(password, 'damaged')).toBe(false);
});

it('keeps secrets out of replies, events and settings', async () => {
  const { call, tokenOf, events, settings } = await remoteHost();
  const admin = await tokenOf('admin');
  const seen = [
    await call('POST /v1/users', admin, { name: 'ann', role: 'viewer', password }),
    await call('POST /v1/users', admin, { name: 'bob', role: 'viewer', password: [password] }),
    await call('POST /v1/users', admin, { name: 'bob', role: 'viewer', password: 'horse' }),
    await call('POST /v1/session', null, { user: password, password }),
    await call('POST /v1/session?password=horse', null, password),
    await call(`DELETE /v1/tokens/${admin}`, admin),
    await call('GET /v1/users', admin),
    await call('GET /v1/tokens', admin),
  ];
  expect(seen.map(({ status }) => status)).toEqual([201, 400, 400, 401, 400, 404, 200, 200]);
  const stored = [...settings.all('userPassword'), ...settings.all('apiToken')];
  expect(JSON.stringify([seen, events])).not.toContain('scrypt');
  expect(JSON.stringify([seen, events, stored])).not.toMatch(
    new RegExp(`horse|${admin.split('.')[2]}`),
  );
});

it('records who changed what, from where, and the result', async () => {
  const { call, tokenOf, events, local, manager } = await remoteHost();
  const operator = await tokenOf('operator');
  await call('POST /v1/session', null, { user: 'operator', password });
  await call('POST /v1/vms', operator, vm, { 'x-forwarded-for': '192.0.2.1' });
  await call('GET /v1/vms', operator);
  await call('POST /v1/vms/db/start', operator, { on: 'h\n2' });
  await call('POST /v1/ha/disarm', operator);
  await call('POST /v1/ha/disarm', null);
  withDisplay(manager);
  for (const data of ['YQ==', 'Yg=='])
    await call('POST /v1/vms/web/console/input', operator, { data });
  await local.call('PUT /v1/users/:user/role', { user: 'operator', body: { role: 'viewer' } });
  const who = 'operator at 127.0.0.1';
  expect(events.map(({ type, text }) => `${type}: ${text}`)).toEqual([
    'audit.login: operator logged in from 127.0.0.1',
    `audit.change: ${who} created VM web`,
    `audit.change: ${who} failed to start VM db (on: h\\n2): unknown-vm`,
    `audit.refused: ${who} was not allowed to disarm HA`,
    `audit.console: ${who} sent input to the serial console (VM: web)`,
    `audit.change: ${userInfo().username} on host-1 set user operator's role (role: viewer)`,
  ]);
  expect(events[1]?.audit).toMatchObject({ tokenId: operator.split('.')[1], source: '127.0.0.1' });
  const web = { vm: manager.vm('web').id, vmName: 'web' };
  await call('DELETE /v1/vms/web', operator);
  await call(`DELETE /v1/vms/${web.vm}`, await tokenOf('admin'));
  expect(events.map(({ vm, vmName }) => vm && { vm, vmName })).toEqual([
    ...[undefined, web, undefined, undefined, web, undefined],
    ...[web, web],
  ]);
  expect(events.slice(-2).map(({ audit }) => audit?.result)).toEqual(['forbidden', 'ok']);
  expect(events.at(-1)?.text).toBe('admin at 127.0.0.1 removed VM web');
});

it('records each flag that is set, and the outcome of a task', async () => {
  const { call, tokenOf, events } = await remoteHost();
  const admin = await tokenOf('admin');
  const create = async (count) => {
    await call('POST /v1/vms', admin, vm, { prefer: 'respond-async' });
    await vi.waitFor(() => expect(events).toHaveLength(count), patiently);
  };
  await create(2);
  await create(4);
  await call('DELETE /v1/vms/web?purge=true', admin);
  expect(
    events.map(({ audit, text }) => `${audit.result}: ${text.split(' 127.0.0.1 ')[1]}`),
  ).toEqual([
    'opened: began to create VM web',
    'ok: created VM web',
    'opened: began to create VM web',
    'name-in-use: failed to create VM web: name-in-use',
    'ok: removed VM web (purge)',
  ]);
});

it('lets no viewer flood the audit log', async () => {
  const { call, tokenOf, events } = await remoteHost();
  const viewer = await tokenOf('viewer');
  for (let round = 0; round < 6; round++) {
    for (const route of ['DELETE /v1/tokens/x', 'POST /v1/ha/arm']) await call(route, viewer);
  }
  expect((await call('POST /v1/tokens', viewer, { name: 't' })).status).toBe(201);
  expect(events.map(({ type }) => type)).toEqual([
    ...Array(10).fill('audit.refused'),
    'audit.change',
  ]);
});

it('records a change whose client has left', async () => {
  const { send, tokenOf, events, manager } = await remoteHost();
  const createVm = manager.createVm.bind(manager);
  const call = send('POST /v1/vms', await tokenOf('operator'), vm);
  manager.createVm = async (request) => {
    await new Promise((resolve) => call.destroy().once('close', () => setTimeout(resolve, 20)));
    return createVm(request);
  };
  await vi.waitFor(
    () => expect(events).toMatchObject([{ audit: { source: '127.0.0.1', result: 'ok' } }]),
    patiently,
  );
});

it('sends security headers, and limits bodies, streams, tokens and connections', async () => {
  const { call, send, tokenOf, access, url } = await remoteHost();
  expect((await call('GET /v1/nothing', null)).headers).toMatchObject({
    'content-security-policy': "default-src 'none'; frame-ancestors 'none'",
    'x-content-type-options': 'nosniff',
    'cache-control': 'no-store',
    'www-authenticate': 'Bearer',
  });
  const large = { user: 'a', password: 'x'.repeat(5000) };
  expect((await call('POST /v1/session', null, large)).status).toBe(413);

  const [viewer, admin] = [await tokenOf('viewer'), await tokenOf('admin')];
  const streams = Array.from({ length: 128 }, () => send('GET /v1/events', viewer));
  await Promise.all(streams.map((stream) => once(stream, 'response')));
  expect((await call('GET /v1/vms', viewer)).status).toBe(429);
  expect((await call('GET /v1/vms', admin)).status).toBe(200);

  const sockets = Array.from({ length: 129 }, () =>
    connect(Number(new URL(url).port), '127.0.0.1'),
  );
  onTestFinished(() => sockets.forEach((socket) => void socket.destroy()));
  await Promise.race(sockets.map(closed));

  const create = () => access.tokens.create(null, { name: 't', user: 'viewer' });
  for (let count = 1; count < accessLimits.maxTokensPerUser; count++) await create();
  await expect(create()).rejects.toThrow('which is the limit');
});
