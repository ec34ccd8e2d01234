// The HA module as the manager and the host see it, and what HA needs from its host: a runner that starts VMs there.

import type { Epoch, HostId, Term, VmId } from '../model/ids.ts';
import type { ProtectionStatus } from '../model/protection.ts';
import type { VmRecovery, WaitReason } from '../model/recovery.ts';
import type { ProofOfDeath } from '../model/restart.ts';
import type { Offer } from '../model/vm/capabilities.ts';
import type { GuestState } from '../model/vm/vm.ts';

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

export interface RunningVm {
  readonly vm: VmId;
  readonly name: string;
  readonly epoch: Epoch;
  readonly state: GuestState;
  /** The guest has been heard recently. */
  readonly ready: boolean;
  /** The guest has been heard since its start, however long ago. */
  readonly wasHeard: boolean;
  /** The guest was heard before, is silent now, and asks nothing of its disks. */
  readonly hung: boolean;
  readonly cpus: number;
  readonly memoryBytes: number;
  /** IP addresses that its guest agent reports. */
  readonly addresses?: readonly string[];
}

export interface StartOptions {
  readonly byHa: boolean;
  /** Returns false once the host that asked for the start is no longer heard: its user may have been told since that
   * the VM is off. */
  readonly isWanted?: () => boolean;
  /** Recorded in the same change that takes the lock. */
  readonly proof?: ProofOfDeath;
}

/** Runs VMs on this host. The manager implements it; HA's agent and the users' commands call it. */
export interface VmRunner {
  /** Takes the lock, opens the disks and starts the guest. With `byHa`, only if the VM is still protected. Rejects
   * with `lock-held`, `not-protected`, `inaccessible`, `no-capacity`, `already-running`, `guest-failed`, ...; then
   * nothing runs and the lock is given back. */
  start(vm: VmId, options: StartOptions): Promise<Epoch>;
  /** Ends a guest that hangs, as if it had ended by itself. Rejects with `conflict`, and does nothing, if the guest
   * does not hang (any more) or has another epoch. */
  endHung(vm: VmId, epoch: Epoch): Promise<void>;
  /** Guests of this host, including those that are starting or stopping. */
  running(): readonly RunningVm[];
  capacity(): { readonly cpus: number; readonly memoryBytes: number };
  /** What this host offers to guests; the same object until it changes. Undefined: it runs none. */
  offer(): Offer | undefined;
  /** Calls the listener when something in `running()` changed. */
  onChange(listener: () => void): void;
}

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
  /** The VM was powered on here at this epoch. HA reports it to the master until it is protected. */
  poweredOn(vm: VmId, epoch: Epoch): void;
  /** The VM was powered off here by its user, so it needs no protection any more. */
  poweredOff(vm: VmId, epoch: Epoch): void;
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
