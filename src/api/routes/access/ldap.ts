// Routes for the set-up of the login with Active Directory or LDAP. The login itself uses the routes for passwords.

import {
  LdapChangeSchema,
  LdapRemovalSchema,
  LdapRequestSchema,
  LdapSchema,
  LdapTestRequestSchema,
  LdapTestSchema,
} from '../../../schema/access/ldap.ts';
import type { RouteTable } from '../route.ts';

const settingKeys = ['directory'];

export const ldapRoutes = {
  'GET /v1/ldap': {
    role: 'admin',
    summary: 'Get the settings of the LDAP login.',
    reply: LdapSchema,
    settingKeys,
  },
  'PATCH /v1/ldap': {
    role: 'admin',
    summary: 'Configure the LDAP login. Keys that are left out keep their values.',
    details:
      'The first request needs `servers`, `bindDn`, `bindPassword` and `baseDn`. A change of the connection or the search is saved only if it works with some server.',
    body: LdapRequestSchema,
    secretBody:
      'a list of 1 to 5 `servers`, one line each for `bindDn`, `bindPassword`, `baseDn`, `groupBaseDn` and `userFilter`, the name of a `userAttribute`, a `ca` of at most 16 KiB, lists of `groups` by role, and `graceMs` from 5 minutes to 7 days; no text may be empty',
    maxBodyBytes: 65_536,
    reply: LdapChangeSchema,
    revokes: true,
    settingKeys,
  },
  'DELETE /v1/ldap': {
    role: 'admin',
    summary: 'Turn off the LDAP login, which ends the logins and API tokens of its users.',
    reply: LdapRemovalSchema,
    revokes: true,
    settingKeys,
  },
  'POST /v1/ldap/test': {
    role: 'admin',
    summary: 'Test the LDAP login, from the host that answers.',
    operationId: 'testLdap',
    body: LdapTestRequestSchema,
    reply: LdapTestSchema,
  },
} satisfies RouteTable;
