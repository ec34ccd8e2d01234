// Access control for the API over HTTPS: users, tokens, logins, the audit log, and whether the port is open.

import { defaultHttpsPort } from '../../model/settings/access.ts';
import type { Precondition } from '../../model/settings/editor.ts';
import type { SettingWrite } from '../../model/settings/settings.ts';
import { createAudit } from './audit.ts';
import { type AccessContext, assertIntact } from './context.ts';
import { createLdap } from './ldap/ldap.ts';
import { LoginLinks } from './login-links.ts';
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
    links: new LoginLinks(context, users, tokens),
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
