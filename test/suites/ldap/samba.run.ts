// The login against a real Samba domain controller.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { TOTP } from 'otpauth';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { accessLimits } from '../../../src/model/settings/access.ts';
import { RealCluster, until } from '../../e2e/support/real-cluster.ts';
import { password } from '../../machine/cli/access/remote-host.ts';
import { runCaptured } from '../../machine/cli/run-cli.ts';
import { ldapHost, refused } from './ldap-host.ts';
import { baseDn, bindPassword, Samba, unicodePassword, userPassword } from './servers.ts';

const samba = new Samba();
beforeAll(() => samba.create());
afterAll(() => samba.remove());

const hostFor = (admins = 'Domain Users', change = {}) =>
  ldapHost({ ...samba.settings, groups: { admin: [admins] }, ...change });
const disable = (dn: string) => samba.replace(dn, 'userAccountControl', '514');

it('grants a project by a nested group, ends a disabled account, and admits a local admin without Samba, on real daemons', async () => {
  const cluster = new RealCluster();
  onTestFinished(() => cluster.end());
  await cluster.start(2);
  const file = (name: string, text: string): string => {
    writeFileSync(join(cluster.folder, name), text);
    return join(cluster.folder, name);
  };
  const asRoot = (line: string) => cluster.ask('host-1', ...line.split(' '));
  const as = (who: string, line: string) =>
    runCaptured(line.split(' '), {
      env: { HOME: join(cluster.folder, who), XDG_CONFIG_HOME: join(cluster.folder, who) },
    });
  const bob = await samba.user('bob');
  await samba.group('shop-team', [await samba.group('shop-devs', [bob])]);
  await asRoot('cluster remote-access on');
  await asRoot(`user create ann --role admin --password-file ${file('ann.password', password)}`);
  await asRoot('project create shop');
  await asRoot('project grant shop --group Shop-Team --role operator');
  await asRoot(
    `ldap set --servers ldaps://localhost --ca-file ${samba.caFile} --bind-dn ${samba.bindDn} --bind-password-file ${file('bind', bindPassword)} --base-dn ${baseDn}`,
  );
  expect(await asRoot('ldap test bob')).toContain('bob logs in as operator in shop');

  const { url, fingerprint } = await cluster.api('host-2').call('GET /v1/cluster/remote-access');
  const login = `login ${url} --fingerprint ${fingerprint}`;
  const logIn = (user: string, given: string) =>
    as(user, `${login} --user ${user} --password-file ${file('given', given)}`);
  expect((await logIn('bob', '')).err).toContain(refused);
  expect((await logIn('bob', userPassword)).out).toContain('ldap:bob (operator in shop)');
  const { token } = JSON.parse((await as('bob', 'token create script -o json')).out);
  await as('script', `${login} --token-file ${file('token', token)}`);
  for (const who of ['bob', 'script'])
    expect((await as(who, 'project list')).out).toContain('shop');

  await disable(bob);
  expect((await logIn('bob', userPassword)).err).toContain(refused);
  for (const host of ['host-1', 'host-2'])
    await until(
      'a review has ended the tokens',
      async () => (await cluster.api(host).call('GET /v1/tokens')).length === 0,
    );
  for (const who of ['bob', 'script'])
    expect((await as(who, 'project list')).err).toContain('revoked');

  await samba.stop();
  onTestFinished(() => samba.start());
  expect((await logIn('bob', userPassword)).err).toContain('The LDAP directory is not available');
  expect((await logIn('ann', password)).out).toContain('ann (admin)');
  expect(await as('ann', 'ldap test')).toMatchObject({
    status: 1,
    out: expect.stringContaining('ECONNREFUSED'),
  });

  const bundle = join(cluster.folder, 'bundle.tar.gz');
  await asRoot(`support-bundle ${bundle}`);
  const written = [
    gunzipSync(readFileSync(bundle)).toString(),
    ...['host-1', 'host-2'].map((name) => readFileSync(cluster.log(name), 'utf8')),
    await asRoot('ldap show -o json'),
  ].join();
  expect(written).toContain('configured the LDAP login');
  expect(written).toContain('the account is disabled');
  for (const secret of [bindPassword, userPassword]) expect(written).not.toContain(secret);
});

it('follows the primary group, cycles and commas, but no distribution group, over StartTLS', async () => {
  const user = await samba.user('jane', 'Doe\\, Jäne (EMEA*)');
  const inner = await samba.group('sales', [user], 'Sales\\, EMEA');
  await samba.replace(inner, 'member', user, await samba.group('outer', [inner]));
  await samba.group('everybody', [`CN=Domain Users,CN=Users,${baseDn}`]);
  await samba.replace(await samba.group('newsletter', [user]), 'groupType', '2');
  const { logIn, cli } = await hostFor('cn=sales\\2c emea, cn=users, dc=corp, dc=test', {
    servers: ['ldap://127.0.0.1'],
  });
  const { role, groups } = await logIn('jane');
  expect(role).toBe('admin');
  expect(groups.filter((name) => !name.includes('='))).toEqual([
    'Domain Users',
    'Users',
    'everybody',
    'outer',
    'sales',
  ]);
  expect(await cli('ldap', 'test', 'jane')).toMatchObject({ status: 0 });
  await cli('ldap', 'set', '--admins', 'newsletter');
  expect((await cli('ldap', 'test')).out).toContain('no security group newsletter');
  await expect(logIn('jane')).rejects.toThrow('No group of ldap:jane has a role');
});

it('takes all spellings for one account, with one second factor and one limit', async () => {
  await samba.replace(await samba.user('alice'), 'userPrincipalName', 'a.smith@mail.test');
  const { logIn, access, time } = await hostFor();
  await access.factors.setRequired(true);
  await expect(logIn('alice')).rejects.toMatchObject({ code: 'enrolment-required' });
  const { secret } = await access.factors.propose('alice');
  const code = () => new TOTP({ secret }).generate({ timestamp: time.ms });
  const login = await logIn('ldap:alice', userPassword, { enrol: { secret, code: code() } });
  for (const name of [
    'OTHER\\alice',
    'alice@other.test',
    'ali*',
    'alice)(cn=*',
    'alice\0',
    '\\61lice',
    'dc1$',
    ' ',
  ])
    await expect(logIn(name), name).rejects.toThrow(refused);

  time.ms += 60_000;
  const spellings = [
    'ALICE',
    ' alice ',
    'alice@CORP.test',
    'corp\\Alice',
    'A.Smith@mail.test',
    'LDAP:alice',
  ];
  for (let attempt = 0; attempt < accessLimits.loginsPerUserPerMinute; attempt += 1) {
    const name = spellings[attempt % spellings.length]!;
    await expect(logIn(name), name).rejects.toMatchObject({ code: 'code-required' });
  }
  await expect(logIn('aLiCe')).rejects.toMatchObject({ code: 'rate-limited' });
  expect(access.users.list()).toMatchObject([{ name: 'ldap:alice', secondFactor: true }]);

  time.ms += 60_000;
  await access.factors.setRequired(false);
  const remove = (given: string) =>
    access.logins.removeSecondFactor(login, { password: given, code: code() }, 'here');
  await expect(remove('')).rejects.toThrow('password is wrong');
  expect((await remove(userPassword)).secondFactor).toBe(false);
  expect(access.tokens.valid(login.id)).toBeNull();
});

it('keeps a user through a rename, and gives a namesake nothing', async () => {
  const dn = await samba.user('carol', 'First Carol');
  const { logIn, credentialsOf, access } = await hostFor();
  const [{ userId }, twin] = await Promise.all([logIn('carol'), logIn('CAROL')]);
  expect(twin.userId).toBe(userId);
  const working = await credentialsOf('carol');
  await samba.replace(dn, 'sAMAccountName', 'caroline');
  await samba.asAdmin((client) => client.modifyDN(dn, `CN=Caroline,CN=Users,${baseDn}`));
  await samba.user('carol', 'First Carol');
  expect(await working()).toEqual(['login', 'api']);
  for (const name of ['caroline', 'ldap:carol']) expect((await logIn(name)).userId).toBe(userId);
  const { user } = await logIn('carol');
  expect(user).toMatch(/^ldap:carol:\w+$/);

  await access.users.create({ name: 'carol', role: 'admin', password });
  await expect(logIn('Carol')).rejects.toThrow(refused);
  expect((await logIn('carol@corp.test')).user).toBe(user);
});

it.each<[string, (user: string, group: string) => Promise<void>, string]>([
  ['disabled', disable, 'is disabled'],
  ['deleted', (user) => samba.asAdmin((client) => client.del(user)), 'There is no account'],
  ['expired', (user) => samba.replace(user, 'accountExpires', '132000000000000000'), 'has expired'],
  ['ungrouped', (_, group) => samba.replace(group, 'member'), 'No group of'],
])('ends the login and the token of an account that is %s', async (name, change, finding) => {
  const user = await samba.user(name);
  const group = await samba.group(`of-${name}`, [user]);
  const { credentialsOf, logIn, cli } = await hostFor(group);
  const working = await credentialsOf(name);
  expect(await working()).toEqual(['login', 'api']);
  await change(user, group);
  expect(await working()).toEqual([]);
  await expect(logIn(name)).rejects.toThrow(/is wrong|No group/);
  expect((await cli('ldap', 'test', name)).out).toContain(finding);
});

it('ends logins with the password, and says that one must be changed', async () => {
  const dn = await samba.user('dave');
  const { credentialsOf, logIn, cli } = await hostFor();
  const working = await credentialsOf('dave');
  await samba.replace(dn, 'unicodePwd', unicodePassword('Another password 4'));
  expect(await working()).toEqual(['api']);
  await samba.replace(dn, 'pwdLastSet', '0');
  await expect(logIn('dave', 'Another password 4')).rejects.toThrow('must be changed');
  expect((await cli('ldap', 'test', 'dave')).out).toContain('must change its password');
  await expect(logIn('dave', 'a guess')).rejects.toThrow(refused);
});

it('admits a local admin while logins from the same address wait for a server that hangs', async () => {
  await samba.user('erin');
  const { credentialsOf, access } = await hostFor();
  const working = await credentialsOf('erin');
  await access.users.create({ name: 'ann', role: 'admin', password });
  samba.signal('SIGSTOP');
  onTestFinished(() => samba.signal('SIGCONT'));
  const waiting = Array.from({ length: accessLimits.loginsPerAddressPerMinute }, () =>
    access.logins.login('erin', userPassword, 'office').catch((error) => error.code),
  );
  const first = await Promise.race([...waiting, access.logins.login('ann', password, 'office')]);
  expect(first).toMatchObject({ user: 'ann' });
  expect(new Set(await Promise.all(waiting))).toEqual(new Set(['provider-failed']));
  expect(await working()).toEqual(['login', 'api']);
});
