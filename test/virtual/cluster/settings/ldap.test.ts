// Users of an LDAP directory through outages and partitions. test/suites/ldap/ has the real servers.

import { expect, it } from 'vitest';
import { createAccess } from '../../../../src/manager/access/access.ts';
import { HoldfastError } from '../../../../src/model/errors.ts';
import { foldLdapGroup, ldapLimits } from '../../../../src/model/settings/ldap.ts';
import { ldapSettings, MemoryDirectory } from '../../../support/sso/memory-directory.ts';
import { offlineSignIn } from '../../../support/sso/offline.ts';
import { QuietCluster } from '../maintenance/fixture.ts';

const { defaultGraceMs } = ldapLimits;

/** Alice has a login and an API token. */
async function company() {
  const cluster = await QuietCluster.started({ hosts: 2 });
  const directory = new MemoryDirectory();
  const time = { ms: cluster.machine('host-1').host!.clock.wallTime() };
  const events: string[] = [];
  let counter = 0;
  const unique = (): string => String((counter += 1)).padStart(16, '0');
  function accessAt(number: number) {
    const { host, name } = cluster.machine(`host-${number}`);
    return createAccess({
      ...offlineSignIn,
      ldapDirectory: directory,
      self: name,
      settings: host!.settings,
      secrets: {
        create: unique,
        digest: String,
        hashPassword: async (text) => text,
        checkPassword: async (text, hash) => text === hash,
      },
      random: { id: unique },
      clock: { now: () => time.ms, wallTime: () => time.ms },
      addEvent: ({ type }) => events.push(type),
    });
  }
  const [one, two] = [accessAt(1), accessAt(2)];
  const configure = (change: object) => cluster.wait(one.ldap.setup.configure(change));
  const logIn = (name = 'alice', password = 'secret') =>
    cluster.wait(one.logins.login(name, password, 'here'));
  await configure(ldapSettings);
  const login = await logIn();
  const token = await cluster.wait(one.tokens.create(login, { name: 'script' }));
  /** The first host reviews, and the second is asked. */
  async function rolesAfter(ms = 0): Promise<string[]> {
    time.ms += ms;
    await cluster.wait(one.ldap.review.run());
    return [login, token].flatMap(({ id }) => two.tokens.valid(id)?.role ?? []);
  }
  /** Both hosts review each minute. */
  async function minutes(count: number): Promise<void> {
    for (let minute = 0; minute < count; minute++) {
      time.ms += 60_000;
      for (const access of [one, two]) await cluster.wait(access.ldap.review.run());
    }
  }
  const warnings = (): string[] =>
    cluster
      .machine('host-2')
      .host!.manager.status()
      .warnings.flatMap(({ code }) => (code.startsWith('ldap') ? code : []));
  return {
    minutes,
    warnings,
    cluster,
    directory,
    events,
    one,
    two,
    login,
    token,
    configure,
    logIn,
    rolesAfter,
  };
}

const both = ['admin', 'admin'];

it('suspends logins and tokens after the grace period, until the directory confirms them', async () => {
  const { directory, events, two, token, rolesAfter } = await company();
  expect(await rolesAfter(2 * defaultGraceMs)).toEqual(both);
  directory.isDown = true;
  expect(await rolesAfter(defaultGraceMs - 1000)).toEqual(both);
  expect(await rolesAfter(2000)).toEqual([]);
  expect(() => two.tokens.authenticate(token.token)).toThrow('has not confirmed');
  expect(two.tokens.list(null)).toHaveLength(2);
  directory.isDown = false;
  directory.alice.state = 'unreadable';
  expect(await rolesAfter()).toEqual([]);
  directory.alice.state = 'enabled';
  expect(await rolesAfter()).toEqual(both);
  expect(events).toEqual(['ldap.failed', 'ldap.recovered']);
});

it('ends a disabled account for good, also on a host that was cut off', async () => {
  const { cluster, directory, one, two, login, logIn, rolesAfter } = await company();
  cluster.world.isolate('both', 'host-2');
  const unseen = await cluster.wait(two.tokens.create(login, { name: 'unseen' }));
  directory.alice.state = 'disabled';
  expect(await rolesAfter()).toEqual(both);
  expect(one.tokens.list(null)).toEqual([]);
  expect(await rolesAfter(defaultGraceMs + 1000)).toEqual([]);
  cluster.world.heal('both');
  await cluster.until(() => two.tokens.list(null).length === 0, 30_000);
  directory.alice.state = 'enabled';
  await logIn();
  expect(await rolesAfter()).toEqual([]);
  expect(two.tokens.valid(unseen.id)).toBeNull();
});

it('keeps tokens through a slip in the roles, but not when the LDAP login was off', async () => {
  const { cluster, directory, one, configure, logIn, rolesAfter } = await company();
  await configure({ groups: { admin: ['typo'] } });
  expect(await rolesAfter()).toEqual(['none', 'none']);
  await configure({ groups: { admin: ['OPS'], viewer: ['staff'] } });
  expect(await rolesAfter()).toEqual(both);
  directory.groups = [...Array.from({ length: 200 }, (_, index) => `g${index}`), 'Staff'];
  expect(await rolesAfter()).toEqual(['viewer', 'viewer']);
  await cluster.wait(one.ldap.setup.turnOff());
  expect(await rolesAfter()).toEqual([]);
  await configure({ ...ldapSettings, groups: { admin: ['staff'] } });
  await logIn();
  expect(await rolesAfter()).toEqual([]);
});

it('sends the directory no local or empty password, and a new server no saved one', async () => {
  const { cluster, directory, one, configure, logIn } = await company();
  await cluster.wait(
    one.users.create({ name: 'alice', role: 'viewer', password: 'a local password' }),
  );
  directory.asked.length = 0;
  expect((await logIn('ALICE', 'a local password')).user).toBe('alice');
  await expect(logIn()).rejects.toThrow('is wrong');
  await expect(logIn('ldap:alice', '')).rejects.toThrow('is wrong');
  for (const change of [
    { servers: ['ldaps://other'] },
    { ca: 'BEGIN CERTIFICATE' },
    { bindDn: 'cn=other' },
  ])
    await expect(configure(change)).rejects.toThrow('needs the bind password again');
  await configure({ servers: ['LDAPS://DC1.example.com:636/'], graceMs: 600_000 });
  expect(directory.asked).toEqual([]);
});

it('stores no role and no password of the user', async () => {
  const { cluster, one, login } = await company();
  const { settings } = cluster.machine('host-1').host!;
  await expect(one.users.setRole(login.userId, 'admin')).rejects.toThrow('LDAP directory');
  await expect(one.users.setPassword(login.userId, 'a local password')).rejects.toThrow(
    'LDAP directory',
  );
  expect(settings.get('user', login.userId)).not.toHaveProperty('identity');
  for (const kind of ['userRole', 'userPassword', 'userGroups'] as const)
    expect(settings.all(kind).size).toBe(0);
});

it.each([
  ['CN=Sales\\, EMEA,DC=a', 'cn=sales\\2C emea, dc = a', true],
  ['CN=BÜRO,DC=a', 'cn=b\\c3\\bcro,dc=a', true],
  ['cn=a\\,ou\\=b,dc=c', 'cn=a,ou=b,dc=c', false],
  ['cn=a\\ ,dc=c', 'cn=a,dc=c', false],
  ['\u212avm', 'kvm', false],
])('compares the groups %s and %s', (one, other, isSame) => {
  expect(foldLdapGroup(one) === foldLdapGroup(other)).toBe(isSame);
});

it('reviews the other users although the search for one keeps failing', async () => {
  const { directory, one, logIn, rolesAfter } = await company();
  const bob = { ...directory.alice, id: '2', name: 'bob' };
  directory.accounts.push(bob);
  const login = await logIn('bob');
  directory.alice.groups = () => Promise.reject(new HoldfastError('provider-failed', 'too slow'));
  await rolesAfter();
  expect(await rolesAfter(defaultGraceMs + 1000)).toEqual([]);
  expect(one.tokens.valid(login.id)).not.toBeNull();
  bob.state = 'disabled';
  await rolesAfter();
  expect(one.tokens.valid(login.id)).toBeNull();
});

const twoServers = { ...ldapSettings, servers: ['ldaps://dc1', 'ldaps://dc2'] };

it('sends a refused bind password once, whatever logins, reviews and tests follow', async () => {
  const { cluster, directory, one, configure, logIn, minutes, warnings } = await company();
  await configure(twoServers);
  directory.bindPassword = 'changed';
  const logins = Array.from({ length: 6 }, (_, n) => one.logins.login(`user${n}`, 'x', `at ${n}`));
  await cluster.wait(Promise.allSettled(logins));
  await minutes(30);
  await configure({ graceMs: 600_000 });
  await expect(configure({ baseDn: 'DC=other' })).rejects.toThrow('refused the bind account');
  expect(await cluster.wait(one.ldap.diagnosis.test())).toMatchObject([{ result: 'failed' }]);
  await expect(logIn()).rejects.toThrow('not available');
  expect(directory.refused).toHaveLength(1);
  expect(warnings()).toEqual(['ldap-bind-refused']);

  await expect(configure({ bindPassword: 'a typo' })).rejects.toThrow('Nothing was saved');
  expect(directory.refused).toHaveLength(2);
  await configure({ bindPassword: 'changed' });
  expect(warnings()).toEqual([]);
  expect((await logIn()).user).toBe('ldap:alice');
});

it('retries a refused bind password ever more rarely, on another server, until it works', async () => {
  const { directory, configure, minutes, warnings } = await company();
  await configure(twoServers);
  directory.bindPassword = 'changed';
  await minutes(120);
  expect(directory.refused).toEqual(['dc1', 'dc2', 'dc1'].map((it) => `ldaps://${it}:636`));
  directory.bindPassword = ldapSettings.bindPassword;
  await minutes(140);
  expect(warnings()).toEqual([]);
});

it('tries the same bind password at once when an admin gives it again', async () => {
  const { directory, configure, logIn, minutes } = await company();
  directory.bindPassword = 'locked out';
  await minutes(1);
  directory.bindPassword = ldapSettings.bindPassword;
  await configure({ bindPassword: ldapSettings.bindPassword });
  expect((await logIn()).user).toBe('ldap:alice');
});

it('shows an outage in the status until the directory is back', async () => {
  const { directory, minutes, warnings } = await company();
  directory.isDown = true;
  await minutes(1);
  expect(warnings()).toEqual(['ldap-unavailable']);
  directory.isDown = false;
  await minutes(1);
  expect(warnings()).toEqual([]);
});

it("does not repeat a user's bind on the next server, but begins the next login there", async () => {
  const { directory, configure, logIn, warnings } = await company();
  await configure(twoServers);
  directory.alice.checkPassword = () =>
    Promise.reject(new HoldfastError('provider-failed', 'late'));
  directory.asked.length = 0;
  await expect(logIn()).rejects.toThrow('has not completed the login');
  await expect(logIn()).rejects.toThrow('has not completed the login');
  expect(directory.asked).toEqual(['ldaps://dc1:636', 'ldaps://dc2:636']);
  expect(warnings()).toEqual([]);
});

it('transliterates the names of new users, which never take the name of another account', async () => {
  const { directory, logIn } = await company();
  const names = ['иван', '王伟', 'ivan'];
  directory.accounts.push(...names.map((name) => ({ ...directory.alice, id: name, name })));
  const users: string[] = [];
  for (const name of names) users.push((await logIn(name)).user.replace(/:\w{6}$/, ':ID'));
  expect(users).toEqual(['ldap:ivan:ID', 'ldap:WangWei:ID', 'ldap:ivan']);
});

it('refuses a login whose account is disabled while its bind waits', async () => {
  const { directory, logIn } = await company();
  directory.alice.checkPassword = async () => {
    directory.accounts[0] = { ...directory.alice, state: 'disabled' };
    return 'right';
  };
  await expect(logIn()).rejects.toMatchObject({ code: 'unauthenticated' });
});
