// The cluster's users for the accounts of a directory. One is created at the first login, and found again by the account's
// id alone.

import { type LdapSetting, ldapPrefix } from '../../../model/settings/ldap.ts';
import { roleOfGroups } from '../../../model/settings/sign-in.ts';
import type { LdapAccount } from '../../../ports/ldap.ts';
import type { AccessContext } from '../context.ts';
import { secondFactorOf } from '../credentials.ts';
import {
  assertRoomForExternalUser,
  hasAnyRole,
  keptGroups,
  lacksRole,
  newExternalUser,
} from '../external-users.ts';
import type { Tokens } from '../tokens.ts';
import type { User, Users } from '../users.ts';
import { ldapAccountOf } from './confirmation.ts';

/** What a server has said about an account that may be used. */
export interface Reading {
  readonly ldap: LdapSetting;
  readonly account: LdapAccount;
  readonly groups: readonly string[];
}

/** Without their DNs. */
export const groupNames = (groups: readonly string[]): string[] =>
  groups.filter((group) => !group.includes('='));

export class LdapAccounts {
  readonly #context: AccessContext;
  readonly #users: Users;
  readonly #tokens: Tokens;

  constructor(context: AccessContext, users: Users, tokens: Tokens) {
    this.#context = context;
    this.#users = users;
    this.#tokens = tokens;
  }

  /** Why the directory bars the account, if it does. */
  barOf({ state, expiresAt }: LdapAccount): string | null {
    if (state === 'disabled') return 'is disabled';
    return expiresAt !== null && expiresAt <= this.#context.clock.wallTime() ? 'has expired' : null;
  }

  /** The account's user, with the roles of these groups. Nothing is saved. */
  userFor({ ldap, account, groups }: Reading, known = this.#known(account)): User {
    const ldapId = account.id;
    const member = {
      ldapId,
      groups: keptGroups(this.#context.settings, ldap.groups, { ldapId, groups }),
    };
    const user = known ?? newExternalUser(this.#context, this.#users, ldapPrefix, account.name);
    return { ...user, ...member, role: roleOfGroups(ldap.groups, member) };
  }

  /** For somebody who has given the right password. Throws if the user has no role anywhere. */
  async admit(reading: Reading): Promise<User> {
    const { settings } = this.#context;
    // Another host may know of a second factor.
    await settings.catchUp();
    const known = this.#known(reading.account);
    const wanted = this.userFor(reading, known);
    if (!hasAnyRole(settings, wanted)) {
      if (known !== undefined) await this.update(known, reading);
      throw lacksRole(wanted.name, groupNames(reading.groups));
    }
    const user = known === undefined ? await this.#create(reading) : wanted;
    // What the user had before losing access must not work again.
    if (ldapAccountOf(settings, user.id) === null) await this.#tokens.revokeAllOf(user.id);
    await this.#save(user, reading);
    return user;
  }

  /** Saves what has changed in the directory. Only a login gives access back. */
  async update(known: User, reading: Reading): Promise<void> {
    const { settings } = this.#context;
    const stored = ldapAccountOf(settings, known.id);
    if (stored === null) return;
    const user = this.userFor(reading, known);
    const hasLeft = stored.groups.some((group) => !reading.groups.includes(group));
    // A slip in the cluster's own roles can be undone, so that alone revokes nothing.
    if (hasLeft && !hasAnyRole(settings, user))
      return this.endAccess(user, 'is no longer in a group that has a role');
    const hasJoined = user.groups.some((group) => !stored.groups.includes(group));
    if (hasLeft || hasJoined || stored.passwordStamp !== reading.account.passwordStamp)
      await this.#save(user, reading);
  }

  async endAccess({ id, name }: User, reason: string): Promise<void> {
    const { settings, self, clock, addEvent } = this.#context;
    // First, so that no token makes another meanwhile.
    await settings.set('ldapAccount', null, id);
    const text = `The logins and API tokens of ${name} have ended: the account ${reason}`;
    addEvent({ at: clock.wallTime(), host: self, type: 'ldap.accessEnded', text });
    await this.#tokens.revokeAllOf(id);
  }

  /** First logins in two partitions make two users. One with a second factor then counts, or else the older. */
  #known(account: LdapAccount): User | undefined {
    const { settings } = this.#context;
    const rank = ({ id }: User): number => Number(secondFactorOf(settings, id) === null);
    return [...settings.all('user')]
      .flatMap(([id, { ldapId }]) => (ldapId === account.id ? (this.#users.byId(id) ?? []) : []))
      .sort((a, b) => rank(a) - rank(b) || a.createdAt - b.createdAt)[0];
  }

  #create(reading: Reading): Promise<User> {
    const { settings } = this.#context;
    return settings.edit(async (set) => {
      const user = this.userFor(reading);
      const { id, name, createdAt } = user;
      if (settings.get('user', id) !== null) return user;
      assertRoomForExternalUser(settings);
      await set('user', { name, createdAt, ldapId: reading.account.id }, id);
      return user;
    });
  }

  async #save({ id, groups }: User, { ldap, account: { passwordStamp } }: Reading): Promise<void> {
    const { settings, clock } = this.#context;
    const confirmedAt = Math.round(clock.wallTime());
    await settings.set('ldapAccount', { setting: ldap.id, groups, passwordStamp, confirmedAt }, id);
  }
}
