// The addresses of Ceph's monitors, as Ceph names them and as the cluster settings keep them.

export type MonitorMap = {
  readonly epoch: number;
  /** The addresses of all monitors, as a value of `mon_host`. */
  readonly monHost: string;
};

export type FollowedMonitors = MonitorMap & {
  /** The version of the storage's definition whose `mon_host` this replaces. So a later `storage set` prevails. */
  readonly basis: string;
};
