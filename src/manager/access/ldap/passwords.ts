// Checks a password with the directory: a search for the account, and a bind as that account. Its limits are apart from
// those of local users, so that retries against a failed directory keep no local admin out.

import { HoldfastError } from '../../../model/errors.ts';
import { foldName } from '../../../model/names.ts';
import { accessLimits } from '../../../model/settings/access.ts';
import { type LdapSetting, ldapLimits, ldapPrefix } from '../../../model/settings/ldap.ts';
import type { LdapAccount, LdapSession } from '../../../ports/ldap.ts';
import { type AccessContext, assertIntact } from '../context.ts';
import { RateLimit } from '../rate-limit.ts';
import type { User, Users } from '../users.ts';
import type { LdapAccounts, Reading } from './accounts.ts';
import type { LdapServers } from './servers.ts';

type Verdict = ReturnType<LdapAccount['checkPassword']>;

const tooMany = () => new HoldfastError('rate-limited', 'There were too many login attempts');

/** A user's name in the cluster, such as `ldap:alice`, leads to the same account after a rename. */
export async function accountsCalled(
  session: LdapSession,
  users: Users,
  typed: string,
): Promise<LdapAccount[]> {
  const id = users.named(typed)[0]?.ldapId;
  const known = id === undefined ? null : await session.accountById(id);
  if (known !== null) return [known];
  const name = typed.slice(foldName(typed).startsWith(ldapPrefix) ? ldapPrefix.length : 0).trim();
  return /^[^\p{Cc}\p{Cs}]+$/u.test(name) ? session.accountsNamed(name) : [];
}

export type LdapPasswords = ReturnType<typeof createLdapPasswords>;

export function createLdapPasswords(
  context: AccessContext,
  users: Users,
  servers: LdapServers,
  accounts: LdapAccounts,
) {
  let openLogins = 0;
  const bySource = new RateLimit(context.clock, accessLimits.loginsPerAddressPerMinute);
  /** By the account's id, which all spellings of its name share. */
  const byAccount = new RateLimit(context.clock, accessLimits.loginsPerUserPerMinute);

  async function read(
    session: LdapSession,
    ldap: LdapSetting,
    name: string,
    send: (account: LdapAccount) => Verdict,
  ): Promise<Reading | null> {
    const [account, ...namesakes] = await accountsCalled(session, users, name);
    if (!byAccount.take(account?.id ?? `name ${foldName(name)}`)) throw tooMany();
    if (account === undefined || namesakes.length > 0) return null;
    if (accounts.barOf(account) !== null) return null;
    const verdict = await send(account);
    if (verdict === 'wrong') return null;
    if (verdict === 'expired') {
      throw new HoldfastError('unauthenticated', 'Your password has expired or must be changed', {
        hint: 'Change it in the directory, and log in again.',
      });
    }
    // The bind may have waited a minute for its user. An older reading would give back access that a review has ended.
    const present = account.state === 'enabled' ? await session.accountById(account.id) : account;
    if (present === null || accounts.barOf(present) !== null) return null;
    const groups = present.state === 'enabled' ? await present.groups() : null;
    if (groups !== null) return { ldap, account, groups };
    throw new HoldfastError('forbidden', 'The cluster cannot read all of your account', {
      hint: 'An admin finds the cause with `holdfast ldap test USER`.',
    });
  }

  return {
    /** Null for a wrong name or password, and for an account that the directory bars. */
    async check(name: string, password: string, source: string): Promise<User | null> {
      assertIntact(context);
      const ldap = context.settings.get('ldap');
      if (openLogins >= ldapLimits.maxOpenLogins || !bySource.take(source)) throw tooMany();
      if (ldap === null || password === '') return null;
      openLogins += 1;
      // On the next server, a wrong password would count twice, and the user would be asked to confirm the login again.
      let isSent = false;
      const send = (account: LdapAccount): Verdict => {
        isSent = true;
        return account.checkPassword(password);
      };
      const reading = await servers
        .ask(
          ldap,
          (session) => read(session, ldap, name, send),
          () => !isSent,
        )
        .finally(() => (openLogins -= 1));
      if (reading === null || context.settings.get('ldap')?.id !== ldap.id) return null;
      return accounts.admit(reading);
    },
  };
}
