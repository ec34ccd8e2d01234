// Access control for the API over HTTPS: users, tokens, logins, the audit log, and whether the port is open.

import { defaultHttpsPort } from '../../model/settings/access.ts';
import type { SettingWrite } from '../../model/settings/settings.ts';
import { type Audit, createAudit } from './audit.ts';
import { type AccessContext, assertWritable } from './context.ts';
import { LoginLinks } from './login-links.ts';
import { Logins } from './logins.ts';
import { SecondFactors } from './second-factors.ts';
import { SingleSignOn } from './single-sign-on.ts';
import { Tokens } from './tokens.ts';
import { Users } from './users.ts';

export interface Access {
  readonly users: Users;
  readonly tokens: Tokens;
  readonly logins: Logins;
  readonly links: LoginLinks;
  readonly factors: SecondFactors;
  readonly sso: SingleSignOn;
  readonly audit: Audit;
  /** The port on which the hosts serve HTTPS; null while remote access is off. */
  port(): number | null;
  setEnabled(enabled: boolean, port?: number): Promise<SettingWrite>;
  /** Calls back when users, tokens or the port may have changed. Returns a function that removes the listener. */
  onChange(listener: () => void): () => void;
}

export function createAccess(context: AccessContext): Access {
  const { settings } = context;
  const users = new Users(context);
  const tokens = new Tokens(context, users);
  const factors = new SecondFactors(context, users);
  const port = (): number | null => settings.get('remoteAccess')?.port ?? null;
  return {
    users,
    tokens,
    port,
    factors,
    sso: new SingleSignOn(context, users, tokens),
    logins: new Logins(context, users, tokens, factors),
    links: new LoginLinks(context, users, tokens),
    audit: createAudit(context),
    async setEnabled(enabled, wanted = port() ?? defaultHttpsPort) {
      assertWritable(context);
      return settings.set('remoteAccess', enabled ? { port: wanted } : null);
    },
    onChange: (listener) => settings.onChange(listener),
  };
}
