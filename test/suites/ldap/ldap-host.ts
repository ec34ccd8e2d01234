// One host's API in this process, with the LDAP login on. Its clock stands still, and tests start the reviews.

import type { LdapRequestBody } from '../../../src/schema/access/ldap.ts';
import { remoteHost } from '../../machine/cli/access/remote-host.ts';
import { runCaptured } from '../../machine/cli/run-cli.ts';
import { userPassword } from './servers.ts';

export const refused = 'The user name or the password is wrong';

export async function ldapHost(body: LdapRequestBody) {
  const host = await remoteHost();
  const { access, local, socketPath } = host;
  await local.call('PATCH /v1/ldap', { body });
  let sources = 0;
  const logIn = (name: string, password = userPassword, proof = {}) =>
    access.logins.login(name, password, `source ${(sources += 1)}`, proof);
  return {
    ...host,
    logIn,
    cli: (...args: string[]) => runCaptured(['--socket', socketPath, ...args]),
    /** Logs in and makes an API token. The result tells which of the two work after a review. */
    async credentialsOf(name: string): Promise<() => Promise<string[]>> {
      const login = await logIn(name);
      const token = await access.tokens.create(login, { name: 'script' });
      return async () => {
        // The first may join one that began before the change.
        await access.ldap.review.run();
        await access.ldap.review.run();
        return [login, token].flatMap(({ id }) => access.tokens.valid(id)?.kind ?? []);
      };
    },
  };
}
