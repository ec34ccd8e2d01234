// What failover tells the migration queue about the restarts that are still to come.

import type { WaitReason } from '../../model/ha/recovery.ts';
import type { HostId } from '../../model/ids.ts';
import type { Waiting } from '../api.ts';
import type { Candidate } from './candidate.ts';

/** A member of a `together` group that is under failover. */
export interface AbsentMember {
  readonly candidate: Candidate;
  /** Null: it is not on the wait list. */
  readonly wait: WaitReason | null;
  /** Hosts where it failed to start or to keep running. */
  readonly failedHosts: readonly HostId[];
}

/** What the queue needs to know of the master's failovers. */
export interface FailoverState {
  /** Every host has reported its VMs or has failed. */
  readonly isReady: boolean;
  /** VMs are about to be restarted. */
  readonly isBusy: boolean;
  readonly lackingCapacity: readonly Pick<Waiting, 'vm' | 'name'>[];
  readonly absentMembers: readonly AbsentMember[];
}
