// The examples of the pages on access and notifications. The servers that they name are the test's own, on loopback.

import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { SMTPServer } from 'smtp-server';
import { expect, it, onTestFinished } from 'vitest';
import { createAccess } from '../../../src/manager/access/access.ts';
import { createMailSender } from '../../../src/platform/net/mail/mail-sender.ts';
import { createWebhookSender } from '../../../src/platform/net/webhook-sender.ts';
import { createRandom } from '../../../src/platform/random.ts';
import { createSecrets } from '../../../src/platform/secrets.ts';
import { createIdentityProvider } from '../../../src/platform/sign-in/identity-provider.ts';
import { totp } from '../../../src/platform/sign-in/totp.ts';
import { AddressSegment } from '../../support/address-segment.ts';
import { examplesOf } from '../../support/manual-examples.ts';
import { MemoryDirectory } from '../../support/sso/memory-directory.ts';
import { startProvider } from '../../support/sso/provider.ts';
import { hostCredentials, password } from '../cli/access/remote-host.ts';
import { runCaptured } from '../cli/run-cli.ts';
import { hostCommands, served } from '../cli/served-cluster.ts';
import { caHosts, enrol } from '../platform/ca-hosts.ts';
import { manualCluster, runnerOf } from './manual.ts';

/** A cluster whose h1 has users, and an open HTTPS port. */
async function withAccess(cluster = manualCluster()) {
  const api = await served(cluster);
  const { host, name, virtual } = cluster.machine('h1');
  const { settings } = host!;
  const access = createAccess({
    self: name,
    settings: {
      get: settings.get.bind(settings),
      all: settings.all.bind(settings),
      isDamaged: () => false,
      onChange: (listener) => settings.onChange(listener),
      set: (...entry) => cluster.wait(settings.set(...entry)),
      edit: (...edit) => cluster.wait(settings.edit(...edit)),
      change: (...change) => cluster.wait(settings.change(...change)),
    },
    totp,
    identityProvider: createIdentityProvider({ wallTime: Date.now }),
    transliterate: String,
    ldapDirectory: new MemoryDirectory(),
    random: createRandom(),
    secrets: createSecrets({ N: 16, r: 1, p: 1 }),
    clock: { now: () => cluster.now(), wallTime: () => virtual.wallTimeMs },
    addEvent: (event) => host!.addEvent(event),
  });
  const credentials = await hostCredentials();
  const socketPath = join(api.folder, 'access.sock');
  const https = {
    url: null,
    webFolder: api.folder,
    announce: async () => {},
    address: '127.0.0.1',
    port: 0,
    credentials: async () => credentials,
  };
  const hostUrls = () => [1, 2, 3].map((n) => ({ name: `h${n}`, url: `https://10.0.1.${n}:7443` }));
  await api.serve({ socketPath, remote: { host: name, access, hostUrls, https } });
  await access.setEnabled(true);
  const run = (args, io = {}) => runCaptured(['--socket', socketPath, ...args], io);
  const { url } = JSON.parse((await run(['cluster', 'remote-access', 'status', '-o', 'json'])).out);
  return {
    ...api,
    addUser: (user: string, role) => access.users.create({ name: user, role, password }),
    examples: (page: string, paths = {}) =>
      examplesOf(page, runnerOf({ run }), {
        paths: { 'https://10.0.1.1:7443': url, ...paths },
      }),
  };
}

it('operating/remote-access.md', async () => {
  const { examples, file } = await withAccess();
  const { prepare, rest } = examples('operating/remote-access.md', {
    'root on': `${userInfo().username} on`,
  });
  await prepare(`user create alice --role admin --password-file ${file('password', password)}`);
  await rest();
  expect(await prepare('events --type audit --limit 2')).toMatch(
    /created user alice.*\n.* turned on remote access/,
  );
});

it('operating/cluster-address.md', async () => {
  const cluster = manualCluster();
  const segment = new AddressSegment(cluster);
  const { examples } = await withAccess(cluster);
  await examples('operating/cluster-address.md').rest();
  await cluster.until(() => segment.holder('192.0.2.100/24') != null, 1000);
});

it('operating/address-filters.md', async () => {
  const cluster = manualCluster();
  const segment = new AddressSegment(cluster);
  const { examples } = await withAccess(cluster);
  const { prepare, next, rest } = examples('operating/address-filters.md');
  await prepare('cluster address set 192.0.2.10/24');
  await cluster.until(() => segment.holder('192.0.2.10/24') != null, 10_000);
  await prepare('project create shop --networks br0');
  for (const name of ['lb1', 'old --project shop'])
    await prepare(`vm create ${name} --memory 2G --disk 20G --nic bridge=br0`);
  for (const start of ['vm create web', 'vm set web']) await next(start);
  expect(await prepare('vm set web --ip 192.0.2.51/24')).toContain('blocks 192.0.2.51');
  const refusal = (line: string) => prepare(line, { status: 1 });
  expect(await refusal('vm set lb1 --set-nic filter=ip,ip=192.0.2.48/28')).toContain('by VM web');
  expect(await refusal('vm set web --set-nic ip=192.0.2.10')).toContain('by the cluster');
  await rest();
  expect(await refusal('vm set old --set-nic filter=ip,ip=192.0.2.5')).toContain('may not use');
  await prepare('vm set old --set-nic filter=ip,ip=192.0.2.65');
  expect(await prepare('vm clone web web2 --ip 192.0.2.52/24')).toContain(
    "does not allow the source's 192.0.2.50",
  );
});

it('operating/projects.md', async () => {
  const { examples, addUser } = await withAccess();
  const { prepare, rest } = examples('operating/projects.md');
  await addUser('alice', 'none');
  await prepare('vm create web --memory 8G --cpus 4 --disk size=40G --nic bridge=br0,vlan=20');
  await rest();
  await prepare('vm set web --project shop');
  expect(await prepare('project show shop')).toContain('8 GiB of 128 GiB');
  expect(
    await prepare('vm create db --project shop --memory 128G --disk size=100G', { status: 1 }),
  ).toContain('would exceed its memory quota');
});

it('operating/single-sign-on.md', async () => {
  const { examples, file } = await withAccess();
  const { settings, close } = await startProvider([]);
  onTestFinished(close);
  await examples('operating/single-sign-on.md', {
    'https://id.example.com': settings.issuer,
    'client.secret': file('secret', settings.clientSecret),
    'company-ca.crt': file('ca', settings.ca),
  }).rest();
});

it('operating/ldap.md', async () => {
  const { examples, file } = await withAccess();
  const { prepare, rest } = examples('operating/ldap.md');
  const ca = file('ca', (await hostCredentials()).ca);
  const servers = `--servers ldaps://dc1.example.com ldaps://dc2.example.com --ca-file ${ca}`;
  const bind = `--bind-dn holdfast@example.com --bind-password-file ${file('password', password)}`;
  await prepare(`ldap set ${servers} ${bind} --base-dn DC=example,DC=com --admins ops`);
  await rest();
});

it('operating/second-factor.md', async () => {
  const { examples, addUser } = await withAccess();
  await addUser('alice', 'admin');
  const { prepare, rest } = examples('operating/second-factor.md');
  await rest();
  expect(await prepare('user list')).toMatch(/^alice .* password$/m);
});

it('operating/security.md', async () => {
  // Simulated hosts have no certificates.
  const certificateFingerprint = new X509Certificate((await hostCredentials()).chain)
    .fingerprint256;
  const rotateCertificate = async (host) => ({ host, certificateFingerprint, oldRevoked: true });
  const api = await served(manualCluster(), {
    hostCommands: { ...hostCommands, rotateCertificate },
  });
  await examplesOf('operating/security.md', runnerOf(api)).rest();
});

it('operating/ca-rotation.md', async () => {
  const { h1, h2, h3 } = await caHosts();
  const api = await served(manualCluster(), {
    hostCommands: { ...hostCommands, caRotation: () => h1.rotation },
  });
  const { next, prepare } = examplesOf('operating/ca-rotation.md', runnerOf(api));
  await next('cluster rotate-ca start');
  await enrol(h1, h2, h3);
  expect(await prepare('cluster rotate-ca finish')).toMatch(/h3 +accepts only this CA/);
});

it('operating/monitoring.md', async () => {
  let refusal: Error | null = null;
  const smtp = new SMTPServer({
    allowInsecureAuth: true,
    disabledCommands: ['STARTTLS'],
    disableReverseLookup: true,
    closeTimeout: 1,
    onAuth: ({ username }, _session, done) => done(refusal, { user: username }),
    onData: (stream, _session, done) => void stream.on('end', done).resume(),
  });
  const receiver = createServer((_request, response) => response.end());
  await once(smtp.listen(0, '127.0.0.1'), 'listening');
  await once(receiver.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => new Promise<void>((resolve) => smtp.close(resolve)));
  onTestFinished(() => receiver.close().closeAllConnections());
  const origin = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}`;
  const { port } = smtp.server.address() as AddressInfo;

  const cluster = manualCluster();
  const h1 = cluster.machine('h1');
  const own = { host: '127.0.0.1', port, security: 'none' } as const;
  h1.virtual.mailSender = { send: (to, mail) => createMailSender().send({ ...to, ...own }, mail) };
  h1.virtual.webhookSender = createWebhookSender();
  const api = await served(cluster);
  // Both servers answer in real time.
  api.manager.email.test = (name) => h1.manager.email.test(name);
  api.manager.webhooks.test = (name) => h1.manager.webhooks.test(name);
  const paths = {
    'https://chat.example.com': origin,
    'chat.url': api.file('url', `${origin}/hook`),
    'smtp.password': api.file('password', password),
  };
  const { prepare, rest } = examplesOf('operating/monitoring.md', runnerOf(api), { paths });
  await rest();
  expect(await prepare('webhook test chat')).toContain('delivered a test message');
  expect(await prepare('email test ops')).toContain('accepted a test message');
  refusal = new Error('5.7.139 Authentication unsuccessful, basic authentication is disabled.');
  expect(await prepare('email test ops', { status: 1 })).toContain(`535 ${refusal.message}`);
});
