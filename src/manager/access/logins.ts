// Password checks. Each host limits the attempts by source address and by user name. No account is ever locked for
// longer than a minute, and tokens are not affected.

import { HoldfastError } from '../../model/errors.ts';
import { foldName } from '../../model/names.ts';
import { accessLimits, clusterRoles } from '../../model/settings/access.ts';
import { type AccessContext, assertWritable } from './context.ts';
import { RateLimit } from './rate-limit.ts';
import type { IssuedToken, TokenInfo, Tokens } from './tokens.ts';
import type { User, Users } from './users.ts';

export class Logins {
  readonly #context: AccessContext;
  readonly #users: Users;
  readonly #tokens: Tokens;
  readonly #bySource: RateLimit;
  readonly #byName: RateLimit;

  constructor(context: AccessContext, users: Users, tokens: Tokens) {
    this.#context = context;
    this.#users = users;
    this.#tokens = tokens;
    this.#bySource = new RateLimit(context.clock, accessLimits.loginsPerAddressPerMinute);
    this.#byName = new RateLimit(context.clock, accessLimits.loginsPerUserPerMinute);
  }

  /** Of several users with this name, the password decides; if it fits more than one, the lowest role does. */
  async login(name: string, password: string, source: string): Promise<IssuedToken> {
    this.#admit(name, source);
    const rank = ({ role }: User): number => clusterRoles.indexOf(role);
    const candidates = this.#users.named(name).sort((a, b) => rank(a) - rank(b));
    // An unknown name takes as long as a wrong password.
    if (candidates.length === 0) await this.#context.secrets.checkPassword(password, null);
    for (const user of candidates) {
      const id = await this.#matchingPassword(user.id, password);
      if (id === null) continue;
      const fields = { name: `from ${source}`, role: null, password: id };
      return this.#tokens.issue(user, fields, accessLimits.loginLifetimeMs);
    }
    throw new HoldfastError('unauthenticated', 'The user name or the password is wrong', {
      todo: '',
    });
  }

  /** A token alone is not enough to take an account over. */
  async changePassword(
    caller: TokenInfo,
    change: { readonly currentPassword: string; readonly password: string },
    source: string,
  ): ReturnType<Users['setPassword']> {
    this.#admit(caller.user, source);
    const current = await this.#matchingPassword(caller.userId, change.currentPassword);
    if (current === null) {
      throw new HoldfastError('forbidden', 'The current password is wrong');
    }
    return this.#users.setPassword(caller.userId, change.password, current);
  }

  #admit(name: string, source: string): void {
    assertWritable(this.#context);
    if (this.#bySource.take(source) && this.#byName.take(foldName(name))) return;
    throw new HoldfastError('rate-limited', 'There were too many login attempts');
  }

  /** Returns the id of the user's password if it is this one. */
  async #matchingPassword(user: string, password: string): Promise<string | null> {
    const stored = this.#context.settings.get('userPassword', user);
    const isRight = await this.#context.secrets.checkPassword(password, stored?.hash ?? null);
    return isRight && stored !== null ? stored.id : null;
  }
}
