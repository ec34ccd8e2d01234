// The users of the identity provider. One is created at the first sign-in, and found again by issuer and subject alone.

import { HoldfastError } from '../../model/errors.ts';
import {
  type Identity,
  isSameIssuer,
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
    const role = roleOfGroups(sso, groups);
    const user: User = { ...(known[0] ?? this.#newUser(sso, claims)), identity, groups, role };
    const isRefused = role === 'none' && membershipsOf(settings, user).length === 0;
    // The provider has not said that the user has left a group, so the other logins keep theirs.
    if (isRefused && isWithheld(sso.groupsClaim, claims)) throw withheldGroups(sso, user);
    for (const { id } of known) await settings.set('userGroups', { groups }, id);
    if (isRefused) {
      if (isUnverified(sso.groupsClaim, claims)) {
        const text = `The identity provider has not verified the e-mail address of ${user.name}`;
        throw new HoldfastError('forbidden', text);
      }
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

  /**
   * Several, if the first sign-ins were in different partitions, or if an older release saw two spellings of the issuer.
   * The oldest comes first, unless one with the present spelling has grants of its own.
   */
  #withIdentity({ issuer, subject }: Identity): User[] {
    const { settings } = this.#context;
    const isInUse = (user: User): boolean =>
      user.identity?.issuer === issuer &&
      membershipsOf(settings, { ...user, groups: [] }).length > 0;
    return [...settings.all('user')]
      .filter(
        ([, { identity }]) =>
          identity?.subject === subject && isSameIssuer(identity.issuer, issuer),
      )
      .flatMap(([id]) => this.#users.byId(id) ?? [])
      .sort((a, b) => Number(isInUse(b)) - Number(isInUse(a)) || a.createdAt - b.createdAt);
  }

  /** Of too many groups, those that have a role are kept. */
  #groupsIn(sso: SsoSetting, claims: Claims): string[] {
    if (isUnverified(sso.groupsClaim, claims)) return [];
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
    await settings.change('user', () => ({ name, createdAt, identity }), id);
  }
}

/** Where a provider has no groups, each address serves as one. Some providers let users enter any address. */
function isUnverified(claim: string, claims: Claims): boolean {
  return claim === 'email' && String(claims['email_verified']) === 'false';
}

/** Whether the provider only says where the claim can be fetched (OpenID Connect Core, section 5.6.2). */
function isWithheld(claim: string, claims: Claims): boolean {
  return claims[claim] === undefined && Object.hasOwn(claims['_claim_names'] ?? {}, claim);
}

function withheldGroups({ groupsClaim }: SsoSetting, { name }: User): HoldfastError {
  const text = `The identity provider sent only a reference to the claim "${groupsClaim}" of ${name}, as Entra ID does for a member of more than 200 groups`;
  return new HoldfastError('provider-failed', text, {
    hint: 'An admin can have the provider send only the groups that are assigned to the application.',
  });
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
