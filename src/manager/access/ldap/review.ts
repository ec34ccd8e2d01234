// Asks the directory about every user who has a login or a token. Each host does so by itself, so that it needs no master
// and no quorum, and one host that reaches a server is enough.

import { isError } from '../../../model/errors.ts';
import { joined } from '../../../model/primitives/mutex.ts';
import type { LdapSetting } from '../../../model/settings/ldap.ts';
import type { LdapSession } from '../../../ports/ldap.ts';
import type { AccessContext } from '../context.ts';
import type { Users } from '../users.ts';
import type { LdapAccounts } from './accounts.ts';
import { confirmationAgeMs, isConfirmed, ldapAccountOf } from './confirmation.ts';
import type { LdapServers } from './servers.ts';

/** Each renewal is a write on every host, so not every review makes one. */
const renewalsPerGrace = 12;

export function createLdapReview(
  context: AccessContext,
  users: Users,
  servers: LdapServers,
  accounts: LdapAccounts,
) {
  const { settings, clock } = context;
  /** The users at whom a review has failed, the latest last. They are asked about last, so that they hold up nobody. */
  const failing = new Set<string>();

  async function reviewAll(): Promise<void> {
    const ldap = settings.get('ldap');
    if (ldap === null || settings.isDamaged()) return;
    const at = Math.round(clock.wallTime());
    const tokens = [...settings.all('apiToken').values()];
    const open = new Set(
      tokens.flatMap((one) => (one.revoked || one.expiresAt <= at ? [] : one.user)),
    );
    const users: string[] = [];
    const isDue = (id: string): boolean =>
      confirmationAgeMs(context, id) > ldap.graceMs / renewalsPerGrace;
    try {
      await servers.ask(ldap, async (session) => {
        for (const id of failing) if (open.delete(id)) open.add(id);
        for (const id of open) {
          failing.delete(id);
          failing.add(id);
          if (await confirms(session, ldap, id)) users.push(id);
          failing.delete(id);
          open.delete(id);
        }
      });
    } finally {
      if (users.some(isDue) && settings.get('ldap') === ldap) await renew(users, open, at);
    }
  }

  /** One setting confirms all users. It would take their last confirmation from those who were not reached, so it waits
   * until their grace period has ended. */
  async function renew(
    users: readonly string[],
    unreached: ReadonlySet<string>,
    at: number,
  ): Promise<void> {
    const last = settings.get('ldapReview');
    const isInGrace = (id: string): boolean =>
      last?.users.includes(id) === true && isConfirmed(context, id);
    if (![...unreached].some(isInGrace)) await settings.set('ldapReview', { at, users });
  }

  async function confirms(session: LdapSession, ldap: LdapSetting, id: string): Promise<boolean> {
    const user = users.byId(id);
    const stored = ldapAccountOf(settings, id);
    if (user?.ldapId === undefined || stored === null) return false;
    const account = await session.accountById(user.ldapId);
    const groups = account?.state === 'enabled' ? await account.groups() : null;
    // A login or another host may have a newer answer, or the question may have changed.
    if (ldapAccountOf(settings, id) !== stored || settings.get('ldap') !== ldap) return false;
    const bar = account
      ? accounts.barOf(account)
      : 'was deleted, or is outside the base DN or the user filter';
    if (bar !== null) await accounts.endAccess(user, bar);
    else if (account && groups) await accounts.update(user, { ldap, account, groups });
    return groups !== null && ldapAccountOf(settings, id) !== null;
  }

  return {
    /** Joins a review that is still running. A directory that fails changes nothing. */
    run: joined(() =>
      reviewAll().catch((error: unknown) => {
        // `conflict`: the password has changed, and the next review has the new one.
        if (!isError(error, 'provider-failed') && !isError(error, 'conflict')) throw error;
      }),
    ),
  };
}
