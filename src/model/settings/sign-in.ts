// What is stored about single sign-on and second factors. See docs/internals/protocols/sign-in.md.

import { badField } from '../errors.ts';
import { type ClusterRole, type RoleGroups, roles } from './access.ts';
import { foldLdapGroup } from './ldap.ts';

/** The cluster as a client of an OpenID Connect provider. */
export type ProviderClient = {
  readonly issuer: string;
  readonly clientId: string;
  /** Null for a public client. */
  readonly clientSecret: string | null;
  /** In PEM. Null: the CAs that Node trusts. */
  readonly ca: string | null;
  readonly scopes: readonly string[];
  readonly nameClaim: string;
  readonly groupsClaim: string;
};

export type SsoSetting = ProviderClient & {
  /** Changes with the issuer and the client id. Logins end with it. */
  readonly id: string;
  readonly groups: RoleGroups;
  /** Replaces the client in the device flow. */
  readonly deviceClient?: Pick<ProviderClient, 'clientId' | 'clientSecret'> | null;
};

/** Only the pair identifies a person: names and addresses can be changed and reused. */
export type Identity = { readonly issuer: string; readonly subject: string };

/** Where the provider describes itself. The issuer must be a valid URL. */
export function discoveryUrl(issuer: string): string {
  return `${new URL(issuer).href.replace(/\/+$/, '')}/.well-known/openid-configuration`;
}

/** Spellings that lead to one description, such as those with and without a final slash, name one provider. */
export function isSameIssuer(one: string, other: string): boolean {
  if (one === other) return true;
  return URL.canParse(one) && URL.canParse(other) && discoveryUrl(one) === discoveryUrl(other);
}

export const ssoDefaults = {
  /** Without `groups` if the provider's list of scopes lacks it. */
  scopes: ['profile', 'groups'],
  nameClaim: 'preferred_username',
  groupsClaim: 'groups',
} as const;

/** The page of the web UI to which the provider sends a browser back. */
export const ssoCallbackPath = '/sso/callback';

export function assertCaCertificate(ca: string | null | undefined): void {
  if (ca?.includes('PRIVATE KEY') || ca?.includes('BEGIN CERTIFICATE') === false)
    throw badField('ca', 'The CA must be a certificate in PEM, without its key');
}

/** A local user has neither. */
type Origin = { readonly identity?: Identity; readonly ldapId?: string };
type GroupMember = Origin & { readonly groups: readonly string[] };

export function isExternal({ identity, ldapId }: Origin): boolean {
  return identity !== undefined || ldapId !== undefined;
}

/** Tells whether the user is in a group. An LDAP directory has many spellings for a group, and a provider only one. */
export function groupMatcher({ groups, ldapId }: GroupMember): (group: string) => boolean {
  if (ldapId === undefined) return (group) => groups.includes(group);
  const folded = new Set(groups.map(foldLdapGroup));
  return (group) => folded.has(foldLdapGroup(group));
}

export function roleOfGroups(groups: RoleGroups, member: GroupMember): ClusterRole {
  const isMember = groupMatcher(member);
  return roles.findLast((role) => groups[role].some(isMember)) ?? 'none';
}

export function loginMethodText(user: Origin & { secondFactor: boolean }): string {
  if (user.identity !== undefined) return 'single sign-on';
  const first = user.ldapId === undefined ? 'password' : 'LDAP';
  return user.secondFactor ? `${first} and code` : first;
}

export type SecondFactor = {
  /** Logins end with it. */
  readonly id: string;
  /** In base 32. Null after a reset. */
  readonly secret: string | null;
  /** The time step whose code has confirmed the enrolment. */
  readonly step: number;
  readonly recoveryDigests: readonly string[];
};

/** What one host has seen of one second factor. */
export type CodeUse = {
  readonly factor: string;
  /** The last time step whose code it has accepted. */
  readonly step: number;
  /** Indexes of used recovery codes. */
  readonly recovery: readonly number[];
  /** When it got wrong codes, in milliseconds since 1970. */
  readonly failedAt: readonly number[];
};

export const signInLimits = {
  recoveryCodes: 10,
  /** For each user, on all hosts together. */
  wrongCodesPerHour: 10,
  ssoStepsPerAddressPerMinute: 60,
  /** Steps that wait for the provider, on each host. */
  maxOpenSsoSteps: 32,
  /** With single sign-on or LDAP. */
  maxExternalUsers: 1000,
  maxGroupsPerUser: 100,
  maxClockSkewMs: 120_000,
} as const;
