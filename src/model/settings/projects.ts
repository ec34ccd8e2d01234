// Projects: what is stored about them, and the roles that grants give in them.

export const projectRoles = ['viewer', 'operator'] as const;
export type ProjectRole = (typeof projectRoles)[number];

export const allowanceKinds = [
  'networks',
  'images',
  'policies',
  'storages',
  'repositories',
] as const;
export type AllowanceKind = (typeof allowanceKinds)[number];

export const quotaKinds = ['cpus', 'memoryBytes', 'diskBytes'] as const;
export type QuotaKind = (typeof quotaKinds)[number];

/** The lists name what its members may use. */
export type StoredProject = Readonly<Record<AllowanceKind, readonly string[]>> & {
  /** Random. A later project of the same name inherits no grant and no token. */
  readonly id: string;
  readonly createdAt: number;
  /** Null: no limit. */
  readonly quota: Readonly<Record<QuotaKind, number | null>>;
};

export type StoredGrant = {
  /** The project's id. */
  readonly project: string;
  readonly kind: 'user' | 'group';
  /** The id of a user, or the name of a group. */
  readonly subject: string;
  readonly role: ProjectRole;
};

export interface Membership {
  readonly project: string;
  readonly role: ProjectRole;
}
