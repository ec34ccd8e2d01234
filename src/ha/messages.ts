// Messages between HA modules over the HA network. Their bodies are plain JSON. The peer layer has authenticated the
// sender, so the shape of a body is not checked again.

import type { ErrorCode } from '../model/errors.ts';
import type { HostKind } from '../model/host.ts';
import type { Epoch, HostId, Term, VmId } from '../model/ids.ts';
import type { ProtectionState, RestartFacts } from '../model/protection.ts';
import type { Attempts, ProofOfDeath } from '../model/restart.ts';
import type { Offer } from '../model/vm/capabilities.ts';
import type { RunningVm } from './api.ts';
import type { HaState } from './view/protection-view.ts';
import type { SeenVm } from './view/vm-access.ts';

export type Role = 'election' | 'agent' | 'master';

/** `ha.heartbeat`, one way. */
export interface Heartbeat {
  /** Identifies the sender's HA module. Each start makes a new one, so that list versions of different runs do not
   * mix. */
  readonly instance: string;
  /** True if the sender hears the receiver. Otherwise the link counts as none. */
  readonly hearsYou: boolean;
  readonly kind: HostKind;
  readonly role: Role;
  /** The master that the sender follows; itself if it is one. */
  readonly master: HostId | null;
  readonly term: Term;
  /** How many storage hosts the sender reaches, itself included; 0 if it has no store. */
  readonly reachable: number;
  readonly cpus: number;
  readonly memoryBytes: number;
  /** Version of the VM list that the sender sent last. */
  readonly listVersion: number;
}

/** `ha.vms`, one way: the sender's whole list of VMs. `ha.wantVms` asks for it. */
export interface VmList {
  readonly instance: string;
  readonly version: number;
  readonly vms: readonly RunningVm[];
  /** Hosts of the storage network that the sender reaches, itself included. */
  readonly reaches: readonly HostId[];
  readonly offer?: Offer;
}

/** `ha.protect`, request to the master. The answer only says that the report has been noted. */
export interface ProtectReport extends RestartFacts {
  readonly vm: VmId;
  readonly epoch: Epoch;
}

/** `ha.unprotect`, one way to the master: forget what was reported of this VM up to this epoch. */
export interface UnprotectReport {
  readonly vm: VmId;
  readonly epoch: Epoch;
}

/** `ha.canReach`, request. The answer has the same shape, with those of the VMs that the receiver can reach. */
export interface ReachQuestion {
  readonly vms: readonly VmId[];
}

/** `ha.start`, request from the master. The answer has the epoch; a failure has the runner's error code. */
export interface StartOrder {
  readonly vm: VmId;
  readonly proof: ProofOfDeath;
}

export interface StartAnswer {
  readonly epoch: Epoch;
}

/** `ha.endHung`, request from the master: end this guest, because it hangs. Refused if it does not hang. */
export interface EndOrder {
  readonly vm: VmId;
  readonly epoch: Epoch;
}

/** `ha.outlook`, request from the master: what changed about the VMs that the receiver reaches. With `ha.news`, one
 * way, an agent tells the master that there is something to ask for. */
export interface OutlookQuestion {
  /** Instance and version of the last answer from this agent; null and 0 if there was none. */
  readonly instance: string | null;
  readonly since: number;
}

export interface OutlookAnswer {
  readonly instance: string;
  readonly version: number;
  readonly vms: readonly ToldVm[];
  /** VMs that the agent does not reach any more. */
  readonly gone: readonly VmId[];
  /** VMs that were removed, or are being removed. */
  readonly removed: readonly VmId[];
  /** There are more changes than fit into one answer. */
  readonly isMore: boolean;
}

export interface ToldVm extends SeenVm {
  readonly vm: VmId;
  /** Revision of the VM's namespace record. */
  readonly revision: number;
  readonly state: HaState | null;
}

/** `ha.lockStatus`, request from the master: ask the VM's voters in its place. The answer is the storage's
 * `LockStatus`. */
export interface LockQuestion {
  readonly vm: VmId;
}

/** `ha.setProtection`, request from the master: make the generic SET of the protection state in its place. */
export interface SetOrder {
  readonly vm: VmId;
  readonly state: ProtectionState;
}

/** `ha.saveAttempts`, request from the master: make the generic SET of the attempts in its place. */
export interface AttemptsOrder {
  readonly vm: VmId;
  readonly attempts: Attempts | null;
}

/** Error codes after which nobody knows whether the order was carried out. */
export const unknownOutcomes: readonly ErrorCode[] = [
  'timeout',
  'unreachable',
  'outcome-unknown',
  'stopped',
];
