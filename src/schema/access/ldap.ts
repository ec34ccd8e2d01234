// Schemas of the login with Active Directory or LDAP.

import { Type } from 'typebox';
import { ldapLimits } from '../../model/settings/ldap.ts';
import {
  between,
  closed,
  field,
  type Infer,
  integer,
  nullable,
  objectOrNull,
  objects,
  optional,
  text,
  textOrNull,
  texts,
} from '../common.ts';
import { saved } from './access.ts';
import { line, roleGroups, roleGroupsChange } from './sign-in.ts';

const meanings = {
  servers: 'Servers of one directory: `ldaps://HOST`, or `ldap://HOST` for StartTLS.',
  ca: "The CA of the servers' certificates, in PEM. Null for those of the system.",
  bindDn: 'The account with which the cluster searches.',
  baseDn: 'Where accounts are searched.',
  groupBaseDn:
    'Where groups are searched. Null for the whole domain in Active Directory, and otherwise for `baseDn`.',
  userAttribute:
    'The attribute with the login name. Null for `sAMAccountName` in Active Directory, and otherwise for `uid`.',
  userFilter: 'An LDAP filter that accounts must match.',
  graceMs: 'How long logins and tokens keep working while the directory is down.',
};

const directory = objectOrNull('Null while the LDAP login is off.', {
  servers: texts(meanings.servers),
  ca: textOrNull(meanings.ca),
  bindDn: text(`${meanings.bindDn} Its password is never shown.`),
  baseDn: text(meanings.baseDn),
  groupBaseDn: textOrNull(meanings.groupBaseDn),
  userAttribute: textOrNull(meanings.userAttribute),
  userFilter: textOrNull(meanings.userFilter),
  groups: roleGroups,
  graceMs: integer(meanings.graceMs),
});
const findings = objects('What was tried with the directory.', {
  result: field(Type.Enum(['ok', 'warning', 'failed']), 'How it went.'),
  text: text('What was found.'),
  hint: text('What to do about it. It may be empty.'),
});

export const LdapSchema = closed({ directory });
export const LdapRemovalSchema = closed({ directory, ...saved });
export const LdapChangeSchema = closed({ directory, findings, ...saved });
export const LdapRequestSchema = closed({
  servers: optional(
    Type.Array(line(300), { minItems: 1, maxItems: ldapLimits.maxServers }),
    meanings.servers,
  ),
  ca: optional(nullable(Type.String({ maxLength: 16_384 })), meanings.ca),
  bindDn: optional(line(512), meanings.bindDn),
  bindPassword: optional(line(1024), 'Its password. A new server, CA or bind DN needs it again.'),
  baseDn: optional(line(512), meanings.baseDn),
  groupBaseDn: optional(nullable(line(512)), meanings.groupBaseDn),
  userAttribute: optional(
    nullable(Type.String({ pattern: '^[A-Za-z][A-Za-z0-9-]{0,63}$' })),
    meanings.userAttribute,
  ),
  userFilter: optional(nullable(line(1024)), meanings.userFilter),
  groups: roleGroupsChange,
  graceMs: optional(
    between(ldapLimits.minGraceMs, ldapLimits.maxGraceMs),
    `${meanings.graceMs} From 5 minutes to 7 days.`,
    '1 hour',
  ),
});
export const LdapTestRequestSchema = closed({
  account: optional(line(128), 'A login name, whose state, groups and roles are looked up.'),
});
export const LdapTestSchema = closed({ host: text('The host that has tried it.'), findings });

export type LdapReply = Infer<typeof LdapSchema>;
export type LdapRequestBody = Infer<typeof LdapRequestSchema>;
export type LdapFinding = Infer<typeof LdapTestSchema>['findings'][number];
