// Users and tokens across partitions, restarts and damaged files.

import { expect, it } from 'vitest';
import { type Access, createAccess } from '../../../../src/manager/access/access.ts';
import type { ClusterEvent } from '../../../../src/model/events.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { offlineSignIn } from '../../../support/sso/offline.ts';
import { QuietCluster } from '../maintenance/fixture.ts';

const password = 'first password';
const events: ClusterEvent[] = [];
let counter = 0;
const unique = (): string => String((counter += 1)).padStart(16, '0');
const reversed = (text: string): string => text.split('').reverse().join('');

function accessAt(cluster: QuietCluster, number: number): Access {
  const { host } = cluster.machine(`host-${number}`);
  if (host === null) throw new Error(`host-${number} is down`);
  return createAccess({
    ...offlineSignIn,
    self: hostId(`host-${number}`),
    settings: host.settings,
    secrets: {
      create: unique,
      digest: reversed,
      hashPassword: async (text) => reversed(text),
      checkPassword: async (text, hash) => hash === reversed(text),
    },
    random: { id: unique },
    clock: {
      now: () => cluster.world.time.now(),
      wallTime: () => Date.UTC(2026, 0) + cluster.world.time.now(),
    },
    addEvent: (event) => events.push(event),
  });
}

it('keeps revocations and removals, and both a role and a password, after a partition', async () => {
  const cluster = await QuietCluster.started({ hosts: 2 });
  const [one, two] = [accessAt(cluster, 1), accessAt(cluster, 2)];
  await cluster.wait(one.users.create({ name: 'ann', role: 'admin', password }));
  await cluster.wait(one.users.create({ name: 'bob', role: 'viewer', password }));
  const ann = await cluster.wait(one.tokens.create(null, { name: 't', user: 'ann' }));
  const bob = await cluster.wait(one.tokens.create(null, { name: 't', user: 'bob' }));
  const { settings } = cluster.machine('host-2').host!;
  cluster.world.isolate('both', 'host-1');
  expect((await cluster.wait(one.tokens.revoke(null, ann.id))).pendingOn).toEqual(['host-2']);
  await cluster.wait(one.users.remove('bob'));
  await cluster.wait(one.users.setRole('ann', 'viewer'));
  await cluster.wait(two.users.setPassword('ann', 'second password'));
  await cluster.wait(two.users.setRole('bob', 'admin'));
  // These get higher versions than the revocation and the removal.
  await cluster.wait(settings.set('apiToken', settings.get('apiToken', ann.id), ann.id));
  await cluster.wait(settings.set('user', settings.get('user', bob.userId), bob.userId));
  expect(two.tokens.authenticate(ann.token).role).toBe('admin');
  cluster.world.heal('both');
  await cluster.run(5000);
  for (const access of [one, two]) {
    expect(() => access.tokens.authenticate(ann.token)).toThrow('revoked');
    expect(() => access.tokens.authenticate(bob.token)).toThrow('revoked');
    expect(access.users.list()).toMatchObject([{ name: 'ann', role: 'viewer' }]);
    const login = await cluster.wait(access.logins.login('ann', 'second password', 'a'));
    expect(login.role).toBe('viewer');
  }
});

it('keeps two users of one name apart', async () => {
  const cluster = await QuietCluster.started({ hosts: 2 });
  const [one, two] = [accessAt(cluster, 1), accessAt(cluster, 2)];
  cluster.world.isolate('both', 'host-1');
  const admin = await cluster.wait(one.users.create({ name: 'ann', role: 'admin', password }));
  await cluster.wait(two.users.create({ name: 'Ann', role: 'viewer', password: 'other password' }));
  cluster.world.heal('both');
  await cluster.run(5000);
  const roleBy = async (text: string) =>
    (await cluster.wait(two.logins.login('ann', text, 'a'))).role;
  expect(two.users.list().map(({ duplicate }) => duplicate)).toEqual([true, true]);
  expect([await roleBy(password), await roleBy('other password')]).toEqual(['admin', 'viewer']);
  await expect(two.users.setRole('ann', 'admin')).rejects.toThrow(admin.id);
  await cluster.wait(two.users.setPassword(admin.id, 'other password'));
  expect(await roleBy('other password')).toBe('viewer');
  await cluster.wait(two.users.remove(admin.id));
  expect(one.users.list()).toMatchObject([{ name: 'Ann', duplicate: false }]);
});

it('admits nobody while the settings are damaged, and drops expired tokens from them', async () => {
  const cluster = await QuietCluster.started({ hosts: 2 });
  const first = accessAt(cluster, 1);
  await cluster.wait(first.setEnabled(true));
  await cluster.wait(first.users.create({ name: 'ann', role: 'admin', password }));
  const request = { name: 'short-lived', user: 'ann', lifetimeMs: 10_000 };
  const { token } = await cluster.wait(first.tokens.create(null, request));
  for (const machine of cluster.machines) machine.crash();
  cluster.machine('host-1').virtual.config.settingsFile = '{';
  await cluster.machine('host-1').boot();
  const access = accessAt(cluster, 1);
  expect(access.port()).toBeNull();
  expect(() => access.tokens.authenticate(token)).toThrow('damaged');
  await expect(access.logins.login('ann', password, 'a')).rejects.toThrow('damaged');
  await cluster.machine('host-2').boot();
  await cluster.run(3000);
  expect(access.tokens.authenticate(token).user).toBe('ann');
  await cluster.run(20_000);
  expect(() => access.tokens.authenticate(token)).toThrow('expired');
  for (const { virtual } of cluster.machines) {
    expect(virtual.config.settingsFile).toContain('ann');
    expect(virtual.config.settingsFile).not.toContain('short-lived');
  }
});

async function withSecondFactor() {
  const cluster = await QuietCluster.started({ hosts: 2 });
  const [one, two] = [accessAt(cluster, 1), accessAt(cluster, 2)];
  await cluster.wait(one.users.create({ name: 'ann', role: 'admin', password }));
  const enrol = { secret: 'A', code: '1' };
  const { recoveryCodes = [] } = await cluster.wait(
    one.logins.login('ann', password, 'a', { enrol }),
  );
  const attempt = ({ logins }: Access, code: string): Promise<string> =>
    logins.login('ann', password, unique(), { code }).then(() => 'ok', String);
  return { cluster, one, two, recoveryCodes, attempt };
}

it('accepts a code once on all hosts, also at the same moment', async () => {
  const { cluster, one, two, recoveryCodes, attempt } = await withSecondFactor();
  for (const code of ['2', recoveryCodes[0]!]) {
    expect(await cluster.wait(attempt(one, code))).toBe('ok');
    expect(await cluster.wait(attempt(two, code))).toContain('already used');
  }
  for (const [delayMs, code] of ['3', '4', '5', ...recoveryCodes.slice(1)].entries()) {
    const early = [attempt(one, code), attempt(one, code)];
    await cluster.run(delayMs);
    const results = await cluster.wait(Promise.all([...early, attempt(two, code)]));
    expect(results.filter((result) => result === 'ok').length).toBeLessThan(2);
    expect(results.join()).toContain('already used');
  }
});

it('limits wrong codes on all hosts together, but not recovery codes', async () => {
  const { cluster, one, two, recoveryCodes, attempt } = await withSecondFactor();
  for (let count = 0; count < 10; count += 1) {
    expect(await cluster.wait(attempt(count % 2 ? one : two, 'x'))).toContain('code is wrong');
  }
  expect(await cluster.wait(attempt(accessAt(cluster, 1), '2'))).toContain('too many wrong codes');
  expect(await cluster.wait(attempt(two, recoveryCodes[0]!))).toBe('ok');
});

it('ends a login that a partition has let in without a second factor', async () => {
  const { cluster, one, two } = await withSecondFactor();
  await cluster.wait(one.factors.reset('ann'));
  cluster.world.isolate('both', 'host-1');
  await cluster.wait(one.factors.setRequired(true));
  const { token } = await cluster.wait(two.logins.login('ann', password, 'a'));
  cluster.world.heal('both');
  await cluster.run(5000);
  expect(() => two.tokens.authenticate(token)).toThrow('revoked');
});

it('shares a single sign-on and its revocation between hosts', async () => {
  const cluster = await QuietCluster.started({ hosts: 2 });
  const [one, two] = [accessAt(cluster, 1), accessAt(cluster, 2)];
  await cluster.wait(
    one.sso.configure({
      issuer: 'https://id.invalid',
      clientId: 'c',
      groups: { viewer: ['staff'] },
    }),
  );
  const { token } = await cluster.wait(
    two.sso.finishInBrowser({ origin: '', secret: '' }, '', 'a'),
  );
  expect(one.tokens.authenticate(token)).toMatchObject({ user: 'sso:alice', role: 'viewer' });
  await cluster.wait(one.users.remove('sso:alice'));
  expect(() => two.tokens.authenticate(token)).toThrow('revoked');
});
