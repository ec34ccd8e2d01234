// The login against a real OpenLDAP server, and set-ups that are wrong.

import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { trialGuard } from '../../../src/manager/access/ldap/bind-account.ts';
import { createLdapDirectory } from '../../../src/platform/ldap/directory.ts';
import { launchBrowser, violations } from '../../e2e/support/browser.ts';
import { patienceMs } from '../../e2e/support/real-cluster.ts';
import { hostCredentials, password, remoteHost } from '../../machine/cli/access/remote-host.ts';
import { ldapHost, refused } from './ldap-host.ts';
import { baseDn, bindPassword, Slapd, userPassword } from './servers.ts';

const slapd = new Slapd();
beforeAll(async () => {
  await slapd.create();
  const alice = await slapd.user('alice', 'Smith\\, Alice (*)');
  const inner = await slapd.group('inner', [alice]);
  await slapd.replace(inner, 'member', alice, await slapd.group('ops', [inner]));
  await slapd.add(`cn=unix,${baseDn}`, {
    objectClass: 'posixGroup',
    gidNumber: '7',
    memberUid: 'alice',
  });
  await slapd.add(`cn=unique,${baseDn}`, {
    objectClass: 'groupOfUniqueNames',
    uniqueMember: alice,
  });
});
afterAll(() => slapd.remove());

const hostFor = (admins = 'ops', change = {}) =>
  ldapHost({ ...slapd.settings, groups: { admin: [admins] }, ...change });

/** A server that is no directory. It keeps what it gets. */
async function listener(answer: (socket: Socket) => void = () => {}) {
  const received: Buffer[] = [];
  const server = createServer((socket) =>
    socket
      .on('error', () => {})
      .on('data', (bytes: Buffer) => {
        received.push(bytes);
        answer(socket);
      }),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return { received, url: `ldap://127.0.0.1:${(server.address() as AddressInfo).port}` };
}

it.each(['ldaps', 'ldap'])('logs in over %s, with groups of each kind', async (scheme) => {
  const { logIn } = await hostFor('OPS', { servers: [`${scheme}://localhost`] });
  const { role, groups, userId } = await logIn('alice');
  expect([role, ...groups.slice(0, 4)]).toEqual(['admin', 'ops', 'inner', 'unique', 'unix']);
  for (const name of ['ALICE', 'alice@corp.test', 'ａlice'])
    expect((await logIn(name)).userId).toBe(userId);
  for (const name of ['*', 'a*', 'alice)(uid=*'])
    await expect(logIn(name)).rejects.toThrow(refused);
});

it('refuses an empty password, which the server accepts', async () => {
  await slapd.asAdmin((client) => client.bind(`cn=Smith\\, Alice (*),${baseDn}`, ''));
  const { logIn, call, events } = await hostFor();
  await logIn('alice');
  for (const given of ['', '\0', ' ', 'wrong'])
    expect((await call('POST /v1/session', null, { user: 'alice', password: given })).status).toBe(
      401,
    );
  expect(events.at(-1)?.text).toContain('A login as ldap:alice');
});

it.each([
  ['pwdAccountLockedTime', '000001010000Z'],
  ['shadowExpire', '1'],
  ['pwdEndTime', '20200101000000Z'],
  ['employeeType', 'former'],
])('ends access for good when %s is %s', async (attribute, value) => {
  const dn = await slapd.user(attribute);
  const { credentialsOf, logIn } = await hostFor(await slapd.group(`of-${attribute}`, [dn]), {
    userFilter: '(!(employeeType=former))',
  });
  const working = await credentialsOf(attribute);
  expect(await working()).toEqual(['login', 'api']);
  await slapd.replace(dn, attribute, value);
  expect(await working()).toEqual([]);
  await expect(logIn(attribute)).rejects.toThrow(refused);
  await slapd.replace(dn, attribute);
  await logIn(attribute);
  expect(await working()).toEqual([]);
});

it('refuses a name of two accounts, and a group whose name is the DN of another', async () => {
  await slapd.user('twin', 'one');
  await slapd.user('twin', 'two');
  await slapd.group('cn\\=ops\\,dc\\=corp\\,dc\\=test', [await slapd.user('bob')]);
  const { logIn, cli } = await hostFor(`cn=ops,${baseDn}`);
  await expect(logIn('twin')).rejects.toThrow(refused);
  expect((await cli('ldap', 'test', 'twin')).out).toContain('Several accounts');
  await expect(logIn('bob')).rejects.toThrow('No group');
});

it('fails over, and then asks the working server first', async () => {
  const silent = await listener();
  const { logIn } = await hostFor('ops', {
    servers: ['ldaps://127.0.0.1:1', silent.url, 'ldaps://127.0.0.1'],
  });
  await logIn('alice');
  expect(silent.received.splice(0).length).toBeGreaterThan(1);
  await logIn('alice');
  expect(silent.received).toEqual([]);
});

it('does not take a lost connection, hidden ids or a refused bind account for a deleted user', async () => {
  const { settings, credentialsOf, events } = await hostFor();
  const working = await credentialsOf('alice');
  await createLdapDirectory().withSession(
    settings.get('ldap')!,
    'ldap://127.0.0.1:389',
    trialGuard(settings.get('ldap')!),
    async (session) => {
      await slapd.stop();
      await slapd.start();
      await expect(session.accountsNamed('alice')).rejects.toThrow('connection was closed');
    },
  );
  const ldap = settings.get('ldap')!;
  await settings.set('ldap', { ...ldap, bindDn: `cn=blind,${baseDn}` });
  expect(await working()).toEqual(['login', 'api']);
  expect(events.at(-1)?.text).toContain('hides the ids');
  await settings.set('ldap', ldap);
  await working();
  await slapd.replace(slapd.bindDn, 'userPassword', 'changed');
  onTestFinished(() => slapd.replace(slapd.bindDn, 'userPassword', bindPassword));
  expect(await working()).toEqual(['login', 'api']);
  expect(events.at(-1)?.text).toContain('refused the bind account');
});

it('says what is wrong with a set-up, saves none of it, and sends the password nowhere else', async () => {
  const answering = (hex: string) => listener((socket) => socket.end(Buffer.from(hex, 'hex')));
  const withoutTls = await answering('300c02010178070a010204000400');
  const onlyPromising = await answering('300c02010178070a010004000400');
  const referred = await listener();
  const elsewhere = await slapd.add(`ou=elsewhere,${baseDn}`, {
    objectClass: ['referral', 'extensibleObject'],
    ref: `${referred.url}/dc=elsewhere`,
  });
  const { local, logIn } = await hostFor();
  const before = await local.call('GET /v1/ldap');
  const { ca } = await hostCredentials();
  for (const [change, cause] of [
    [{ ca }, 'is not trusted'],
    [{ ca: null, servers: ['ldap://127.0.0.1'] }, 'is not trusted'],
    [{ ca: 'BEGIN CERTIFICATE' }, 'is not trusted'],
    [{ servers: ['ldaps://127.0.0.2'] }, 'for another name (DNS:localhost'],
    [{ servers: ['ldap://127.0.0.2'] }, 'for another name'],
    [{ servers: ['ldaps://127.0.0.1:389'] }, 'TLS handshake'],
    [{ servers: ['ldap://127.0.0.1:636'] }, /StartTLS|TLS handshake/],
    [{ servers: [withoutTls.url] }, 'does not offer StartTLS'],
    [{ servers: [onlyPromising.url] }, 'TLS handshake'],
    [{ servers: ['ldaps://127.0.0.1:1'] }, 'ECONNREFUSED'],
    [{ servers: ['ldaps://a:b@127.0.0.1'] }, 'A server must be'],
    [{ bindPassword: 'a guess' }, 'refused the bind account'],
    [{ bindPassword: '' }, '`bindPassword`: expected a line of 1 to 1024 characters'],
    [{ bindDn: `cn=blind,${baseDn}` }, 'hides the ids'],
    [{ baseDn: 'dc=other' }, /it holds dc=corp,dc=test/i],
    [{ baseDn: elsewhere }, 'has no entry'],
    [{ groupBaseDn: `ou=none,${baseDn}` }, 'has no entry'],
    [{ userAttribute: 'mail' }, 'shows no account'],
    [{ userFilter: '(&(a=b)' }, 'no LDAP filter'],
  ] as const) {
    const saved = local.call('PATCH /v1/ldap', { body: { bindPassword, ...change } });
    expect.soft(await saved.then(() => 'saved', String), JSON.stringify(change)).toMatch(cause);
  }
  expect(await local.call('GET /v1/ldap')).toEqual(before);
  await logIn('alice');
  expect(referred.received).toEqual([]);
  expect([withoutTls.received, onlyPromising.received].join()).not.toContain(bindPassword);
});

it('is set up, tested and used in the web UI', async () => {
  const { url, access } = await remoteHost({ webFolder: 'dist/web' });
  await access.users.create({ name: 'ann', role: 'admin', password });
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const page = await browser.newPage();
  page.setDefaultTimeout(patienceMs / 4);
  const press = (name: string) => page.getByRole('button', { name, exact: true }).first().click();
  const fill = (label: string, text: string) => page.getByLabel(label, { exact: true }).fill(text);
  async function see(text: string): Promise<void> {
    await page.getByText(text).first().waitFor();
    expect.soft(await violations(page)).toEqual([]);
  }
  async function logIn(user: string, given: string): Promise<void> {
    await fill('User', user);
    await fill('Password', given);
    await press('Log in');
  }
  await page.goto(`${url}/settings/login`);
  await logIn('ann', password);
  await see('Active Directory or LDAP');
  await press('Configure');
  await fill('Servers', 'ldaps://127.0.0.1');
  await fill('Bind DN', slapd.bindDn);
  await fill('Bind password', bindPassword);
  await fill('Base DN', baseDn);
  await fill('Groups of admins', 'ops\ntypo');
  await press('Save');
  await see('is not trusted');
  await fill('CA certificate', slapd.settings.ca);
  await press('Save');
  await see('has no group typo');
  await press('Close');
  await press('Test');
  await fill('User', 'alice');
  await press('Run test');
  await see('alice logs in as admin');

  await page.context().clearCookies();
  await page.goto(`${url}/users`);
  await see('Your Active Directory or LDAP account');
  await logIn('alice', userPassword);
  await page.getByRole('heading', { name: 'second factor' }).waitFor();
  await see('ldap:alice');
  expect(await page.getByRole('button', { name: /my password|password of ldap/ }).count()).toBe(0);
});
