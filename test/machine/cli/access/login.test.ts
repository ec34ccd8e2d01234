// The command line against a remote host: login, users, tokens and imports.

import { once } from 'node:events';
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { createClient } from '../../../../src/api/client/client.ts';
import { importVm } from '../../../../src/api/client/import.ts';
import { registerRemote } from '../../../../src/api/client/remote/transport.ts';
import { runCaptured } from '../run-cli.ts';
import { hostCredentials, password, remoteHost } from './remote-host.ts';

async function laptop() {
  const host = await remoteHost();
  const passwordFile = join(host.folder, 'password');
  writeFileSync(passwordFile, `${password}\n`);
  const run = (line: string) =>
    runCaptured(line.replace('PASSWORD', passwordFile).split(' '), { env: { HOME: host.folder } });
  await run(`--socket ${host.socketPath} user create ann --role admin --password-file PASSWORD`);
  const login = (more = `--fingerprint ${host.fingerprint}`) =>
    run(`login ${host.url} --user ann --password-file PASSWORD ${more}`.trim());
  return { ...host, run, login, file: join(host.folder, '.config/holdfast/login.json') };
}

it('offers no pin that a renewal would break', async () => {
  const { chain, ca, key } = await hostCredentials();
  const credentials = async () => ({ key, chain: chain.replace(ca, '') });
  const { socketPath, url, folder } = await remoteHost({ credentials });
  const run = (line) => runCaptured(line.split(' '), { env: { HOME: folder } });
  const status = await run(`--socket ${socketPath} cluster remote-access status`);
  expect(status.out).toContain(`holdfast login ${url}\n`);
  expect((await run(`login ${url} --user ann`)).err).toContain('SSL_CERT_FILE');
});

it('logs in, keeps the token private, and revokes it at logout', async () => {
  const { run, login, file, call } = await laptop();
  expect((await login()).out).toBe('Logged in as ann (admin) until 2026-02-01 00:00 UTC.\n');
  expect(statSync(file).mode & 0o777).toBe(0o600);
  const { token } = JSON.parse(readFileSync(file, 'utf8')) as { token: string };
  expect((await run('user list')).out).toMatch(/^ann +admin /m);
  expect(JSON.parse((await run('api get /v1/session')).out)).toMatchObject({ user: 'ann' });
  expect((await run('api get /v1/vms/none')).status).toBe(1);
  for (const line of [
    'disk serve a/disk0 --socket s',
    'disk export a/disk0 a.raw',
    'host shutdown',
  ]) {
    expect((await run(line)).err).toContain('works only on a host');
  }
  expect((await run('logout')).out).toBe('Logged out.\n');
  expect(existsSync(file)).toBe(false);
  expect((await call('GET /v1/vms', token)).status).toBe(401);
});

it('sends no credentials to a host that is not trusted', async () => {
  const { run, login, file, events, fingerprint } = await laptop();
  expect(await login('')).toMatchObject({ status: 2, err: expect.stringContaining(fingerprint) });
  expect((await login(`--fingerprint ${'0'.repeat(64)}`)).err).toContain('not the one given');
  expect(events.filter(({ type }) => type !== 'audit.change')).toEqual([]);
  expect(existsSync(file)).toBe(false);

  // Presenting the pinned CA is not enough: it must have signed the host's certificate.
  const [pinned, other] = [await remoteHost(), await hostCredentials()];
  const chain = other.chain.replace(other.ca, pinned.ca);
  const stranger = await remoteHost({ credentials: async () => ({ ...other, chain }) });
  const line = `--user ann --password-file PASSWORD --fingerprint ${pinned.fingerprint}`;
  expect((await run(`login ${stranger.url} ${line}`)).status).toBe(1);
  expect(stranger.events).toEqual([]);

  await login();
  const saved = JSON.parse(readFileSync(file, 'utf8')) as object;
  writeFileSync(file, JSON.stringify({ ...saved, urls: [stranger.url] }));
  expect((await run('vm list')).err).toMatch(/No host answers.*certificate/);
});

it('uses an API token within its role, until it is revoked', async () => {
  const { run, login, folder, url, fingerprint, local } = await laptop();
  await login();
  const { out } = await run('token create dash --role viewer --expires-in 90d');
  writeFileSync(join(folder, 'token'), out);
  await run(`login ${url} --fingerprint ${fingerprint} --token-file ${join(folder, 'token')}`);
  expect((await run('token list')).out).toMatch(/api +dash +ann +viewer +2026-05-01/);
  expect((await run('ha disarm')).err).toContain('needs the role admin');
  await local.call('DELETE /v1/tokens/:id', { id: out.split('.')[1] ?? '' });
  expect((await run('vm list')).err).toContain('holdfast login');
  await expect(createClient([url]).events().next()).rejects.toThrow('revoked');
});

it('changes the own password only with the present one', async () => {
  const { run, login, folder } = await laptop();
  await login();
  writeFileSync(join(folder, 'new'), 'another long password');
  const change = `user set-password --password-file ${join(folder, 'new')}`;
  expect((await run(change)).err).toContain('no terminal');
  expect((await run(`${change} --current-password-file PASSWORD`)).status).toBe(0);
  expect((await run('vm list')).status).toBe(1);
  expect((await login()).err).toContain('password is wrong');
});

it("reaches an import's disks through HTTPS", async () => {
  const { manager, folder, url, ca, tokenOf } = await remoteHost();
  const socket = join(folder, 'disk.sock');
  const echo = createServer((client) => client.pipe(client)).listen(socket);
  onTestFinished(() => void echo.close());
  const body = { name: 'web', memoryBytes: 2 ** 30, disks: [{ sizeBytes: 2 ** 30 }] };
  const { id } = await manager.createVm(body);
  let finish = (): void => {};
  const done = new Promise<void>((resolve) => (finish = resolve));
  const work = { vm: id, disks: [{ name: 'disk0', socket }], done, finish, abort() {} };
  Object.assign(manager, { importVm: async () => ({ ...work, writtenBytes: () => 0 }) });
  // Otherwise the wait for `done` would simulate twenty minutes, and block the server meanwhile.
  manager.tasks.during = (waited) => waited;
  registerRemote(url, { ca, token: await tokenOf('operator') });
  const created = await importVm(
    url,
    body,
    async ([disk]) => {
      expect(disk?.socket).not.toBe(socket);
      const client = connect(disk?.socket ?? '');
      client.write('content');
      expect(String(await once(client, 'data'))).toBe('content');
      client.destroy();
    },
    new AbortController().signal,
  );
  expect(created.name).toBe('web');
});
