// Password checks. Each host limits the attempts by source address and by user name. Wrong passwords lock no
// account for longer than a minute, and tokens are not affected.

import { HoldfastError } from '../../model/errors.ts';
import { foldName } from '../../model/names.ts';
import { accessLimits, clusterRoles } from '../../model/settings/access.ts';
import type { LoginProof } from '../../schema/access/access.ts';
import { type AccessContext, assertIntact } from './context.ts';
import type { LdapPasswords } from './ldap/passwords.ts';
import { RateLimit } from './rate-limit.ts';
import type { SecondFactors } from './second-factors.ts';
import type { IssuedToken, TokenInfo, Tokens } from './tokens.ts';
import { assertLocal, type User, type Users } from './users.ts';

/** It has recovery codes if it has enrolled a second factor. */
export type Login = IssuedToken & { readonly recoveryCodes?: readonly string[] };

/** Somebody who has given the right password. */
interface Checked {
  readonly user: User;
  readonly passwordId: string;
}

export class Logins {
  readonly #context: AccessContext;
  readonly #users: Users;
  readonly #tokens: Tokens;
  readonly #factors: SecondFactors;
  readonly #ldap: LdapPasswords;
  readonly #bySource: RateLimit;
  readonly #byName: RateLimit;

  constructor(
    context: AccessContext,
    users: Users,
    tokens: Tokens,
    factors: SecondFactors,
    ldap: LdapPasswords,
  ) {
    this.#ldap = ldap;
    this.#factors = factors;
    this.#context = context;
    this.#users = users;
    this.#tokens = tokens;
    this.#bySource = new RateLimit(context.clock, accessLimits.loginsPerAddressPerMinute);
    this.#byName = new RateLimit(context.clock, accessLimits.loginsPerUserPerMinute);
  }

  /** The name of a local user never waits for the LDAP directory, and its password is never sent there. */
  async login(
    name: string,
    password: string,
    source: string,
    proof: LoginProof = {},
  ): Promise<Login> {
    const hasLdap = this.#context.settings.get('ldap') !== null;
    const checked = await (hasLdap && !this.#users.isLocalName(name)
      ? this.#checkInDirectory(name, password, source)
      : this.#checkLocally(name, password, source));
    if (checked === null) {
      throw new HoldfastError('unauthenticated', 'The user name or the password is wrong', {
        hint: hasLdap
          ? 'An account that is disabled, expired or locked out gets this answer too.'
          : '',
      });
    }
    const { user, passwordId } = checked;
    const { stamp, ...enrolled } = await this.#factors.pass(user.id, proof);
    const fields = { name: `from ${source}`, role: null, password: passwordId + stamp };
    const issued = await this.#tokens.issue(user, fields, accessLimits.loginLifetimeMs);
    return { ...issued, ...enrolled };
  }

  /** A token alone is not enough to take an account over. */
  async changePassword(
    caller: TokenInfo,
    change: { readonly currentPassword: string; readonly password: string },
    source: string,
  ): ReturnType<Users['setPassword']> {
    assertLocal(this.#users.find(caller.userId), 'password');
    const current = await this.#ownPassword(caller, change.currentPassword, source);
    return this.#users.setPassword(caller.userId, change.password, current);
  }

  async removeSecondFactor(
    caller: TokenInfo,
    { password, code }: { readonly password: string; readonly code: string },
    source: string,
  ): ReturnType<SecondFactors['reset']> {
    if (this.#factors.isRequired()) {
      throw new HoldfastError('conflict', 'This cluster requires a second factor', {
        hint: 'Replace yours with `holdfast second-factor enrol`.',
      });
    }
    await this.#ownPassword(caller, password, source);
    await this.#factors.pass(caller.userId, { code });
    return this.#factors.reset(caller.userId);
  }

  async #ownPassword(caller: TokenInfo, password: string, source: string): Promise<string> {
    const user = this.#users.find(caller.userId);
    if (user.ldapId === undefined) {
      assertLocal(user, 'password');
      this.#admit(user.name, source);
      const id = await this.#matchingPassword(user.id, password);
      if (id !== null) return id;
    } else {
      const checked = await this.#checkInDirectory(user.name, password, source);
      if (checked?.user.ldapId === user.ldapId) return checked.passwordId;
    }
    throw new HoldfastError('forbidden', 'The current password is wrong');
  }

  /** Of several users with this name, the password decides; if it fits more than one, the lowest role does. */
  async #checkLocally(name: string, password: string, source: string): Promise<Checked | null> {
    this.#admit(name, source);
    const rank = ({ role }: User): number => clusterRoles.indexOf(role);
    const candidates = this.#users.named(name).sort((a, b) => rank(a) - rank(b));
    // An unknown name takes as long as a wrong password.
    if (candidates.length === 0) await this.#context.secrets.checkPassword(password, null);
    for (const user of candidates) {
      const passwordId = await this.#matchingPassword(user.id, password);
      if (passwordId !== null) return { user, passwordId };
    }
    return null;
  }

  async #checkInDirectory(name: string, password: string, source: string): Promise<Checked | null> {
    const user = await this.#ldap.check(name, password, source);
    const passwordId = user && this.#users.passwordIdOf(user.id);
    return user === null || passwordId === null ? null : { user, passwordId };
  }

  #admit(name: string, source: string): void {
    assertIntact(this.#context);
    if (this.#bySource.take(source) && this.#byName.take(foldName(name))) return;
    throw new HoldfastError('rate-limited', 'There were too many login attempts');
  }

  /** Returns the id of the user's password if it is this one. */
  async #matchingPassword(user: string, password: string): Promise<string | null> {
    const stored = this.#context.settings.get('userPassword', user);
    const isRight = await this.#context.secrets.checkPassword(password, stored?.hash ?? null);
    // An admin may have reset it meanwhile, and the old one must not enrol a second factor.
    const current = this.#context.settings.get('userPassword', user);
    return isRight && stored !== null && stored.id === current?.id ? stored.id : null;
  }
}
