// Role-based access control for the API over HTTPS: the roles, the limits, and what is stored about users and tokens.

import type { ProjectRole } from './projects.ts';

/** Each role may do all that the ones before it may. */
export const roles = ['viewer', 'operator', 'admin'] as const;
export type Role = (typeof roles)[number];

/** With `none`, a user has only roles in projects. */
export const clusterRoles = ['none', ...roles] as const;
export type ClusterRole = (typeof clusterRoles)[number];

/** The groups that have each role in the cluster. */
export type RoleGroups = Readonly<Record<Role, readonly string[]>>;

export function includesRole(held: ClusterRole, needed: ClusterRole): boolean {
  return clusterRoles.indexOf(held) >= clusterRoles.indexOf(needed);
}

const hourMs = 3_600_000;
export const defaultHttpsPort = 7443;

export const accessLimits = {
  minPasswordLength: 12,
  maxPasswordLength: 256,
  maxUsers: 200,
  /** Revoked tokens count until they expire, because they are stored until then. */
  maxTokensPerUser: 200,
  maxTokens: 2000,
  loginLifetimeMs: 12 * hourMs,
  loginLinkLifetimeMs: 5 * 60_000,
  /** On each host. A further link replaces the oldest. */
  maxLoginLinksPerUser: 16,
  defaultTokenLifetimeMs: 30 * 24 * hourMs,
  maxTokenLifetimeMs: 366 * 24 * hourMs,
  loginsPerAddressPerMinute: 10,
  loginsPerUserPerMinute: 30,
  /** New tokens and login links of a user who is not an admin, on each host. */
  credentialsPerUserPerMinute: 10,
} as const;

/** Times are milliseconds since 1970. */
export type StoredToken = {
  /** The id of its user. */
  readonly user: string;
  readonly name: string;
  /** The digest of its secret. */
  readonly digest: string;
  /** The highest role that it grants; null: that of its user. */
  readonly role: ClusterRole | null;
  /** It works only in this project, with at most this role. Its own `role` is then `none`. */
  readonly project?: { readonly id: string; readonly role: ProjectRole };
  /** For the token of a login: the id of the password and second factor, or of the provider. It ends with them. */
  readonly password: string | null;
  readonly createdAt: number;
  readonly expiresAt: number;
  readonly revoked: boolean;
};

/** What to add when a user gets a role in a project; null unless the user has as much in the whole cluster. */
export function idleGrantText(
  users: readonly { readonly id: string; readonly name: string; readonly role: ClusterRole }[],
  nameOrId: string,
  granted: ProjectRole,
): string | null {
  const user = users.find(({ id, name }) => id === nameOrId || name === nameOrId);
  if (user === undefined || !includesRole(user.role, granted)) return null;
  return `The grant limits nothing: ${user.name} has the role ${user.role} in the whole cluster. Only the role none confines a user to projects.`;
}
