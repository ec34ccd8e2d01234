// Users, as cluster settings. A user is three entries under a random id: name, role and password. A change of one thus
// never undoes a change of another that was made in a different partition. Two partitions can each create a user of the
// same name; these stay two users.

import { HoldfastError } from '../../model/errors.ts';
import { action, advise } from '../../model/facts/action.ts';
import { foldName } from '../../model/names.ts';
import { tally } from '../../model/primitives/totals.ts';
import { accessLimits, type ClusterRole, clusterRoles } from '../../model/settings/access.ts';
import { assertRoom, changedMeanwhile } from '../../model/settings/editor.ts';
import { ldapPrefix } from '../../model/settings/ldap.ts';
import type { SettingWrite } from '../../model/settings/settings.ts';
import { isExternal, isSameIssuer, roleOfGroups } from '../../model/settings/sign-in.ts';
import type { UserReply } from '../../schema/access/access.ts';
import { type AccessContext, assertIntact, newId } from './context.ts';
import { factorStamp, secondFactorOf } from './credentials.ts';
import { ldapAccountOf } from './ldap/confirmation.ts';

export type User = Omit<UserReply, 'duplicate' | 'secondFactor'>;

type UserChange = UserReply & SettingWrite;

/** `what` is something that only local users have. */
export function assertLocal(user: User, what: string): void {
  if (!isExternal(user)) return;
  const origin = user.identity ? 'identity provider' : 'LDAP directory';
  throw new HoldfastError('conflict', `The ${what} of ${user.name} comes from the ${origin}`);
}

export class Users {
  readonly #context: AccessContext;

  constructor(context: AccessContext) {
    this.#context = context;
  }

  /** Null also if the role has not arrived yet, or is one of a newer release. */
  byId(id: string): User | null {
    const { settings } = this.#context;
    const user = settings.get('user', id);
    if (user?.ldapId !== undefined) {
      const { name, createdAt, ldapId } = user;
      const ldap = settings.get('ldap');
      const member = { ldapId, groups: ldapAccountOf(settings, id)?.groups ?? [] };
      const role = ldap ? roleOfGroups(ldap.groups, member) : 'none';
      return { id, name, role, createdAt, ...member };
    }
    if (user?.identity !== undefined) {
      const { name, createdAt, identity } = user;
      const sso = settings.get('singleSignOn');
      const isCurrent = sso !== null && isSameIssuer(sso.issuer, identity.issuer);
      const stored = isCurrent ? settings.get('userGroups', id) : null;
      const groups = stored?.groups ?? [];
      return {
        id,
        name,
        role: sso ? roleOfGroups(sso.groups, { groups }) : 'none',
        groups,
        createdAt,
        identity,
      };
    }
    const role = clusterRoles.find((one) => one === settings.get('userRole', id)?.role);
    if (user === null || role === undefined) return null;
    const groups = settings.get('userGroups', id)?.groups ?? [];
    return { id, name: user.name, role, groups, createdAt: user.createdAt };
  }

  /** The id of all that the user logs in with. A login or link records it, and ends when it changes. */
  credentialOf(id: string): string | null {
    const { settings } = this.#context;
    if (settings.get('user', id)?.identity) return settings.get('singleSignOn')?.id ?? null;
    const password = this.passwordIdOf(id);
    return password && password + factorStamp(settings, id);
  }

  /** Changes with the user's password, also with one in the LDAP directory. */
  passwordIdOf(id: string): string | null {
    const { settings } = this.#context;
    const account = ldapAccountOf(settings, id);
    if (account !== null) return account.setting + account.passwordStamp;
    return settings.get('userPassword', id)?.id ?? null;
  }

  isLocalName(name: string): boolean {
    return this.named(name.trim()).some((user) => !isExternal(user));
  }

  /** The user whom a failed login has probably meant. Only for the audit log. */
  claimedBy(name: string): User | undefined {
    const withoutDomain = name.replace(/^.*\\|@.*$/g, '');
    return [name, ldapPrefix + name, ldapPrefix + withoutDomain].flatMap((one) =>
      this.named(one),
    )[0];
  }

  named(name: string): User[] {
    return [...this.#context.settings.all('user')]
      .filter(([, user]) => foldName(user.name) === foldName(name))
      .flatMap(([id]) => this.byId(id) ?? []);
  }

  list(): UserReply[] {
    const users = [...this.#context.settings.all('user').keys()].flatMap(
      (id) => this.byId(id) ?? [],
    );
    const counts = tally(users.map(({ name }) => foldName(name)));
    return users
      .map((user) => this.info(user, counts.get(foldName(user.name)) !== 1))
      .sort((a, b) => (a.name === b.name ? a.createdAt - b.createdAt : a.name < b.name ? -1 : 1));
  }

  find(nameOrId: string): User {
    const byId = this.byId(nameOrId);
    if (byId !== null) return byId;
    const [user, ...others] = this.named(nameOrId);
    if (user === undefined) throw new HoldfastError('unknown-user', `There is no user ${nameOrId}`);
    if (others.length === 0) return user;
    const ids = [user, ...others].map(({ id }) => id).join(', ');
    throw new HoldfastError('conflict', `Several users are named ${nameOrId}: ${ids}`, {
      hint: advise`Give the id instead of the name. ${action('GET /v1/users')} shows them.`,
    });
  }

  async create(request: {
    name: string;
    role: ClusterRole;
    password: string;
  }): Promise<UserChange> {
    const { name, role, password } = request;
    const { settings, clock } = this.#context;
    assertIntact(this.#context);
    const hashed = await this.#hashed(password);
    return settings.edit(async (set) => {
      if (this.named(name).length > 0) {
        throw new HoldfastError('name-in-use', `User ${name} already exists`);
      }
      const local = [...settings.all('user').values()].filter((user) => !isExternal(user));
      assertRoom(local.length, accessLimits.maxUsers, 'users');
      const id = newId(this.#context);
      const createdAt = Math.round(clock.wallTime());
      // The name comes last: until then, there is no user.
      await set('userPassword', hashed, id);
      await set('userRole', { role }, id);
      const written = await set('user', { name, createdAt }, id);
      return { ...this.info({ id, name, role, groups: [], createdAt }), ...written };
    });
  }

  /** `keepsAdmin` is for a caller who is logged in. One at a host's socket needs no user. */
  async setRole(nameOrId: string, role: ClusterRole, keepsAdmin = false): Promise<UserChange> {
    assertIntact(this.#context);
    const user = this.find(nameOrId);
    assertLocal(user, 'role');
    const edit = () => {
      if (keepsAdmin && role !== 'admin') this.#assertNotLastAdmin(user);
      return { role };
    };
    const written = await this.#context.settings.change('userRole', edit, user.id);
    return { ...this.info({ ...user, role }), ...written };
  }

  #assertNotLastAdmin({ id, name }: User): void {
    const admins = this.list().filter(({ role }) => role === 'admin');
    if (admins.length !== 1 || admins[0]?.id !== id) return;
    throw new HoldfastError('conflict', `${name} is the only admin`, {
      hint: 'Make another user an admin first.',
    });
  }

  /** Ends the user's logins. API tokens stay valid. `replaces` is the id of the password that the caller has shown. */
  async setPassword(nameOrId: string, password: string, replaces?: string): Promise<UserChange> {
    assertIntact(this.#context);
    const user = this.find(nameOrId);
    assertLocal(user, 'password');
    const { settings } = this.#context;
    const hashed = await this.#hashed(password);
    return settings.edit(async (set) => {
      // Hashing takes a while, and an admin may have reset the password to lock this caller out.
      if (replaces !== undefined && settings.get('userPassword', user.id)?.id !== replaces)
        throw changedMeanwhile('The password');
      return { ...this.info(user), ...(await set('userPassword', hashed, user.id)) };
    });
  }

  /** The removal is final, and ends all tokens of the user. */
  async remove(nameOrId: string, keepsAdmin = false): Promise<UserChange> {
    const { settings } = this.#context;
    assertIntact(this.#context);
    return settings.edit(async (set) => {
      const user = this.info(this.find(nameOrId));
      if (keepsAdmin) this.#assertNotLastAdmin(user);
      const written = await set('user', null, user.id);
      await set('userPassword', null, user.id);
      if (user.secondFactor) await set('secondFactor', null, user.id);
      if (user.identity) await settings.set('userGroups', null, user.id);
      if (user.ldapId) await settings.set('ldapAccount', null, user.id);
      return { ...user, ...written };
    });
  }

  async #hashed(password: string): Promise<{ id: string; hash: string }> {
    const { minPasswordLength: min, maxPasswordLength: max } = accessLimits;
    if (password.length < min || password.length > max) {
      throw new HoldfastError('bad-request', `A password must have ${min} to ${max} characters`);
    }
    return { id: newId(this.#context), hash: await this.#context.secrets.hashPassword(password) };
  }

  info(user: User, isDuplicate = this.named(user.name).length > 1): UserReply {
    const secondFactor = secondFactorOf(this.#context.settings, user.id) !== null;
    return { ...user, secondFactor, duplicate: isDuplicate };
  }
}
