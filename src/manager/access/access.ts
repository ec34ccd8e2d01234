// Access control for the API over HTTPS: users, tokens, logins, the audit log, and whether the port is open.

import { defaultHttpsPort } from '../../model/settings/access.ts';
import type { Precondition } from '../../model/settings/editor.ts';
import type { SettingWrite } from '../../model/settings/settings.ts';
import { createAudit } from './audit.ts';
import type { AccessContext } from './context.ts';
import { assertIntact } from './context.ts';
import { LdapAccounts } from './ldap/accounts.ts';
import { BindAccount } from './ldap/bind-account.ts';
import { LdapDiagnosis } from './ldap/diagnosis.ts';
import { createLdapPasswords } from './ldap/passwords.ts';
import { createLdapReview } from './ldap/review.ts';
import { createLdapServers } from './ldap/servers.ts';
import { LdapSetup } from './ldap/setup.ts';
import { createLoginLinks } from './login-links.ts';
import { Logins } from './logins.ts';
import { SecondFactors } from './second-factors.ts';
import { SingleSignOn } from './single-sign-on.ts';
import { Tokens } from './tokens.ts';
import { Users } from './users.ts';

export type Access = Readonly<ReturnType<typeof createAccess>>;

export function createAccess(context: AccessContext) {
  const { settings } = context;
  const users = new Users(context);
  const tokens = new Tokens(context, users);
  const factors = new SecondFactors(context, users);
  const ldap = createLdap(context, users, tokens);
  /** The port on which the hosts serve HTTPS; null while remote access is off. */
  const port = (): number | null => settings.get('remoteAccess')?.port ?? null;
  return {
    users,
    tokens,
    port,
    factors,
    ldap,
    sso: new SingleSignOn(context, users, tokens),
    logins: new Logins(context, users, tokens, factors, ldap.passwords),
    links: createLoginLinks(context, users, tokens),
    audit: createAudit(context),
    async setEnabled(
      enabled: boolean,
      wanted?: number,
      condition?: Precondition,
    ): Promise<SettingWrite> {
      assertIntact(context);
      const changed = () => (enabled ? { port: wanted ?? port() ?? defaultHttpsPort } : null);
      return settings.change('remoteAccess', changed, '', condition);
    },
    /** Calls back when users, tokens or the port may have changed. Returns a function that removes the listener. */
    onChange: (listener: () => void) => settings.onChange(listener),
  };
}

/** Joins the parts of the login with Active Directory or LDAP. See docs/internals/protocols/sign-in.md. */
function createLdap(context: AccessContext, users: Users, tokens: Tokens) {
  const bindAccount = new BindAccount(context);
  const servers = createLdapServers(context, bindAccount);
  const accounts = new LdapAccounts(context, users, tokens);
  const diagnosis = new LdapDiagnosis(context, users, accounts, bindAccount);
  return {
    diagnosis,
    setup: new LdapSetup(context, diagnosis),
    passwords: createLdapPasswords(context, users, servers, accounts),
    review: createLdapReview(context, users, servers, accounts),
  };
}
