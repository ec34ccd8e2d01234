// The users of the identity provider. One is created at the first sign-in, and found again by issuer and subject alone.

import { HoldfastError } from '../../model/errors.ts';
import {
  type Identity,
  roleOfGroups,
  type SsoSetting,
  signInLimits,
} from '../../model/settings/sign-in.ts';
import { printable } from '../../model/text/printable.ts';
import type { Claims } from '../../ports/sign-in.ts';
import { type AccessContext, newId } from './context.ts';
import { membershipsOf } from './memberships.ts';
import type { User, Users } from './users.ts';

export class SsoUsers {
  readonly #context: AccessContext;
  readonly #users: Users;

  constructor(context: AccessContext, users: Users) {
    this.#context = context;
    this.#users = users;
  }

  /** Saves the groups, which also changes the user's other logins. Throws if the user then has no role anywhere. */
  async admit(sso: SsoSetting, claims: Claims): Promise<User> {
    const { settings } = this.#context;
    const identity: Identity = { issuer: sso.issuer, subject: claims.sub };
    const groups = this.#groupsIn(sso, claims);
    const known = this.#withIdentity(identity);
    for (const { id } of known) await settings.set('userGroups', { groups }, id);
    const role = roleOfGroups(sso, groups);
    const user: User = { ...(known[0] ?? this.#newUser(sso, claims)), identity, groups, role };
    if (role === 'none' && membershipsOf(settings, user).length === 0) {
      if (claims[sso.groupsClaim] === undefined)
        throw missingClaim(sso.groupsClaim, 'groups', claims);
      const text = `No group of ${user.name} has a role in this cluster (groups: ${listed(groups)})`;
      throw new HoldfastError('forbidden', text, {
        hint: 'Ask an admin to give one of your groups a role.',
      });
    }
    if (known.length === 0) await this.#create(user, identity);
    return user;
  }

  /** Several, if the first sign-ins were in different partitions. */
  #withIdentity({ issuer, subject }: Identity): User[] {
    return [...this.#context.settings.all('user')]
      .filter(([, { identity }]) => identity?.issuer === issuer && identity.subject === subject)
      .flatMap(([id]) => this.#users.byId(id) ?? []);
  }

  /** Of too many groups, those that have a role are kept. */
  #groupsIn(sso: SsoSetting, claims: Claims): string[] {
    const grants = [...this.#context.settings.all('projectGrant').values()];
    const used = new Set([
      ...Object.values(sso.groups).flat(),
      ...grants.map(({ subject }) => subject),
    ]);
    return [...new Set([claims[sso.groupsClaim]].flat())]
      .filter((group): group is string => typeof group === 'string' && group.length <= 256)
      .sort((a, b) => Number(used.has(b)) - Number(used.has(a)))
      .slice(0, signInLimits.maxGroupsPerUser);
  }

  /** No local name has a colon. The name never changes, so that nobody can take another's in the audit log. */
  #newUser({ nameClaim }: SsoSetting, claims: Claims): Pick<User, 'id' | 'name' | 'createdAt'> {
    const claimed = claims[nameClaim];
    if (typeof claimed !== 'string' || claimed === '')
      throw missingClaim(nameClaim, 'name', claims);
    const id = newId(this.#context);
    const name = `sso:${claimed.replace(/[^\w.@+-]/g, '_').slice(0, 80)}`;
    return {
      id,
      name: this.#users.named(name).length === 0 ? name : `${name}:${id.slice(0, 6)}`,
      createdAt: Math.round(this.#context.clock.wallTime()),
    };
  }

  async #create({ id, name, groups, createdAt }: User, identity: Identity): Promise<void> {
    const { settings } = this.#context;
    const { maxSsoUsers } = signInLimits;
    if ([...settings.all('user').values()].filter((one) => one.identity).length >= maxSsoUsers) {
      const text = `A cluster has at most ${maxSsoUsers} users with single sign-on`;
      throw new HoldfastError('no-capacity', text, {
        hint: 'Ask an admin to remove former users.',
      });
    }
    await settings.set('userGroups', { groups }, id);
    await settings.set('user', { name, createdAt, identity }, id);
  }
}

function listed(texts: readonly string[]): string {
  return printable(texts.join(', ')).slice(0, 300) || 'none';
}

function missingClaim(claim: string, use: 'name' | 'groups', claims: Claims): HoldfastError {
  const text = `The identity provider sent no claim "${claim}" (claims: ${listed(Object.keys(claims).sort())})`;
  return new HoldfastError('provider-failed', text, {
    hint: `An admin can add it at the provider, or change --${use}-claim or --scopes with \`holdfast sso set\`.`,
  });
}
