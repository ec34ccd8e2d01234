// The HA protocol: the messages that HA modules exchange over the HA network. Bodies are plain JSON. The peer layer
// has authenticated the sender, so bodies are not validated.

import type { ErrorCode } from '../model/errors.ts';
import type { DrainReason } from '../model/ha/drain.ts';
import type { ProtectionState, RestartFacts } from '../model/ha/protection.ts';
import type { Attempts, RestartReason } from '../model/ha/restart.ts';
import type { HostKind } from '../model/host.ts';
import type { Epoch, HostId, Term, VmId } from '../model/ids.ts';
import type { LinkHealth } from '../model/link-health.ts';
import type { DeviceReservation } from '../model/passthrough/reservations.ts';
import type { PathWriter, WriterObstacle } from '../model/storage/path-writers.ts';
import type { Offer } from '../model/vm/capabilities.ts';
import type { VmSize } from '../model/vm/machine-settings.ts';
import type { Message } from '../peer/typed-peer.ts';
import type { IncomingVm } from '../runner/api.ts';
import type { LockStatus } from '../storage/api/storage.ts';
import type { RunningVm, Waiting } from './api.ts';
import type { HaState } from './view/protection-view.ts';
import type { SeenVm } from './view/vm-access.ts';

export interface HaMessages {
  // Membership: one way, between any two hosts.
  'ha.heartbeat': Message<Heartbeat>;
  'ha.vms': Message<VmList>;
  /** Asks the receiver to send `ha.vms`. */
  'ha.wantVms': Message<null>;
  'ha.clock': Message<null, ClockReport>;

  // From an agent to the master.
  /** The response only confirms that the master has received the report, not that the VM is protected. */
  'ha.protect': Message<ProtectReport>;
  /** One way. */
  'ha.unprotect': Message<UnprotectReport>;
  /** One way: the sender's reachability report has changed, so the master should send `ha.outlook`. */
  'ha.news': Message<null>;

  // From the master to an agent.
  /** One way: the start of the master's wait list. */
  'ha.waiting': Message<readonly Waiting[]>;
  /** The response lists those of the VMs that the receiver can reach. */
  'ha.canReach': Message<ReachQuestion, ReachQuestion>;
  /** Why a start on the receiver would find no proof that the VM's former guests are fenced; null if it would. */
  'ha.writers': Message<LockQuestion, WriterObstacle | null>;
  /** Fails if the receiver lacks something other than room or that proof for a start of the VM. */
  'ha.checkStart': Message<LockQuestion, null>;
  /** A failure carries the runner's error code. */
  'ha.start': Message<StartOrder, { readonly epoch: Epoch }>;
  /** One way: launches a prestarted guest and keeps it for this time, or with 0 discards it. `isFar`: the VM's quorum needs a
   * far witness. */
  'ha.standby': Message<{ readonly vm: VmId; readonly forMs: number; readonly isFar?: true }>;
  /** Kills a hung guest. Refused if the guest is not hung. */
  'ha.endHung': Message<{ readonly vm: VmId; readonly epoch: Epoch }>;

  // From the master to a proxy agent, about VMs that the master's own host cannot reach.
  /** Fetches the changes to the receiver's reachability report. */
  'ha.outlook': Message<ReachabilityRequest, ReachabilityResponse>;
  /** Queries the voters of the VM's lock. */
  'ha.lockStatus': Message<LockQuestion, LockStatus>;
  /** Writes the VM's protection state to its metadata. */
  'ha.setProtection': Message<{ readonly vm: VmId; readonly state: ProtectionState }>;
  /** Records that a fence agent has switched the writer's host off. */
  'ha.writerOff': Message<{ readonly vm: VmId; readonly writer: PathWriter }>;
  /** Writes the VM's restart attempts to its metadata. */
  'ha.saveAttempts': Message<{ readonly vm: VmId; readonly attempts: Attempts | null }>;
}

export type Role = 'election' | 'agent' | 'master';

export interface Heartbeat {
  /** Identifies the sender's HA module. It changes with each start, so that list versions of different runs do
   * not mix. */
  readonly instance: string;
  /** True if the sender receives the receiver's heartbeats. A one-way link counts as down. */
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
  /** Faults of the sender's storage link. Absent if it has none. */
  readonly link?: LinkHealth;
  /** Why the sender takes no VMs. Absent if it does. */
  readonly drain?: DrainReason;
  /** The sender's heartbeats come at the interval of the `fast` timing profile. */
  readonly isFast?: true;
  readonly clock: ClockReport;
}

/** All VMs that run on the sender. */
export interface VmList {
  readonly instance: string;
  readonly version: number;
  readonly vms: readonly RunningVm[];
  /** VMs that are migrating to the sender; absent: none. */
  readonly incoming?: readonly IncomingVm[];
  /** What its guests were measured to leave unused. Absent if none was measured. */
  readonly unused?: VmSize;
  /** Hosts of the storage network that the sender reaches, itself included. */
  readonly reaches: readonly HostId[];
  readonly offer?: Offer;
  /** The version of the list in which `offer.cpu` last changed. It has several kilobytes, so later broadcasts leave it
   * out, and a receiver that has missed it asks for the whole list. */
  readonly cpuVersion?: number;
  /** Absent: there is none. */
  readonly handover?: Handover;
}

/** Guests that their host has paused for the preferred site. No other host may restart them. */
export interface Handover {
  readonly vms: readonly VmId[];
  readonly to: readonly HostId[];
}

export interface ProtectReport extends RestartFacts {
  readonly vm: VmId;
  readonly epoch: Epoch;
}

/** Withdraws the protect reports of this VM up to this epoch. */
export interface UnprotectReport {
  readonly vm: VmId;
  readonly epoch: Epoch;
}

export interface ReachQuestion {
  readonly vms: readonly VmId[];
}

export interface StartOrder {
  readonly vm: VmId;
  readonly proof: RestartReason;
  /** The master has not seen the VM running lately. */
  readonly isAfterOutage?: boolean;
  /** The devices that its optional requests must leave to other VMs of the failover. */
  readonly reservations?: readonly DeviceReservation[];
}

export interface ReachabilityRequest {
  /** Instance and version of the last answer from this agent; null and 0 if there was none. */
  readonly instance: string | null;
  readonly since: number;
}

export interface ReachabilityResponse {
  readonly instance: string;
  readonly version: number;
  readonly vms: readonly ReportedVm[];
  /** VMs that the agent no longer reaches. */
  readonly gone: readonly VmId[];
  /** VMs that were removed, or are being removed. */
  readonly removed: readonly VmId[];
  /** There are more changes than fit into one answer. */
  readonly isMore: boolean;
}

export interface ReportedVm extends SeenVm {
  readonly vm: VmId;
  /** Revision of the VM's namespace record. */
  readonly revision: number;
  readonly state: HaState | null;
  /** See `unprovenOf`. Absent: it has none. */
  readonly writers?: readonly PathWriter[];
}

export interface LockQuestion {
  readonly vm: VmId;
}

/** Error codes that leave open whether the request was carried out. */
export const unknownOutcomes: readonly ErrorCode[] = [
  'timeout',
  'unreachable',
  'outcome-unknown',
  'stopped',
];

/** What a host says about its machine's clock. */
export interface ClockReport {
  readonly wallTime: number;
  /** Identifies the daemon's events in the history. */
  readonly run: string;
  /** How often the clock has stepped while this daemon ran; absent: never. */
  readonly steps?: number;
  readonly isSynchronised?: true;
}
