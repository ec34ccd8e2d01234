// Why a host cannot use a storage, or a disk on it.

export type StorageProblemKind =
  /** librados, librbd or QEMU's rbd driver is not installed. */
  | 'missing-package'
  /** The configuration cannot be parsed, or names another cluster. */
  | 'bad-config'
  /** No quorum of monitors answers this host. */
  | 'no-monitors'
  /** The key is wrong or revoked, or lacks a capability. */
  | 'denied'
  | 'no-pool'
  /** The pool or the cluster is full, so writes wait. */
  | 'full'
  /** The osdmap shows placement groups with too few OSDs. No host can use those. */
  | 'inactive'
  /** OSDs that are up in the osdmap do not answer this host: they are frozen, or the host cannot reach them. */
  | 'unresponsive'
  /** Any other reason, which `detail` gives. */
  | 'unusable';

export type StorageProblem = {
  readonly kind: StorageProblemKind;
  /** A clause for people, without the lists below and without secrets. */
  readonly detail: string;
  /** The affected placement groups, such as `2.1f`, in ascending order. */
  readonly placementGroups?: readonly string[];
  /** The OSDs that are down (`inactive`) or do not answer (`unresponsive`), in ascending order. */
  readonly osds?: readonly number[];
  /** The Debian package to install (`missing-package`). */
  readonly package?: string;
};
