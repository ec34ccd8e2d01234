// Replacing a host's key and certificate, and an operator's own certificate, while connections are open.

import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect, createServer, type TLSSocket } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import { presentedChain } from '../../../../src/api/client/remote/certificate.ts';
import { HostCredentials } from '../../../../src/daemon/ca/host-credentials.ts';
import { hostId } from '../../../../src/model/ids.ts';
import type { Member } from '../../../../src/platform/net/members.ts';
import { createAuthority, createHostRequest, signHost } from '../../../../src/platform/net/pki.ts';
import {
  authority,
  credentialsOf,
  startHost,
  temporaryFolder,
  until,
} from '../../platform/fixture.ts';
import { hostCredentials, remoteHost } from './remote-host.ts';

const name = hostId('host-a');
const fingerprintOf = (pem: string) => new X509Certificate(pem).fingerprint256;

/** The files of a host that has the CA key, and is the second installation of its name. */
async function hostFiles() {
  const dataDir = await temporaryFolder();
  const ca = await authority();
  const { key, request } = await createHostRequest(name);
  const write = (file: string, text: string): string => {
    writeFileSync(join(dataDir, file), text);
    return join(dataDir, file);
  };
  const tls = {
    ca: write('ca.crt', ca.certificate),
    caKey: write('ca.key', ca.key),
    certificate: write('host.crt', await signHost(ca, request, name, undefined, 2)),
    key: write('host.key', key),
  };
  const entries = { [name]: { installation: 2 }, gone: { removed: true } };
  const members = {
    get: (host: string) => entries[host] as Member | undefined,
    mergeInBackground: ([entry]: readonly Member[]) => Boolean(Object.assign(entries[name], entry)),
  };
  const open = () => HostCredentials.open({ name, dataDir, tls }, members);
  return { members, tls, write, open, files: () => readdirSync(dataDir).sort() };
}

it('rotates a key and certificate for new connections, and keeps sessions', async () => {
  const { open, tls, files } = await hostFiles();
  const before = files();
  const store = await open();
  const old = store.current;
  const a = await startHost(name, { credentials: old });
  const b = await startHost('host-b');
  store.onChange((next) => a.transport.setCredentials(next));
  const peers = new Map([[b.name, b.address]]);
  a.transport.setPeers(peers);
  await until(() => a.events.length + b.events.length === 2);

  const fingerprint = await store.replace((request) => store.sign(name, request));
  expect(store.current.key).not.toBe(old.key);
  expect(await open()).toMatchObject({ current: store.current, installation: 2 });
  expect([files(), statSync(tls.key).mode & 0o777]).toEqual([before, 0o600]);

  const { ca, certificate: cert, key } = await credentialsOf('host-c');
  const port = Number(a.address.split(':')[1]);
  const client = connect({ host: '127.0.0.1', port, servername: name, ca, cert, key });
  await once(client, 'secureConnect');
  expect(client.getPeerCertificate().fingerprint256).toBe(fingerprint);
  client.destroy();

  const server = createServer({ ca, cert, key, requestCert: true }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const address = `127.0.0.1:${(server.address() as { port: number }).port}`;
  a.transport.setPeers(new Map([...peers, [hostId('host-c'), address]]));
  const [dialled] = (await once(server, 'secureConnection')) as [TLSSocket];
  expect(dialled.getPeerCertificate().fingerprint256).toBe(fingerprint);
  dialled.destroy();

  a.transport.send(b.name, [Buffer.from('still here')]);
  await until(() => b.frames.length === 1);
  expect([a.events, b.events]).toEqual([['up host-b'], ['up host-a']]);
});

it('keeps a key that fits the certificate when a rotation is interrupted', async () => {
  const { open, write, tls, files } = await hostFiles();
  const before = files();
  const old = (await open()).current;
  const next = await credentialsOf(name);
  write('host.key.next', next.key);
  expect([(await open()).current, files()]).toEqual([old, before]);
  write('host.key.next', next.key);
  write('host.crt', next.certificate);
  expect([(await open()).current, files()]).toEqual([next, before]);
  expect(readFileSync(tls.key, 'utf8')).toBe(next.key);
});

it('revokes nothing before the new certificate is saved, and completes that after a crash', async () => {
  const { open, members } = await hostFiles();
  const store = await open();
  const certify = (request: string) => store.sign(name, request, 2);
  const lost = store.replace((request) =>
    certify(request).then(() => Promise.reject(new Error('lost'))),
  );
  await expect(lost).rejects.toThrow('lost');
  await open();
  expect(members.get(name)?.generation).toBeUndefined();
  await store.replace(certify);
  expect((await open()).version).toEqual({ installation: 2, generation: 2 });
  expect(members.get(name)?.generation).toBe(2);
  await expect(store.replace((request) => store.sign(name, request, 1))).rejects.toThrow(
    'does not fit',
  );
});

it('certifies only members, and takes only a certificate that fits', async () => {
  const { open } = await hostFiles();
  const store = await open();
  const old = store.current;
  const [ca, foreign] = [await authority(), await createAuthority('other')];
  for (const [certify, error] of [
    [(request) => store.sign(hostId('gone'), request), 'has no host gone'],
    [(request) => store.sign(hostId('stranger'), request), 'has no host stranger'],
    [(request) => signHost(foreign, request, name, undefined, 2), 'does not fit'],
    [(request) => signHost(ca, request, 'host-b', undefined, 2), 'does not fit'],
    [(request) => signHost(ca, request, name), 'does not fit'],
    [async () => old.certificate, 'does not fit'],
    [() => store.replace(async () => ''), 'in progress'],
  ] as [(request: string) => Promise<string>, string][]) {
    await expect(store.replace(certify)).rejects.toThrow(error);
  }
  expect([store.current, (await open()).current]).toEqual([old, old]);
});

it('reloads the certificate of the HTTPS port, unless its key does not fit', async () => {
  const [first, second] = [await hostCredentials(), await hostCredentials()];
  let files = first;
  const { url, local } = await remoteHost({ credentials: async () => files });
  const presented = async () => (await presentedChain(url)).chain[0]?.fingerprint256;
  const port = Number(new URL(url).port);
  const earlier = connect({ host: '127.0.0.1', port, servername: 'host-1', ca: first.ca });
  onTestFinished(() => void earlier.destroy());
  await once(earlier, 'secureConnect');

  files = { ...first, chain: second.chain };
  expect(await local.call('GET /v1/cluster/remote-access')).toMatchObject({
    url,
    problem: expect.stringContaining('the key does not belong'),
  });
  expect(await presented()).toBe(fingerprintOf(first.chain));

  files = second;
  const certificateFingerprint = fingerprintOf(second.chain);
  expect(await local.call('GET /v1/cluster/remote-access')).toMatchObject({
    url,
    certificateFingerprint,
    problem: null,
  });
  expect(await presented()).toBe(certificateFingerprint);
  earlier.write('GET /healthz HTTP/1.1\r\nHost: host-1\r\n\r\n');
  expect(String((await once(earlier, 'data'))[0])).toMatch(/^HTTP\/1.1 200/);
});
