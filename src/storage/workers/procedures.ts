// What the control thread and a worker ask of each other. Both run the same build, so none of this is a stable format.
// Open disks, exports and other things in a worker are named by handles, which the control thread issues.

import type { DiskError, ErrorData } from '../../model/errors.ts';
import type { ComponentId, Epoch, HostId, ObjectId, StoreId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import type { Timings } from '../../model/limits.ts';
import type { IoCounters } from '../../model/monitoring/disk-io.ts';
import type { Blueprint, Component, DiskRecord, Fence } from '../../model/record.ts';
import type { RepairPriority } from '../../model/settings/repair-priority.ts';
import type { LayerKind } from '../../model/vm/snapshot.ts';
import type { SharedDevice } from '../../ports/disk.ts';
import type { GrantRequest } from '../api/space.ts';
import type { ZeroOptions } from '../block/block-device.ts';
import type { ComponentMessages } from '../block/messages.ts';
import type { CacheBudget } from '../component/checksum-cache.ts';
import type { ComponentMeta } from '../component/meta.ts';
import type { ComponentLosses } from '../component/open-components.ts';
import type { Contention } from '../component/scheduling/device-queues.ts';
import type { DeviceFigures } from '../devices/measured-disk.ts';
import type { FailureKind } from '../disk/failing-replicas.ts';
import type { DiskEvent, DiskResync, FillProgress, OpenDisk } from '../disk/open-disk.ts';
import type { ChainCall } from '../export/chain-calls.ts';
import type { Backing, ExportOptions, ParkedShape } from '../export/data-plane.ts';
import type { GapSource } from '../export/disk-gaps.ts';
import type { DetachedClients } from '../export/nbd/server.ts';
import type { RepairDemand } from '../mirror/copy/repair-demand.ts';

export type Handle = number;

/** A disk that is not ready to leave its worker after its requests were held for this long stays there. */
export const maxHoldMs = 250;

/** Roughly in proportion to the time that a worker spends on requests. */
export const requestCost = (requests: number, bytes: number): number => requests + bytes / 32_768;

/** Counters since the worker's start. */
export interface WorkerUse {
  readonly atMs: number;
  readonly busyMs: number;
  /** The `requestCost` of writers on other hosts. */
  readonly replicaCost: number;
}

/** Which thread of the receiving host serves each message of the component protocol. */
export const servedBy = {
  'component.create': 'control',
  'component.abandon': 'control',
  'component.bad': 'control',
  'component.workers': 'control',
  'component.take': 'worker',
  'component.reserve': 'worker',
  'component.read': 'worker',
  'component.empty': 'worker',
  'component.write': 'worker',
  'component.zero': 'worker',
  'component.flush': 'worker',
  'component.clear': 'worker',
  'component.equal': 'worker',
  'component.pieces': 'worker',
  'component.digests': 'worker',
  'component.entries': 'worker',
  'component.hash': 'worker',
  'component.inspect': 'worker',
  'component.convert': 'worker',
} as const satisfies Record<keyof ComponentMessages, 'control' | 'worker'>;

export interface WorkerSetup {
  readonly self: HostId;
  readonly count: number;
  readonly incarnation: number;
  readonly timings: Timings;
  /** Null: each worker's cache has the default size. */
  readonly cache: CacheBudget | null;
}

/** What the control thread believes about the other hosts. No safety rule reads it. */
export interface HostsView {
  /** Hosts with a session on the storage network, unless they were removed. */
  readonly connected: readonly HostId[];
  /** See `DiskOptions`. */
  readonly reachable: readonly HostId[];
  readonly mayReturn: readonly HostId[];
  readonly presumedDown: readonly HostId[];
  readonly atOwnSite: readonly HostId[];
  readonly blackHoles: readonly HostId[];
  /** That of this host's store; see `Floor`. */
  readonly floor: number;
}

export interface DiskStatus {
  readonly fence: Fence;
  readonly sizeBytes: number;
  readonly canUnmap: boolean;
  readonly isDirty: boolean;
  readonly resync: DiskResync | null;
  readonly fill: FillProgress | null;
  readonly refused: readonly ComponentId[];
  readonly waitsForSpace: boolean;
}

export interface ExportStatus {
  readonly connections: number;
  readonly requests: number;
  readonly inFlight: number;
  readonly io: IoCounters;
}

/** One worker's use of one device. */
export interface DeviceUse extends DeviceFigures {
  readonly grant: Handle;
  /** See `Keepalives.takeDelayedCost`. */
  readonly delayedCost: number;
  readonly contention: Contention;
}

/** What a worker needs to give repair its share of the whole host. */
export interface RepairView {
  readonly priority: RepairPriority;
  /** The sum of the other workers. */
  readonly others: RepairDemand;
  /** By grant: the sum of the other workers. */
  readonly contention: readonly (readonly [Handle, Contention])[];
}

export interface WorkerReport {
  /** Only those that have changed since they were last reported. */
  readonly disks: readonly (readonly [Handle, DiskStatus])[];
  readonly exports: readonly (readonly [Handle, ExportStatus])[];
  readonly devices: readonly DeviceUse[];
  readonly use: WorkerUse;
  readonly repair: RepairDemand;
}

/** The right to use a device, from when it is opened until it fails. */
export interface DeviceGrant {
  readonly handle: Handle;
  readonly shared: SharedDevice;
}

/** See `DevicePool`. */
export interface PoolState {
  readonly isComplete: boolean;
  readonly areAllUsable: boolean;
}

export interface DeviceState {
  /** Its place in the pool. */
  readonly index: number;
  readonly name: string;
  readonly problem: string | null;
}

export interface OpenDiskRequest {
  readonly object: ObjectId;
  readonly name: string;
  readonly epoch: Epoch;
  readonly layer: LayerKind | undefined;
  readonly guestRuns: boolean;
  readonly isOnlyRepair: boolean;
  readonly timings: Timings;
  /** The memory of a `LeaseCell`. */
  readonly lease: ArrayBufferLike;
  /** The newest record that the host knows. */
  readonly record: DiskRecord | null;
  readonly hosts: HostsView;
}

/** Methods of an open disk whose arguments and results are plain data. */
export type DiskMethod = keyof Pick<
  OpenDisk,
  | 'survey'
  | 'verify'
  | 'audit'
  | 'reviewRetired'
  | 'probeReplicas'
  | 'stopFilling'
  | 'moveReplica'
  | 'assertReplaceable'
  | 'replaceReplica'
  | 'baseForPartial'
  | 'addPartial'
  | 'removePartial'
  | 'grow'
  | 'addMirror'
  | 'addSuccessor'
  | 'removeMirror'
  | 'abortLayoutChange'
>;

/** What a step of the writer makes of a record. Null: it keeps the record. */
export type Proposal = { readonly next: DiskRecord | null } | { readonly refuse: true };

export type ChangeResult =
  | { readonly outcome: 'committed'; readonly record: DiskRecord }
  /** The record is the expected one, which the step refuses. */
  | { readonly outcome: 'refused' }
  /** Nothing was written, because the record is this one. */
  | { readonly outcome: 'stale'; readonly record: DiskRecord };

/** A request of the component protocol, as it passes between the threads. */
export type Relayed = [host: HostId, type: string, body: JsonValue, payload: Uint8Array];
export type RelayedResult = [error: ErrorData | null, body: JsonValue, payload: Uint8Array];

export interface DiskProcedures {
  openDisk(disk: Handle, request: OpenDiskRequest): Promise<void>;
  closeDisk(disk: Handle): Promise<void>;
  /** See `depart`. */
  leave(disk: Handle, server: Handle): Promise<DetachedClients | null>;
  callDisk(disk: Handle, method: DiskMethod, args: unknown[]): Promise<unknown>;
  restripe(disk: Handle, next: Blueprint, make: Handle): Promise<void>;
  checkpoint(disk: Handle): Promise<void>;
  read(disk: Handle, offset: number, length: number): Promise<[Uint8Array]>;
  emptyBytes(disk: Handle, offset: number, length: number): Promise<number>;
  write(disk: Handle, offset: number, bytes: Uint8Array, fua: boolean): Promise<void>;
  zero(disk: Handle, offset: number, length: number, options: ZeroOptions): Promise<void>;
  settled(disk: Handle): Promise<void>;
  flush(disk: Handle): Promise<void>;
  /** The lease is valid again: blocked requests may go on. */
  leaseRegained(disk: Handle): void;
  /** The lock is lost: blocked requests are dropped. */
  leaseLost(disk: Handle): void;
  forgetFailure(component: ComponentId): void;
  serve(server: Handle, disk: Handle, options: ExportOptions, backing: Backing): Promise<void>;
  park(server: Handle, shape: ParkedShape, options: ExportOptions): Promise<void>;
  holdReads(server: Handle): Promise<void>;
  attach(server: Handle, disk: Handle, backing: Backing): void;
  callChain(servers: readonly Handle[], name: ChainCall, args: unknown[]): Promise<unknown>;
  dropClients(server: Handle): void;
  setScanned(server: Handle, isScanned: boolean): void;
  setMetered(server: Handle, isMetered: boolean): Promise<void>;
  setGaps(server: Handle, gaps: GapSource | undefined): Promise<void>;
  closeExport(server: Handle): Promise<void>;
}

export interface ComponentProcedures {
  /** `grant` is null while the device is not used. */
  deviceChanged(device: DeviceState, grant: DeviceGrant | null): void;
  /** See `LocalDisk.settled`. */
  deviceSettled(grant: Handle, incarnation: string): void;
  /** Says which device has a component. */
  located(component: ComponentId, device: DeviceState, pool: PoolState): void;
  /** Closes a component that is about to be removed. */
  discard(component: ComponentId): Promise<void>;
  /** See `OpenComponents`. */
  surrender(component: ComponentId): Promise<ComponentLosses>;
  inherit(component: ComponentId, losses: ComponentLosses): void;
  shutDown(device: number): Promise<void>;
  /** Opens a component for the scrub. */
  borrow(loan: Handle, component: ComponentId): Promise<ComponentMeta>;
  scrubEmpty(loan: Handle, offset: number, length: number): Promise<number>;
  scrubVerify(
    loan: Handle,
    offset: number,
    length: number,
  ): Promise<{ readonly bad: number[]; readonly writer: HostId | null }>;
  release(loan: Handle): Promise<void>;
  /** Serves a request that came over the control thread's session. */
  request(request: Handle, ...relayed: Relayed): Promise<RelayedResult>;
  oneWay(...relayed: Relayed): void;
}

export interface WorkerProcedures extends DiskProcedures, ComponentProcedures {
  /** The first call. */
  setUp(setup: WorkerSetup): void;
  /** The watchdog's call. `delayedCosts`: by grant, what other workers have reported since the last one. */
  poll(
    changedHosts: HostsView | null,
    delayedCosts: readonly (readonly [Handle, number])[],
    repair: RepairView,
  ): WorkerReport;
  /** Connects the lanes for a disk that is about to come. False: one is missing, so its requests would be relayed. */
  connect(object: ObjectId, hosts: readonly HostId[]): Promise<boolean>;
  /** The control thread's session with this host has begun or ended. */
  sessionChanged(host: HostId, connected: HostsView['connected']): void;
  /** From now on the worker sends and answers no request. */
  disconnect(): void;
}

export interface ControlProcedures {
  /** Compare-and-swap on the disk's record, through its register. */
  changeRecord(
    disk: Handle,
    expected: DiskRecord | null,
    proposal: Proposal,
  ): Promise<ChangeResult>;
  diskStatus(disk: Handle, status: DiskStatus): void;
  exportStatus(server: Handle, status: ExportStatus): void;
  diskEvent(disk: Handle, type: DiskEvent, text: string, on?: Component): void;
  writesLost(disk: Handle): void;
  fenced(disk: Handle): void;
  storeRejected(disk: Handle, store: StoreId, begunAtMs: number): void;
  /** `kind` is null when the failure has ended. */
  replicaFailure(component: ComponentId, kind: FailureKind | null): void;
  confirmOwnLink(disk: Handle, atMs: number): Promise<boolean>;
  grantSpace(request: GrantRequest): number;
  makeComponents(make: Handle): Promise<void>;
  /** Calls `located`, and returns whether the component belongs to this worker. Rejects if that host is not served. */
  locate(component: ComponentId, writer: HostId): Promise<boolean>;
  /** Takes the component from the worker that has it. Rejects if this one must not open it for that host. */
  claim(component: ComponentId, writer: HostId): Promise<void>;
  deviceError(grant: Handle, kind: DiskError['kind'], message: string): void;
  /** A keepalive for a call of `request`. */
  working(request: Handle): void;
  /** Sends a request over the control thread's session. */
  relay(timeoutMs: number, ...relayed: Relayed): Promise<RelayedResult>;
  relayOneWay(...relayed: Relayed): void;
  /** Asks a host how many workers it has, and has it start the one of this object. 0: it has none. */
  workersOf(host: HostId, object: ObjectId): Promise<number>;
}
