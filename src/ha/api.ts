// The HA module as the manager and the host see it.

import type { DrainReason } from '../model/ha/drain.ts';
import type { ProtectionStatus } from '../model/ha/protection.ts';
import type { VmRecovery, WaitReason } from '../model/ha/recovery.ts';
import type { Epoch, HostId, Term, VmId } from '../model/ids.ts';
import type { LinkHealth } from '../model/link-health.ts';
import type { Offer } from '../model/vm/capabilities.ts';
import type { RunningVm } from '../runner/api.ts';
import type {
  StorageAccess,
  StorageCatalog,
  StorageInventory,
  StorageLocks,
  StorageMetadata,
  StorageRelocation,
  VmView,
} from '../storage/api/storage.ts';
import type { HaMigrations } from './migration-api.ts';
import type { Measurement } from './placement/measured-load.ts';
import type { Target } from './placement/placement.ts';

export type { RunningVm };

/** The parts of the store that HA uses. It never touches a disk. */
export type HaStorage = StorageAccess &
  StorageCatalog &
  StorageInventory &
  StorageLocks &
  StorageMetadata &
  Pick<StorageRelocation, 'relocateReplicasTo'>;

/** vSphere's names. `unknown`: the host has not been seen since this agent started. */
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
  /** Milliseconds since its last heartbeat; null if never seen. */
  readonly silentForMs: number | null;
  readonly running: readonly RunningVm[];
  /** Of a host that has failed: what it reported last. Only for people, since it may be out of date. */
  readonly lastRunning?: readonly RunningVm[] | undefined;
  /** Undefined for a witness, and for a host that has not been seen. */
  readonly offer?: Offer | undefined;
  readonly cpus: number;
  readonly memoryBytes: number;
  /** Faults of its storage link; undefined if it reports none. */
  readonly link?: LinkHealth | undefined;
  /** Why it takes no VMs, by its own report; undefined if it takes them, or has failed. */
  readonly drain?: DrainReason | undefined;
  /** How far its machine's clock is ahead of the cluster's time; null or undefined if that is not known. */
  readonly clockOffsetMs?: number | null;
  /** It is up, at a site to which the link from this host's site is lost. */
  readonly isBeyondLostLink?: true;
}

/** Two sites that are up, and do not reach each other on the storage network. */
export interface LostLink {
  /** In alphabetical order. */
  readonly sites: readonly [string, string];
  /** When this host noticed it, in Unix milliseconds. */
  readonly since: number;
  /** The hosts that are known to reach both sites. */
  readonly inContact: readonly HostId[];
}

export interface Waiting {
  readonly vm: VmId;
  readonly name: string;
  readonly reason: WaitReason;
  /** A sentence that says what the VM waits for. */
  readonly text: string;
  /** The host of another HA partition that keeps renewing its lock. */
  readonly runsOn?: HostId;
  /** It waits for a proof that its former guest cannot write to its disks at paths any more. */
  readonly awaitsFence?: boolean;
}

/** The state of a VM's failover on the master. */
export interface FailoverProgress {
  /** The host on which the VM last ran; null if that is unknown. */
  readonly from: HostId | null;
  /** A sentence that says how it failed. */
  readonly failure: string;
  readonly downForMs: number;
  /** Null: it is not on the wait list. */
  readonly wait: Pick<Waiting, 'reason' | 'text'> | null;
  /** When a back-off is over, or a wait for dependencies times out; null for other waits. */
  readonly waitEndsInMs: number | null;
  /** The host that was ordered to start it. */
  readonly target: HostId | null;
  readonly failedAttempts: number;
}

/** A guest that waits for a disk which its host cannot reach. Hosts send this to each other. */
export interface StuckGuest {
  readonly vm: VmId;
  readonly host: HostId;
  readonly epoch: Epoch;
  /** What `host` lacks of the disk for which the guest waits, as a clause. */
  readonly cause: string;
  /** Why HA does not restart the VM on another host, as a clause; null if nothing is known to prevent that. */
  readonly obstacle: string | null;
}

export interface Ha {
  readonly state: HostState;
  readonly migrations: HaMigrations;
  master(): HostId | null;
  term(): Term;
  /** Every host that this agent knows, itself included. */
  hosts(): HaHostView[];
  lostLinks(): LostLink[];
  protectionStatus(vm: VmId): ProtectionStatus;
  /** Chooses the host on which to start a VM now, by capacity, access to its objects, its placement rules, data
   * locality and load. Null if no host can run it. */
  place(vm: VmId, except?: readonly HostId[]): HostId | null;
  /** Tells placement what the guests of this host use. */
  measured(measurement: Measurement): void;
  /** Frees what `place` has set aside for a start that is not made. */
  unplace(vm: VmId): void;
  /** Runs `query`, and undoes what `place` and `ruleObstacle` have set aside or freed for the VM in it. */
  dryRun<Result>(vm: VmId, query: () => Result): Result;
  /** The hosts that could start VMs, with the capacity that they report. */
  targets(): Target[];
  /** Says which hard rules keep the VM off all hosts that have the capacity for it; null if rules are not the obstacle. */
  ruleObstacle(vm: VmId): string | null;
  /** The hard rule that forbids a user to start the VM on this host now; null if there is none. */
  ruleRefusal(vm: VmId): string | null;
  /** Whether this host has stalled since then, or is just recovering from a stall. Requests from before must be
   * dropped: their callers got no response, and may have retried on another host. */
  hasStalledSince(atMs: number): boolean;
  /** The wait list of this partition's master: VMs that it cannot start yet, and why. On agents it is some seconds
   * old. */
  waiting(): Waiting[];
  /** Null unless this host is master, and misses the VM. */
  failoverOf(vm: VmId): FailoverProgress | null;
  /** The VM's guest, on whichever host, if it waits for a disk that its host cannot reach. */
  stuckGuestOf(view: VmView): StuckGuest | null;
  /** Failovers that this host carried out as master, oldest first. */
  recoveries(): VmRecovery[];
}
