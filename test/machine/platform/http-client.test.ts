// The HTTP client and the trust store, against servers on loopback under a CA of the test's own.

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, type RequestListener, type Server } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { type AddressInfo, connect } from 'node:net';
import { join } from 'node:path';
import { type Duplex, pipeline } from 'node:stream';
import { buffer, text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { SMTPServer } from 'smtp-server';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { presentedChain } from '../../../src/api/client/remote/certificate.ts';
import { registerRemote, request } from '../../../src/api/client/remote/transport.ts';
import { transportTo } from '../../../src/backup/worker/s3/transport.ts';
import { HttpsDatastore } from '../../../src/import/datastore/https.ts';
import type { S3Settings } from '../../../src/model/backup/backup.ts';
import { HttpClient } from '../../../src/platform/http/client.ts';
import { proxyFor } from '../../../src/platform/http/proxy.ts';
import { Retries } from '../../../src/platform/http/retries.ts';
import { download } from '../../../src/platform/images/download.ts';
import { createMailSender } from '../../../src/platform/net/mail/mail-sender.ts';
import { createAddressCertificate, createAuthority } from '../../../src/platform/net/pki.ts';
import { createWebhookSender } from '../../../src/platform/net/webhook-sender.ts';
import { providerFetch } from '../../../src/platform/sign-in/provider-fetch.ts';
import { webServer } from '../../support/web-server.ts';
import { testFolder } from '../cli/run-cli.ts';

const [company, other] = [await createAuthority('company'), await createAuthority('other')];
const { certificate: cert, key } = await createAddressCertificate(company, '127.0.0.1');
const { signal } = new AbortController();
const untrusted = /certificate/;

afterEach(() => void vi.unstubAllEnvs());

async function listening(server: Server, scheme: string): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return `${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const hello: RequestListener = (_request, response) => response.end('hello');
const httpsServer = (listener = hello) =>
  listening(createHttpsServer({ cert, key }, listener), 'https');

/** Returns the path of the file. */
function addToStore(ca: string, variable = 'SSL_CERT_FILE'): string {
  const file = join(testFolder(), 'ca.pem');
  writeFileSync(file, ca);
  vi.stubEnv(variable, file);
  return file;
}

async function get(client: HttpClient): Promise<string> {
  const { body } = await client.exchange({}, 100).finally(() => client.disconnect());
  return body.toString();
}

function esxi(url: string, fingerprint?: string) {
  const store = new HttpsDatastore(url, { user: 'u', password: 'p', datacenter: 'd', fingerprint });
  return store.read('/vmfs/volumes/a/b', 0, 5).finally(() => store.close());
}

/** Those that take a CA of the user's have a second parameter. */
const outsideClients: Record<string, (url: string, ca?: string) => Promise<unknown>> = {
  S3: (endpoint, caCertificate) => get(transportTo({ endpoint, caCertificate } as S3Settings, 'b')),
  'single sign-on': (url, ca) =>
    providerFetch(ca ?? null, signal)(url, { method: 'GET', headers: {} } as never),
  downloads: (url) => buffer(download(url, { signal })),
  webhooks: (url) => createWebhookSender().post(url, '{}'),
  ESXi: (url) => esxi(url),
};

async function api(url: string, ca?: string): Promise<unknown> {
  registerRemote(url, { ca: ca ?? null, token: null });
  const [response] = await once(request({ socketPath: url, agent: false }).end(), 'response');
  return text(response);
}

describe("this machine's CAs", () => {
  const clients = Object.entries({ ...outsideClients, 'the API': api });

  it.each(clients)('are trusted for %s, without a restart', async (_name, call) => {
    const url = await httpsServer();
    const store = addToStore(other.certificate);
    await expect(call(url)).rejects.toThrow(untrusted);
    writeFileSync(store, `${other.certificate}\n${company.certificate}`);
    await call(url);
  });

  it.each(clients.filter(([, call]) => call.length === 2))(
    'give way to the CA that the user names for %s',
    async (_name, call) => {
      addToStore(company.certificate);
      await expect(call(await httpsServer(), other.certificate)).rejects.toThrow(untrusted);
    },
  );

  it('give way to the fingerprint of an ESXi host, which gets no password', async () => {
    addToStore(company.certificate);
    const listener = vi.fn<typeof hello>(hello);
    await expect(esxi(await httpsServer(listener), 'AB')).rejects.toThrow('not the one given');
    expect(listener).not.toHaveBeenCalled();
  });

  it('include NODE_EXTRA_CA_CERTS, whether or not the other files can be read', async () => {
    const url = await httpsServer();
    expect((await presentedChain(url)).isTrusted).toBe(false);
    addToStore(company.certificate, 'NODE_EXTRA_CA_CERTS');
    expect((await presentedChain(url)).isTrusted).toBe(true);
    addToStore('-----BEGIN CERTIFICATE-----\ncut');
    expect(await get(new HttpClient(url))).toBe('hello');
    vi.stubEnv('SSL_CERT_FILE', testFolder());
    expect(await get(new HttpClient(url))).toBe('hello');
  });

  it.each(['tls', 'starttls'] as const)('are trusted for mail with %s', async (security) => {
    const smtp = new SMTPServer({ cert, key, secure: security === 'tls', authOptional: true });
    smtp.on('error', () => {});
    await once(smtp.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => smtp.close());
    const server = { host: '127.0.0.1', port: smtp.server.address().port, security };
    const mail = { from: 'a@example.com', to: ['b@example.com'], subject: 's', text: 't' };
    const send = async (own = {}) =>
      (await createMailSender().send({ ...server, ...own }, mail)).error;
    expect(await send()).toMatch(untrusted);
    addToStore(company.certificate);
    expect(await send()).toBeNull();
    expect(await send({ ca: other.certificate })).toMatch(untrusted);
  });
});

describe('an exchange', () => {
  const stalls: RequestListener = (_request, response) => void response.write('a');

  it('fails when the server falls silent, before or within its response', async () => {
    const client = new HttpClient(await webServer({ silent: () => {}, stalls }));
    for (const path of ['/silent', '/stalls']) {
      const body = client.exchange({ path, silenceMs: 50 }, 10);
      await expect(body).rejects.toMatchObject({ code: 'ETIMEDOUT' });
    }
  });

  it('ends with the reason of its signal, before or within the response', async () => {
    const stop = new AbortController();
    const client = new HttpClient(await webServer({ silent: () => {}, stalls }));
    const send = (path: string) => client.send({ path, signal: stop.signal });
    const stalled = await send('/stalls');
    const ends = Promise.allSettled([text(stalled), send('/silent')]);
    stop.abort(new Error('enough'));
    expect(await ends).toMatchObject([
      { reason: stop.signal.reason },
      { reason: stop.signal.reason },
    ]);
    await expect(send('/stalls')).rejects.toThrow('enough');
  });

  it('passes both bodies through the throttle, and reads into the given buffer', async () => {
    const echo: RequestListener = (incoming, response) => void incoming.pipe(response);
    const client = new HttpClient(`${await webServer({ echo })}/echo`);
    const [body, scratch] = [Buffer.alloc(500_000, 'abc'), Buffer.alloc(600_000)];
    let paced = 0;
    const throttle = (bytes: number) => sleep(1).then(() => void (paced += bytes));
    const sent = { method: 'PUT', body, throttle };
    const { body: reply } = await client.exchange(sent, body.length, scratch);
    expect([reply.equals(body), reply.buffer === scratch.buffer]).toEqual([true, true]);
    expect(paced).toBe(2 * body.length);
    await expect(client.exchange(sent, body.length - 1)).rejects.toThrow(RangeError);
  });

  it('ends only when the throttle has passed its last piece', async () => {
    const client = new HttpClient(`${await webServer({ hello })}/hello`);
    const throttle = () => sleep(10).then(() => Promise.reject(new Error('enough')));
    await expect(client.exchange({ throttle }, 10)).rejects.toThrow('enough');
  });

  it('is repeated while there is time, until it is cancelled', async () => {
    const retries = new Retries();
    expect(await retries.pause(3_600_000)).toBe(true);
    expect(await retries.pause(0)).toBe(false);
    const cancelled = AbortSignal.abort(new Error('enough'));
    await expect(retries.pause(3_600_000, cancelled)).rejects.toThrow('enough');
  });
});

it.each(['S3', 'downloads', 'webhooks'])(
  'names the remedy for an unknown CA of %s',
  async (name) => {
    await expect(outsideClients[name](await httpsServer())).rejects.toThrow(
      'update-ca-certificates',
    );
  },
);

describe('HOLDFAST_PROXY', () => {
  /** Returns what the proxy was asked for. It answers plain requests itself, and tunnels only to loopback. */
  async function proxy(
    tunnel = (client: Duplex, port: number): void => {
      const server = connect(port, '127.0.0.1');
      client.write('HTTP/1.1 200 OK\r\n\r\n');
      pipeline(client, server, client, () => {});
    },
  ): Promise<string[]> {
    const asked: string[] = [];
    const server = createServer(({ url = '' }, response) => response.end(String(asked.push(url))));
    server.on('connect', ({ url = '' }, client) => {
      asked.push(url);
      onTestFinished(() => void client.destroy());
      tunnel(
        client.on('error', () => {}),
        Number(url.split(':')[1]),
      );
    });
    vi.stubEnv('HOLDFAST_PROXY', (await listening(server, 'http')).replace('//', '//me:secret@'));
    for (const name of ['no_proxy', 'NO_PROXY']) vi.stubEnv(name, '');
    return asked;
  }

  it('must be a URL, and is not quoted', () => {
    vi.stubEnv('HOLDFAST_PROXY', 'me:secret@127.0.0.1:1');
    expect(() => new HttpClient('http://127.0.0.1:1')).toThrow(/^HOLDFAST_PROXY is no [\w ]+$/);
  });

  it.each(Object.entries(outsideClients))(
    'carries %s, with the same trust',
    async (_name, call) => {
      const [url, asked] = [await httpsServer(), await proxy()];
      await expect(call(url)).rejects.toThrow(untrusted);
      addToStore(company.certificate);
      asked.length = 0;
      await call(url);
      expect(asked).toEqual([new URL(url).host]);
    },
  );

  it('carries plain HTTP, but neither the API nor the hosts in no_proxy', async () => {
    const [url, asked] = [`${await webServer({ a: 'direct' })}/a`, await proxy()];
    addToStore(company.certificate);
    await api(await httpsServer());
    await get(new HttpClient(url));
    vi.stubEnv('no_proxy', '127.0.0.1');
    expect(await get(new HttpClient(url))).toBe('direct');
    expect(asked).toEqual([url]);
  });

  it.each([
    ['backups.minio.test', 'other, minio.test', false],
    ['minio.test', '.MinIO.test', false],
    ['a.lan:9000', '*.lan:9000', false],
    ['10.1.2.3', '10.0.0.0/8', false],
    ['10.1.2.3', '10.1.2.1-10.1.2.9', false],
    ['[fd00::5]', 'fd00::/8', false],
    ['[fd00::5]:81', '[fd00::5]:81', false],
    ['any.test', '*', false],
    ['notminio.test', 'minio.test', true],
    ['minio.test', 'minio.test:9000', true],
    ['11.1.2.3', '10.0.0.0/8,2.3,my-host', true],
  ])('decides for %s with no_proxy=%s', (server, list, isProxied) => {
    vi.stubEnv('HOLDFAST_PROXY', 'http://127.0.0.1:1');
    vi.stubEnv('no_proxy', list);
    expect('proxyEnv' in proxyFor(new URL(`http://${server}`))).toBe(isProxied);
  });

  it.each(['10.0.0.0/33', '10.0.0.0/', 'lan/8'])('refuses %s in no_proxy', (entry) => {
    vi.stubEnv('HOLDFAST_PROXY', 'http://127.0.0.1:1');
    vi.stubEnv('no_proxy', `*,${entry}`);
    expect(() => new HttpClient('http://127.0.0.1:1')).toThrow(`no_proxy has "${entry}"`);
  });

  it("may have a certificate from the machine's trust store", async () => {
    vi.stubEnv('HOLDFAST_PROXY', new URL(await httpsServer()).origin);
    for (const name of ['no_proxy', 'NO_PROXY']) vi.stubEnv(name, '');
    const ask = () => new HttpClient('http://127.0.0.1:1').exchange({}, 1000);
    await expect(ask()).rejects.toThrow(untrusted);
    addToStore(company.certificate);
    expect((await ask()).status).toBe(200);
  });

  it("reports the proxy's refusal and its silence without its password", async () => {
    const url = await httpsServer();
    await proxy((client) => client.end('HTTP/1.1 407 No\r\n\r\n'));
    await expect(new HttpClient(url).send()).rejects.toThrow(/^the proxy refuses.*407\)$/);
    await proxy(() => {});
    await expect(new HttpClient(url).send({ silenceMs: 50 })).rejects.toThrow(
      /^the proxy does not/,
    );
    const deadline = AbortSignal.timeout(50);
    await expect(new HttpClient(url).send({ signal: deadline })).rejects.toThrow('timeout');
  });
});
