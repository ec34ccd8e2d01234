// The users of the identity provider. One is created at the first sign-in, and found again by issuer and subject alone.

import { HoldfastError } from '../../model/errors.ts';
import {
  type Identity,
  isSameIssuer,
  roleOfGroups,
  type SsoSetting,
} from '../../model/settings/sign-in.ts';
import type { Claims } from '../../ports/sign-in.ts';
import type { AccessContext } from './context.ts';
import {
  assertRoomForExternalUser,
  hasAnyRole,
  keptGroups,
  lacksRole,
  listed,
  newExternalUser,
} from './external-users.ts';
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
    const role = roleOfGroups(sso.groups, { groups });
    const user: User = { ...(known[0] ?? this.#newUser(sso, claims)), identity, groups, role };
    const isRefused = !hasAnyRole(settings, user);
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
      throw lacksRole(user.name, groups);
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

  #groupsIn(sso: SsoSetting, claims: Claims): string[] {
    if (isUnverified(sso.groupsClaim, claims)) return [];
    const groups = [claims[sso.groupsClaim]].flat().filter((group) => typeof group === 'string');
    return keptGroups(this.#context.settings, sso.groups, { groups });
  }

  #newUser({ nameClaim }: SsoSetting, claims: Claims): Pick<User, 'id' | 'name' | 'createdAt'> {
    const claimed = claims[nameClaim];
    if (typeof claimed !== 'string' || claimed === '')
      throw missingClaim(nameClaim, 'name', claims);
    return newExternalUser(this.#context, this.#users, 'sso:', claimed);
  }

  async #create({ id, name, groups, createdAt }: User, identity: Identity): Promise<void> {
    const { settings } = this.#context;
    assertRoomForExternalUser(settings);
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

function missingClaim(claim: string, use: 'name' | 'groups', claims: Claims): HoldfastError {
  const text = `The identity provider sent no claim "${claim}" (claims: ${listed(Object.keys(claims).sort())})`;
  return new HoldfastError('provider-failed', text, {
    hint: `An admin can add it at the provider, or change --${use}-claim or --scopes with \`holdfast sso set\`.`,
  });
}
