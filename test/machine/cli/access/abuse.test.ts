// What a user with a low role, or a careless client, must not be able to do to a host.

import { once } from 'node:events';
import type { Socket } from 'node:net';
import { connect } from 'node:tls';
import { expect, it, onTestFinished, vi } from 'vitest';
import { createVmMetadata } from '../../../../src/manager/vms/metadata/metadata.ts';
import { accessLimits, type Role } from '../../../../src/model/settings/access.ts';
import { patiently } from '../../patience.ts';
import { password, remoteHost } from './remote-host.ts';

async function pipeline(paths: readonly string[]) {
  const { url, ca, tokenOf, listeners } = await remoteHost();
  const headers = `Host: host-1\r\nAuthorization: Bearer ${await tokenOf('viewer')}\r\n\r\n`;
  const port = Number(new URL(url).port);
  const socket = connect({ host: '127.0.0.1', port, ca, servername: 'host-1' });
  onTestFinished(() => void socket.destroy());
  let received = '';
  socket.on('error', () => {}).on('data', (chunk) => (received += String(chunk)));
  socket.write(paths.map((path) => `GET ${path} HTTP/1.1\r\n${headers}`).join(''));
  return { socket, listeners, received: () => received };
}

it('answers pipelined requests in turn, and keeps nothing of those that were left', async () => {
  const paths = ['/healthz', '/healthz', '/v1/events', '/v1/events', '/v1/events'];
  const { socket, listeners, received } = await pipeline(paths);
  await vi.waitFor(() => expect(received()).toContain(': live'), patiently);
  expect(received().match(/HTTP\/1.1 200/g)).toHaveLength(3);
  socket.destroy();
  await vi.waitFor(() => expect(listeners.size).toBe(0), patiently);
});

it('closes a connection on which too many requests wait', async () => {
  const { socket } = await pipeline(Array(20).fill('/v1/events'));
  await vi.waitFor(() => expect(socket.destroyed).toBe(true), patiently);
});

it.each(['Content-Length: 5', 'Transfer-Encoding: chunked'])(
  'closes an upgrade request whose body is outstanding, with %s',
  async (announcement) => {
    const { url, ca, call } = await remoteHost();
    const port = Number(new URL(url).port);
    const socket = connect({ host: '127.0.0.1', port, ca, servername: 'host-1' });
    onTestFinished(() => void socket.destroy());
    const headers = ['Host: host-1', 'Connection: Upgrade', 'Upgrade: rfb', announcement];
    socket.on('error', () => {}).resume();
    socket.write(`GET /v1/vms/web/vnc HTTP/1.1\r\n${headers.join('\r\n')}\r\n\r\n`);
    await vi.waitFor(() => expect(socket.destroyed).toBe(true), patiently);
    expect((await call('GET /v1/vms', 'no token')).status).toBe(401);
  },
);

it('lets no pongs pile up on a WebSocket', async () => {
  const { send, manager, tokenOf } = await remoteHost();
  const display = { read: () => new Promise(() => {}), close() {} };
  Object.assign(manager, { consoles: { open: async () => display } });
  const opening = send('GET /v1/vms/web/vnc/websocket', await tokenOf('operator'), undefined, {
    connection: 'Upgrade',
    upgrade: 'websocket',
    'sec-websocket-version': 13,
    'sec-websocket-key': Buffer.alloc(16).toString('base64'),
  });
  const [, socket] = (await once(opening, 'upgrade')) as [unknown, Socket];
  const [ping, pong, close] = [0x89, 0x8a, 0x88];
  const emptyFrames = [...Array(100).fill(ping), close].flatMap((type) => [type, 0x80, 0, 0, 0, 0]);
  socket.write(Buffer.from(emptyFrames));
  const received = Buffer.concat(await socket.toArray());
  expect(received.filter((byte) => byte === pong)).toHaveLength(1);
});

it('lets no viewer fill the audit log with login links', async () => {
  const { call, tokenOf, events, time } = await remoteHost();
  const viewer = await tokenOf('viewer');
  for (let count = 0; count < 25; count++) await call('POST /v1/login-links', viewer, {});
  expect(events).toHaveLength(accessLimits.credentialsPerUserPerMinute + 10);
  expect((await call('POST /v1/tokens', viewer, { name: 't' })).status).toBe(429);
  time.ms += 60_000;
  expect((await call('POST /v1/login-links', viewer, {})).status).toBe(201);
});

it("does not let a user's change of password undo an admin's reset", async () => {
  const { access, tokenOf } = await remoteHost();
  const caller = access.tokens.authenticate(await tokenOf('operator'));
  const change = { currentPassword: password, password: 'chosen by the user' };
  const [own] = await Promise.allSettled([
    access.logins.changePassword(caller, change, 'here'),
    access.users.setPassword('operator', 'chosen by the admin'),
  ]);
  expect(own).toMatchObject({ reason: { code: 'conflict' } });
  expect((await access.logins.login('operator', 'chosen by the admin', 'here')).role).toBe(
    'operator',
  );
});

it('gives a viewer nothing to check guesses of user data against', async () => {
  const { call, manager, tokenOf } = await remoteHost();
  const viewer = await tokenOf('viewer');
  const vm = await manager.createVm({
    name: 'web',
    memoryBytes: 2 ** 30,
    disks: [{ sizeBytes: 2 ** 30 }],
  });
  async function seen(userData: string) {
    const secrets = { cloudInit: { userData }, idempotency: { key: 'k', request: userData } };
    Object.assign(manager, { showVm: async () => ({ ...vm, spec: { ...vm.spec, ...secrets } }) });
    const { status, body, headers } = await call('GET /v1/vms/web', viewer);
    expect([status, headers.etag]).toEqual([200, expect.any(String)]);
    return [body, headers.etag];
  }
  expect(await seen('one')).toEqual(await seen('two'));
});

it('hides user data from viewers in a list that is sent in parts', async () => {
  const { call, manager, tokenOf } = await remoteHost();
  const vms = Array(600).fill({ spec: { cloudInit: { userData: 'secret' } } });
  Object.assign(manager, { listVms: async () => vms });
  const seen = async (role: Role) => (await call('GET /v1/vms', await tokenOf(role))).body;
  expect(await seen('viewer')).toEqual(Array(600).fill({ spec: { cloudInit: {} } }));
  expect(await seen('operator')).toEqual(vms);
});

it('records writes to an import once', async () => {
  const { call, tokenOf, events } = await remoteHost();
  const [operator, viewer] = [await tokenOf('operator'), await tokenOf('viewer')];
  const route = 'PUT /v1/imports/web/disks/disk0?offset=0';
  const upload = async (token: string) =>
    (await call(route, token, 'part', { 'content-type': 'application/octet-stream' })).body['code'];
  for (const token of [operator, operator, viewer]) await upload(token);
  expect(events.map(({ type, audit }) => [type, audit?.user])).toEqual([
    ['audit.change', 'operator'],
    ['audit.refused', 'viewer'],
  ]);
});

it('records the first use of a console after any number of others', async () => {
  const { access, events } = await remoteHost({ isOff: true });
  const who = { user: 'ann', userId: 'ann', tokenId: 'id', source: 'here' };
  for (let vm = 0; vm <= 10_000; vm++) {
    access.audit(
      'console',
      { ...who, method: 'GET', path: `/${vm}`, fields: {}, result: 'ok' },
      'text',
    );
  }
  expect(events.at(-1)?.audit?.path).toBe('/10000');
});

it('bounds the names in a filter of the history', async () => {
  const { call, tokenOf } = await remoteHost();
  const route = `GET /v1/history?vm=${Array(65).fill('a').join(',')}`;
  expect((await call(route, await tokenOf('viewer'))).body['message']).toContain(
    'at most 64 names',
  );
});

it('returns the metadata of a VM once, however often it is named', () => {
  const storage = { getMetadata: () => ({ values: [{ vm: 'id', value: 1 }], objectReads: 0 }) };
  const { metadata } = createVmMetadata(
    storage as never,
    () => ({ vm: 'id', name: 'web' }) as never,
    {} as never,
  );
  expect(metadata('backup', 'plan', ['web', 'web', 'id']).values).toHaveLength(1);
});
