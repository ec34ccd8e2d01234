// An instant in the life of one copy of a VM. Backups, handovers and the recovery points of standby VMs refer to it.

/** Orders the backups of a lineage without a clock. */
export type Position = {
  /** The number of the entry under which its copy ran; 0: none. */
  readonly handover: number;
  /** The revision of that copy's record. */
  readonly sequence: number;
};

/** The content of a copy at one instant. It is the same for a backup and its copies in other repositories. */
export type Moment = {
  readonly vm: string;
  readonly createdAt: number;
  /** Absent before release 0.5.0. */
  readonly position?: Position;
};
