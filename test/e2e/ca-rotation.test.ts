// Real daemons replace their CA while a guest runs and a host is down. Afterwards hosts and `holdfast login` refuse what
// the old key signs.
//
// @coveredBy test/machine/platform/ca-rotation.test.ts

import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import { parseAddress } from '../../src/model/address.ts';
import { clusterIdOf, createHostRequest, signHost } from '../../src/platform/net/pki.ts';
import { runCaptured } from '../machine/cli/run-cli.ts';
import { RealCluster, until } from './support/real-cluster.ts';

it('rotates the CA under a running guest, and then refuses a certificate from the old key', async () => {
  const cluster = new RealCluster();
  onTestFinished(() => cluster.end());
  await cluster.start(3);
  const path = (...names: string[]) => join(cluster.folder, ...names);
  const read = (...names: string[]) => readFileSync(path(...names), 'utf8');
  const api = cluster.api('host-1');
  const warnings = async () =>
    (await api.cluster()).warnings
      .filter(({ code }) => code.startsWith('ca-'))
      .map((it) => it.text);
  const rotateCa = (host: string, ...args: string[]) =>
    cluster.ask(host, 'cluster', 'rotate-ca', ...args);
  async function enrol(signer: string, host: string, fingerprint: string): Promise<void> {
    writeFileSync(path('text'), await rotateCa(host, 'request'));
    writeFileSync(path('text'), await rotateCa(signer, 'sign', host, '--file', path('text')));
    await rotateCa(host, 'accept', '--fingerprint', fingerprint, '--file', path('text'));
  }
  const old = { certificate: read('host-1', 'ca.crt'), key: read('host-1', 'ca.key') };
  const { key, request } = await createHostRequest('host-0');
  const fromOldKey = { key, cert: await signHost(old, request, 'host-0') };
  const { storageAddress, haAddress } = JSON.parse(read('host-1', 'data', 'members.json'))
    .members[0];
  /** Whether host-1 sends its hello to that certificate. */
  const greets = (address: string) =>
    new Promise<boolean>((resolve) => {
      const ca = read('host-1', 'ca.crt');
      const socket = connect({ ...parseAddress(address), ...fromOldKey, ca, servername: 'host-1' });
      socket.on('error', () => {}).once('close', () => resolve(false));
      socket.once('data', () => (resolve(true), socket.destroy()));
    });
  expect([await greets(storageAddress), await greets(haAddress)]).toEqual([true, true]);

  await api.call('POST /v1/users', {
    body: { name: 'ann', role: 'admin', password: 'a long password' },
  });
  writeFileSync(
    path('token'),
    (await api.call('POST /v1/tokens', { body: { name: 't', user: 'ann' } })).token,
  );
  const before = await api.call('PUT /v1/cluster/remote-access', { body: { enabled: true } });
  const client = (...args: string[]) =>
    runCaptured(args, { env: { XDG_CONFIG_HOME: path('client') } });
  const login = (url: string, fingerprint: string) =>
    client('login', url, '--fingerprint', fingerprint, '--token-file', path('token'));
  expect(await login(before.url!, before.fingerprint!)).toMatchObject({ status: 0 });
  const oldToken = await api.createToken();

  await cluster.ask(
    'host-1',
    ...'vm create web --memory 96M --disk size=4M --boot counter'.split(' '),
  );
  await cluster.ask('host-1', 'vm', 'start', 'web', '--on', 'host-1');
  const { id } = await api.call('GET /v1/vms/:vm', { vm: 'web' });
  async function guestWrites(): Promise<void> {
    const { wrote } = cluster.reports('host-1', id);
    await until('the guest writes', () => cluster.reports('host-1', id).wrote > wrote + 1);
  }
  await guestWrites();
  const guest = cluster.guestOf('host-1', id);
  await cluster.stopDaemon('host-3');

  const { fingerprint } = JSON.parse(await rotateCa('host-2', 'start', '-o', 'json')).next;
  await enrol('host-2', 'host-1', fingerprint);
  expect(await warnings()).toEqual([expect.stringContaining('unfinished on host-1, host-2')]);
  await expect(api.createToken()).rejects.toThrow('rotation of the CA is unfinished');
  expect((await client('cluster', 'rotate-ca', 'status')).out).toContain(fingerprint);
  expect((await client('cluster', 'rotate-ca', 'cancel')).err).toContain('only on a host');
  await expect(rotateCa('host-1', 'finish')).rejects.toThrow('--without host-3');
  await rotateCa('host-1', 'finish', '--without', 'host-3');
  await guestWrites();
  await until('only host-3 is missed', async () => (await warnings()).length === 1);
  expect(await warnings()).toEqual([expect.stringContaining('host-3 has another CA')]);
  expect(read('host-1', 'data', 'ca.key')).toBe(read('host-2', 'data', 'ca.key'));
  expect(clusterIdOf(read('host-1', 'ca.crt'))).toBe(clusterIdOf(old.certificate));

  expect([await greets(storageAddress), await greets(haAddress)]).toEqual([false, false]);
  const network = storageAddress.replace(/\d+:\d+$/, '4');
  const joinWith = (token: string) =>
    cluster.run(
      ...['host', 'join', '--token', token, '--name', 'host-4', '--dir', path('host-4')],
      ...['--storage-address', `${network}:7440`, '--ha-address', `${network}:7441`],
    );
  expect((await joinWith(oldToken)).err).toContain('rejected the token');
  expect((await client('vm', 'list')).err).toContain('If the CA was rotated');
  let requests = 0;
  const chain = [fromOldKey.cert, old.certificate, read('host-1', 'ca.crt')].join('\n');
  const server = createServer({ key, cert: chain }, (_, reply) => reply.end(`${(requests += 1)}`));
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const refused = await login(
    `https://127.0.0.1:${(server.address() as AddressInfo).port}`,
    fingerprint,
  );
  expect([refused.status > 0, requests]).toEqual([true, 0]);
  expect(await login(before.url!, fingerprint)).toMatchObject({ status: 0 });

  await cluster.boot('host-3');
  await until('host-3 sees the other CA', async () =>
    /host-1 +presents another CA/.test(await rotateCa('host-3', 'status')),
  );
  await enrol('host-1', 'host-3', fingerprint);
  expect(existsSync(path('host-3', 'data', 'ca.key'))).toBe(false);
  await until('host-3 is back with its data', async () => {
    const problems = await api.call('GET /v1/objects', { query: { problems: true } });
    return problems.length + (await warnings()).length === 0;
  });
  await cluster.ask('host-3', 'host', 'rotate-certificate', 'host-3');
  expect(await joinWith(await api.createToken())).toMatchObject({ status: 0 });
  expect(await warnings()).toEqual([]);
  await guestWrites();
  expect([cluster.guestOf('host-1', id), cluster.reports('host-1', id).boots]).toEqual([guest, 1]);
  const log = readFileSync(cluster.log('host-1'), 'utf8');
  expect(log).toContain('"host.caRotated"');
  expect(log).not.toContain('"vm.paused"');
});
