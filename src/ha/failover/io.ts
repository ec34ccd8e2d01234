// The input and output of the failover machine: the world that it reads, the answers that it gets, and the actions that
// it asks for. `failover.ts` decides, `master/master.ts` performs the I/O.

import type { ErrorCode } from '../../model/errors.ts';
import type { Sizing } from '../../model/ha/footprint.ts';
import type { WaitReason } from '../../model/ha/recovery.ts';
import type { Epoch, HostId, VmId } from '../../model/ids.ts';
import type { DeviceReservation } from '../../model/passthrough/reservations.ts';
import type { GuestState } from '../../model/vm/vm.ts';
import type { Accessibility, LockStatus } from '../../storage/api/storage.ts';
import type { Condition } from '../membership/membership.ts';
import type { Target } from '../placement/placement.ts';
import type { RuleCheck } from '../placement/rule-check.ts';
import type { AttemptsToSave } from './attempts.ts';
import type { Candidate } from './candidate.ts';

export interface LockView {
  readonly holder: HostId | null;
  readonly epoch: Epoch;
  /** `here`: the holder is in this partition; `elsewhere`: only the storage network reaches it; `silent`: neither
   * does. */
  readonly holderIs: 'here' | 'elsewhere' | 'silent';
}

/** HA is disarmed. */
export interface Disarm {
  /** When this host learned of it. */
  readonly sinceMs: number;
  /** The hosts that have counted as failed ever since. */
  readonly failedHosts: ReadonlySet<HostId>;
}

export interface World {
  /** Null or absent: HA is armed. */
  disarm?(): Disarm | null;
  accessibility(vms: readonly VmId[]): ReadonlyMap<VmId, Accessibility>;
  /** The lock as the directory has it, which may lag. */
  lock(vm: VmId): LockView | null;
  /** Whether the directory lists a former guest that may still write to the VM's disks at paths. */
  hasWriters?(vm: VmId): boolean;
  /** Hosts that can be ordered to start VMs, with the capacity that they report. */
  targets(): readonly Target[];
  dataHosts(vm: VmId): readonly HostId[];
  condition(host: HostId): Condition;
  /** The VM's state on the host that lists it; null if none does. */
  listedState(vm: VmId): GuestState | null;
  /** Describes which VM the candidate starts after and must still wait for; null if there is none. */
  unmetDependency(candidate: Candidate): string | null;
  /** The rules that bear on these VMs. `locate` overrides where the hosts' lists have a VM, unless it returns null. */
  rules(vms: readonly Candidate[], locate: (vm: VmId) => readonly HostId[] | null): RuleCheck;
}

export type NoteType =
  | 'detected'
  | 'waiting'
  | 'lockFree'
  | 'accessible'
  | 'placed'
  | 'started'
  | 'failed'
  | 'abandoned'
  | 'over';

/** A step of one VM's failover, for the event log and the recovery record. */
export interface Note {
  readonly type: NoteType;
  readonly candidate: Candidate;
  readonly atMs: number;
  readonly host: HostId | null;
  readonly text: string;
  /** Of a `waiting` note. */
  readonly reason?: WaitReason | undefined;
}

export type Action =
  | { readonly kind: 'askLock'; readonly vm: VmId }
  | { readonly kind: 'askWriters'; readonly vm: VmId }
  | {
      readonly kind: 'askReach';
      readonly question: number;
      readonly vms: readonly VmId[];
      readonly hosts: readonly HostId[];
      readonly timeoutMs: number;
    }
  | {
      readonly kind: 'start';
      readonly vm: VmId;
      readonly host: HostId;
      readonly candidate: Candidate;
      /** The last answer of the voters: the lock is free. */
      readonly lock: LockStatus;
      readonly reservations?: readonly DeviceReservation[];
    }
  /** `forMs` 0: discard it. */
  | {
      readonly kind: 'prestart';
      readonly vm: VmId;
      readonly host: HostId;
      readonly forMs: number;
      readonly isFar?: true;
    }
  | { readonly kind: 'save'; readonly save: AttemptsToSave }
  | { readonly kind: 'note'; readonly note: Note };

/** A VM that a host was ordered to start and may not have reported yet. */
export interface OrderedStart extends Sizing {
  readonly vm: VmId;
  readonly host: HostId;
}

export type LockAnswer =
  | { readonly ok: true; readonly status: LockStatus }
  | { readonly ok: false; readonly code: ErrorCode; readonly text: string };
export type StartResult =
  { readonly ok: true } | { readonly ok: false; readonly code: ErrorCode; readonly text: string };
