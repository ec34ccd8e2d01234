// Bearer tokens, as cluster settings. Only the digest of a token's secret is stored. A token grants nothing by itself:
// its user and that user's role are looked up at each use.

import { HoldfastError } from '../../model/errors.ts';
import { advise, option } from '../../model/facts/action.ts';
import {
  accessLimits,
  type ClusterRole,
  includesRole,
  type StoredToken,
} from '../../model/settings/access.ts';
import type { ClusterSettings, SettingWrite } from '../../model/settings/settings.ts';
import { isExternal } from '../../model/settings/sign-in.ts';
import type { ApiTokenReply, TokenRequestBody } from '../../schema/access/access.ts';
import { type AccessContext, assertIntact, newId } from './context.ts';
import { isConfirmed, ldapAccountOf } from './ldap/confirmation.ts';
import { membershipsOf } from './memberships.ts';
import { RateLimit } from './rate-limit.ts';
import type { User, Users } from './users.ts';

export type TokenInfo = ApiTokenReply;

export type IssuedToken = TokenInfo & SettingWrite & { readonly token: string };

/** Who makes a request: the holder of a token, or with null the owner of the host's socket. */
export type Caller = TokenInfo | null;

const prefix = 'holdfast-api-v1';
const isAdmin = (caller: Caller): boolean => caller === null || caller.role === 'admin';

function maySee(caller: Caller, { id, userId }: TokenInfo): boolean {
  // The token of one project must not learn of its user's others.
  if (caller?.kind === 'api' && caller.role === 'none') return id === caller.id;
  return isAdmin(caller) || userId === caller?.userId;
}

export class Tokens {
  readonly #context: AccessContext;
  readonly #users: Users;
  /** The users of the tokens that are being saved, by token id. */
  readonly #issuing = new Map<string, string>();
  /** Each new credential is an event, so without a limit a viewer could fill the audit log. */
  readonly #requests: RateLimit;

  constructor(context: AccessContext, users: Users) {
    this.#context = context;
    this.#users = users;
    this.#requests = new RateLimit(context.clock, accessLimits.credentialsPerUserPerMinute);
  }

  /** Throws `unauthenticated` unless the token is valid now. */
  authenticate(token: string): TokenInfo {
    const { settings, secrets } = this.#context;
    assertIntact(this.#context);
    const [start, id = '', secret = '', ...rest] = token.split('.');
    // The time that this comparison takes reveals only the digest, which does not help to find the secret.
    const isGenuine = settings.get('apiToken', id)?.digest === secrets.digest(secret);
    const info = start === prefix && rest.length === 0 && isGenuine ? this.#unended(id) : null;
    if (info === null)
      throw new HoldfastError('unauthenticated', 'The token is invalid, expired or revoked');
    if (!this.#isSuspended(info.userId)) return info;
    const text = `The LDAP directory has not confirmed the account of ${info.user} for too long`;
    throw new HoldfastError('unauthenticated', text, {
      hint: 'The token works again when the directory does. Local users can still log in.',
    });
  }

  /** Null if the token is unknown, has ended or is suspended. */
  valid(id: string): TokenInfo | null {
    const info = this.#unended(id);
    return info === null || this.#isSuspended(info.userId) ? null : info;
  }

  #isSuspended(user: string): boolean {
    const isOfLdap = this.#context.settings.get('user', user)?.ldapId !== undefined;
    return isOfLdap && !isConfirmed(this.#context, user);
  }

  #unended(id: string): TokenInfo | null {
    const { settings, clock } = this.#context;
    const token = settings.get('apiToken', id);
    if (token === null || token.revoked || clock.wallTime() >= token.expiresAt) return null;
    // A login that a fast clock has dated would last for as long as that was wrong.
    const isPostdated = token.createdAt - clock.wallTime() > accessLimits.loginLifetimeMs;
    if (token.password !== null && isPostdated) return null;
    const credential = this.#users.credentialOf(token.user);
    if (token.password !== null && token.password !== credential) return null;
    const user = this.#users.byId(token.user);
    if (user?.ldapId !== undefined && ldapAccountOf(settings, user.id) === null) return null;
    return user === null ? null : infoOf(settings, id, token, user);
  }

  /** An admin sees the tokens of all users. */
  list(caller: Caller): TokenInfo[] {
    return [...this.#context.settings.all('apiToken').keys()]
      .flatMap((id) => this.#unended(id) ?? [])
      .filter((token) => maySee(caller, token))
      .sort((a, b) => a.createdAt - b.createdAt);
  }

  async create(caller: Caller, request: TokenRequestBody): Promise<IssuedToken> {
    const { name, role = null, lifetimeMs = accessLimits.defaultTokenLifetimeMs } = request;
    assertIntact(this.#context);
    const user = this.ownerFor(caller, request.user);
    if (request.project !== undefined) {
      const project = this.#projectFor(user, request.project, role);
      return this.issue(user, { name, role: 'none', project, password: null }, lifetimeMs);
    }
    const held = [user, ...membershipsOf(this.#context.settings, user)];
    if (role !== null && !held.some((one) => includesRole(one.role, role))) {
      const text = user.role === 'none' ? `lacks the role ${role}` : `is ${user.role}, not ${role}`;
      throw new HoldfastError('forbidden', `User ${user.name} ${text}`);
    }
    return this.issue(user, { name, role, password: null }, lifetimeMs);
  }

  async issue(
    user: User,
    fields: Pick<StoredToken, 'name' | 'role' | 'password' | 'project'>,
    lifetimeMs: number,
  ): Promise<IssuedToken> {
    const { settings, secrets, clock } = this.#context;
    this.#assertBelowLimits(user);
    const id = newId(this.#context);
    const secret = secrets.create();
    const createdAt = Math.round(clock.wallTime());
    const stored: StoredToken = {
      ...fields,
      user: user.id,
      digest: secrets.digest(secret),
      revoked: false,
      createdAt,
      expiresAt: createdAt + lifetimeMs,
    };
    this.#issuing.set(id, user.id);
    const written = await settings
      .set('apiToken', stored, id)
      .finally(() => this.#issuing.delete(id));
    return {
      ...infoOf(settings, id, stored, user),
      ...written,
      token: `${prefix}.${id}.${secret}`,
    };
  }

  async revoke(caller: Caller, id: string): Promise<TokenInfo & SettingWrite> {
    const { settings } = this.#context;
    assertIntact(this.#context);
    const stored = settings.get('apiToken', id);
    const user = stored && this.#users.byId(stored.user);
    // Whatever its dates say: if the cluster's time is wrong, it may become valid later.
    const info =
      stored?.revoked === false && user !== null ? infoOf(settings, id, stored, user) : null;
    if (stored === null || info === null || !maySee(caller, info)) {
      throw new HoldfastError('unknown-token', 'There is no valid token with this id');
    }
    if (caller?.kind === 'api' && !isAdmin(caller) && caller.id !== id) {
      throw new HoldfastError('forbidden', 'An API token can revoke only itself', {
        hint: 'Log in with your password.',
      });
    }
    return { ...info, ...(await settings.set('apiToken', { ...stored, revoked: true }, id)) };
  }

  async revokeAllOf(user: string): Promise<void> {
    const { settings } = this.#context;
    for (const [id, token] of settings.all('apiToken')) {
      if (token.user === user && !token.revoked)
        await settings.set('apiToken', { ...token, revoked: true }, id);
    }
  }

  /** The user for whom the caller may have a new credential. */
  ownerFor(caller: Caller, named: string | undefined): User {
    const user = this.#permittedOwner(caller, named);
    if (this.#isSuspended(user.id)) {
      const text = `The LDAP directory has not confirmed the account of ${user.name} lately`;
      throw new HoldfastError('conflict', text, { hint: 'The user must log in first.' });
    }
    if (user.identity === undefined) return user;
    // The cluster does not learn when the provider disables an account, so nothing may outlast the login.
    const text = `${user.name} uses single sign-on, and so cannot have API tokens or login links`;
    throw new HoldfastError('forbidden', text, {
      hint: 'In a browser, sign in on the login page. For a program, an admin can create a local user with a token.',
    });
  }

  #permittedOwner(caller: Caller, named: string | undefined): User {
    if (caller === null || isAdmin(caller)) {
      const owner = named ?? caller?.userId;
      if (owner !== undefined) return this.#users.find(owner);
      throw new HoldfastError('bad-request', 'A token needs a user', {
        hint: advise`Name one with ${option('user', '--user')}.`,
      });
    }
    // Otherwise a token could outlive its own expiry and revocation, or shed its lower role.
    if (caller.kind === 'api') {
      throw new HoldfastError('forbidden', 'An API token cannot create tokens or login links', {
        hint: 'Log in with your password.',
      });
    }
    if (named !== undefined && named !== caller.user && named !== caller.userId) {
      throw new HoldfastError(
        'forbidden',
        'Only an admin can create a token or link for another user',
      );
    }
    if (!this.#requests.take(caller.userId)) {
      throw new HoldfastError('rate-limited', 'You have asked for too many tokens and login links');
    }
    return this.#users.find(caller.userId);
  }

  #projectFor(
    user: User,
    name: string,
    role: ClusterRole | null,
  ): NonNullable<StoredToken['project']> {
    const { settings } = this.#context;
    const id = settings.get('project', name)?.id ?? '';
    const project = { id, role: role === 'viewer' ? role : 'operator' } as const;
    const [held] = membershipsOf(settings, user, { role: 'none', project });
    if (held !== undefined && includesRole(held.role, role ?? 'viewer')) return project;
    const lacks = role === null ? 'has no role' : `lacks the role ${role}`;
    throw new HoldfastError('forbidden', `User ${user.name} ${lacks} in a project named ${name}`);
  }

  #assertBelowLimits(user: User): void {
    const { maxTokensPerUser } = accessLimits;
    // The users of a provider or directory must leave room for a local admin.
    const maxTokens = accessLimits.maxTokens - (isExternal(user) ? maxTokensPerUser : 0);
    const stored = [...this.#context.settings.all('apiToken').values()];
    const owners = [...stored.map((token) => token.user), ...this.#issuing.values()];
    const own = owners.filter((id) => id === user.id).length;
    if (own < maxTokensPerUser && owners.length < maxTokens) return;
    const text =
      own < maxTokensPerUser
        ? `The cluster has ${maxTokens} tokens and logins`
        : `User ${user.name} has ${maxTokensPerUser} tokens and logins`;
    throw new HoldfastError('no-capacity', `${text}, which is the limit`, {
      hint: 'Each counts until it expires, even if it was revoked. Scripts should reuse one token.',
    });
  }
}

function infoOf(settings: ClusterSettings, id: string, token: StoredToken, user: User): TokenInfo {
  const { name, createdAt, expiresAt } = token;
  const role = token.role !== null && includesRole(user.role, token.role) ? token.role : user.role;
  const kind = token.password === null ? 'api' : 'login';
  const projects = membershipsOf(settings, user, token);
  return {
    id,
    name,
    kind,
    user: user.name,
    userId: user.id,
    role,
    groups: user.groups,
    projects,
    createdAt,
    expiresAt,
  };
}
