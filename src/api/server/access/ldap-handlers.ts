// Handlers for the set-up of the login with Active Directory or LDAP.

import type { Access } from '../../../manager/access/access.ts';
import type { ldapRoutes } from '../../routes/access/ldap.ts';
import { conditionOf } from '../conventions/setting-tags.ts';
import type { Handlers } from '../handlers.ts';

export function ldapHandlers(
  { setup, diagnosis }: Access['ldap'],
  host: string,
): Handlers<typeof ldapRoutes> {
  return {
    'GET /v1/ldap': () => ({ directory: setup.describe() }),
    'PATCH /v1/ldap': async (request) => ({
      ...(await setup.configure(request.body, conditionOf(request))),
      directory: setup.describe(),
    }),
    'DELETE /v1/ldap': async (request) => ({
      ...(await setup.turnOff(conditionOf(request))),
      directory: setup.describe(),
    }),
    'POST /v1/ldap/test': async ({ body }) => ({
      host,
      findings: await diagnosis.test(body.account),
    }),
  };
}
