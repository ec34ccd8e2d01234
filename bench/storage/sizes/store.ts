// What the parts at real sizes need of a system: a disk that fio reaches, and a second replica that can leave.

import type { Process } from '../../harness/processes.ts';

export interface Store {
  readonly name: string;
  /** Those whose CPU time counts. */
  readonly processes: Process[];
  /** The start of a command that runs fio on the disk. */
  readonly fio: string[];
  /** Whether fio is a part of the data path, as it is with librbd. */
  readonly countsClient?: boolean;
  stop(): Promise<unknown>;
}

export interface ReplicatedStore extends Store {
  /** Stops the second replica's process. Resolves when writes no longer wait for it. */
  leave(): Promise<void>;
  /** Resolves when new writes have a second copy again, in a partial replica. Ceph has none. */
  untilCovered?(): Promise<void>;
  /** Deletes the data of the replica that has left. */
  wipe(): Promise<void>;
  /** Starts that process again. */
  comeBack(): Process;
  isInSync(): Promise<boolean>;
  /** If `isInSync` lags: a number that stops changing when the resync ends. */
  resyncSteps?(): Promise<number>;
  /** The share of a wiped replica that is there again: 0 until the copying begins, and 1 when it has ended. */
  rebuiltShare(): Promise<number>;
  /** Closes the disk and opens it on another host. Ceph has no such writer. */
  changeWriter?(): Promise<void>;
}

export const isReplicated = (store: Store): store is ReplicatedStore => 'leave' in store;
