// What operations need to know so that they leave no data with one copy. docs/internals/protocols/partial-replicas.md.

import type { HostId, ObjectId } from '../../model/ids.ts';

/** A disk object has one in-sync replica within reach, and no complete partial one. */
export interface MissingCopy {
  /** The hosts of the replicas that are away or behind. */
  readonly hosts: readonly HostId[];
  /** `underWay`: a partial replica is being filled, or a resync runs. `impossible`: no device could take a partial replica. */
  readonly outlook: 'underWay' | 'possible' | 'impossible';
}

export interface SecondCopies {
  /** Null: the object has its second copy, no replica is expected back, or partial replicas are off. */
  missing(object: ObjectId): MissingCopy | null;
  /** Whether it has more than one replica that is not known to be dead, in sync or not. */
  isMirrored(object: ObjectId): boolean;
  /** An object that is open on this host gets its partial replica without `partialDelay`. Repeat the call while you wait. */
  hurry(object: ObjectId): void;
}
