// The HA module as the manager and the host see it.

import type { HostId, Term, VmId } from '../model/ids.ts';
import type { ProtectionStatus } from '../model/protection.ts';
import type { VmRecovery, WaitReason } from '../model/recovery.ts';
import type { Offer } from '../model/vm/capabilities.ts';
import type { RunningVm } from '../runner/api.ts';

export type { RunningVm };

/** vSphere's names. `unknown`: the host has not been heard since this agent started. */
export type HostState =
  | 'unknown'
  | 'initializationError'
  | 'election'
  | 'master'
  | 'connectedToMaster'
  | 'networkPartitionedFromMaster'
  | 'networkIsolated'
  | 'hostDown';

export interface HaHostView {
  readonly host: HostId;
  readonly state: HostState;
  /** Milliseconds since its last heartbeat; null if never heard. */
  readonly silentForMs: number | null;
  readonly running: readonly RunningVm[];
  /** Undefined for a witness, a host that has not been heard, and a host of feature level 0. */
  readonly offer?: Offer | undefined;
  readonly cpus: number;
  readonly memoryBytes: number;
}

export interface Waiting {
  readonly vm: VmId;
  readonly name: string;
  readonly reason: WaitReason;
  /** A sentence that says what the VM waits for. */
  readonly text: string;
}

export interface Ha {
  readonly state: HostState;
  master(): HostId | null;
  term(): Term;
  /** Every host that this agent knows, itself included. */
  hosts(): HaHostView[];
  protectionStatus(vm: VmId): ProtectionStatus;
  /** Chooses the host on which to start a VM now, by capacity, access to its objects, its placement rules, data
   * locality and load. Null if no host can run it. */
  place(vm: VmId): HostId | null;
  /** Whether this host has stood still since then, or did so just before. What was wanted of it by then may be over:
   * whoever wanted it was not answered, and may have gone on with another host. */
  stoodStillSince(atMs: number): boolean;
  /** The wait list of this partition's master: VMs that it can not start yet, and why. On agents it is some seconds
   * old. */
  waiting(): Waiting[];
  /** Failovers that this host carried out as master, oldest first. */
  recoveries(): VmRecovery[];
}
