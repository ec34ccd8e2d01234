// One-time login links. Their secrets are kept only in the memory of the host that has made them: without a quorum,
// that is the only way to ensure that each is used once.

import { HoldfastError } from '../../model/errors.ts';
import { accessLimits } from '../../model/settings/access.ts';
import { type AccessContext, assertIntact } from './context.ts';
import { isFactorRequired, secondFactorOf } from './credentials.ts';
import type { Caller, IssuedToken, Tokens } from './tokens.ts';
import type { User, Users } from './users.ts';

/** Whom a link logs in if the owner of the socket names nobody. */
const socketUser = 'root';

interface PendingLink {
  readonly user: string;
  /** The id of the user's credential, and of the token that asked for the link. The link ends with either. */
  readonly password: string;
  readonly token: string | null;
  readonly deadlineMs: number;
}

export interface LoginLink {
  readonly secret: string;
  readonly user: User;
  readonly userCreated: boolean;
  readonly expiresAt: number;
}

export function createLoginLinks(context: AccessContext, users: Users, tokens: Tokens) {
  const { secrets, settings, clock } = context;
  /** By the digest of the secret, oldest first. */
  const pending = new Map<string, PendingLink>();

  function isValid({ user, password, token, deadlineMs }: PendingLink): boolean {
    if (clock.now() >= deadlineMs) return false;
    if (users.credentialOf(user) !== password) return false;
    if (token === null) return true;
    const asker = tokens.valid(token);
    return asker !== null && (asker.userId === user || asker.role === 'admin');
  }

  return {
    async create(caller: Caller, named?: string): Promise<LoginLink> {
      const { loginLinkLifetimeMs, maxLoginLinksPerUser } = accessLimits;
      assertIntact(context);
      const isDefault = caller === null && named === undefined;
      const userCreated = isDefault && users.named(socketUser).length === 0;
      if (userCreated) {
        await users.create({ name: socketUser, role: 'admin', password: secrets.create() });
      }
      const user = tokens.ownerFor(caller, isDefault ? socketUser : named);
      // Root on a host is exempt, so that no setting locks everybody out.
      if (caller !== null && isFactorRequired(settings) && !secondFactorOf(settings, user.id)) {
        throw new HoldfastError(
          'forbidden',
          `This cluster requires a second factor, and ${user.name} has none`,
          {
            hint: 'The user sets one up at the next login with a password.',
          },
        );
      }
      const own = [...pending].filter(([, link]) => link.user === user.id);
      for (const [digest] of own.slice(0, 1 - maxLoginLinksPerUser)) pending.delete(digest);
      const secret = secrets.create();
      pending.set(secrets.digest(secret), {
        user: user.id,
        password: users.credentialOf(user.id) ?? '',
        token: caller?.id ?? null,
        deadlineMs: clock.now() + loginLinkLifetimeMs,
      });
      const expiresAt = Math.round(clock.wallTime()) + loginLinkLifetimeMs;
      return { secret, user, userCreated, expiresAt };
    },

    async redeem(secret: string, source: string): Promise<IssuedToken> {
      assertIntact(context);
      const digest = secrets.digest(secret);
      const link = pending.get(digest);
      pending.delete(digest);
      const user = link !== undefined && isValid(link) ? users.byId(link.user) : null;
      if (link === undefined || user === null) {
        throw new HoldfastError('unauthenticated', 'This login link has expired or was used', {
          hint: 'Run `holdfast ui` for a new one.',
        });
      }
      const fields = { name: `by link from ${source}`, role: null, password: link.password };
      return tokens.issue(user, fields, accessLimits.loginLifetimeMs);
    },
  };
}
