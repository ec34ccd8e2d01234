// The runner as the layers above see it. The runner starts and stops the VMs of one host. It knows nothing of HA: HA
// calls it and subscribes to its events.

import type { Gap, RestoreProgress } from '../model/backup/live-restore.ts';
import type { Replacement } from '../model/backup/replacement.ts';
import type { CaptureSource, SnapshotCaptureRequest, VmCapture } from '../model/capture/capture.ts';
import type { DrainReason } from '../model/ha/drain.ts';
import type { Sizing } from '../model/ha/footprint.ts';
import type { Migration, MigrationOrder } from '../model/ha/migration.ts';
import type { RestartReason } from '../model/ha/restart.ts';
import type { Epoch, HostId, VmId } from '../model/ids.ts';
import type { JsonValue } from '../model/json.ts';
import type { DiskIo } from '../model/monitoring/disk-io.ts';
import type { OperationKind } from '../model/operations/conflicts.ts';
import type { Control } from '../model/operations/control.ts';
import type { PassedDevice } from '../model/passthrough/requests.ts';
import type { DeviceReservation } from '../model/passthrough/reservations.ts';
import type { SnapshotRequest } from '../model/snapshots/edits.ts';
import type { StaticIp } from '../model/snapshots/guest-conversion.ts';
import type { Demotion } from '../model/standby/demotion.ts';
import type { MoveDestination } from '../model/storage/disk-move.ts';
import type { SizeChange } from '../model/storage/disk-resize.ts';
import { type LinkParent } from '../model/storage/links.ts';
import type { WriterObstacle } from '../model/storage/path-writers.ts';
import type { ExpiryObstacle } from '../model/storage/snapshot-expiry.ts';
import type { ImagesByStorage } from '../model/storage-problem.ts';
import type { Offer } from '../model/vm/capabilities.ts';
import { type Disposal, type KeepRequest } from '../model/vm/disk-mark.ts';
import type { ServiceStatus } from '../model/vm/service-checks.ts';
import type { RestoreSource } from '../model/vm/snapshot.ts';
import type { RecoveryPoint, Standby } from '../model/vm/standby-mark.ts';
import type {
  Boot,
  CdromName,
  DiskSpec,
  GuestState,
  ObjectDisk,
  VmSnapshot,
  VmSpec,
} from '../model/vm/vm.ts';
import type { RepositoryJob } from '../ports/backup-repositories.ts';
import type { Guest, PathLock, ServedDisk } from '../ports/guests.ts';
import type { ServedObject } from '../ports/hypervisor/disk-layers.ts';
import type { GuestUsage } from '../ports/hypervisor/migration.ts';
import type { Stall } from '../ports/hypervisor/stalls.ts';
import type { RestartPreparationReply } from '../schema/cluster/restart.ts';
import type { AddedDisk, DiskResized } from '../schema/storage/disk.ts';
import type { GuestConversionResult } from '../schema/vm/guest-conversion.ts';
import type { DiskReader } from '../storage/api/export-copy.ts';
import type { ReadChain } from '../storage/api/salvage.ts';
import type { DiskWait, VmView } from '../storage/api/storage.ts';
import type { ImageWriters } from './ceph/image-writers.ts';
import type { CephPools } from './ceph-pools.ts';
import type { PathIdentities, PathRefusal } from './path-identities.ts';

export type { PathRefusal };

/** One row of a host's VM list. Hosts send these rows to each other. */
export interface RunningVm extends Sizing {
  readonly vm: VmId;
  readonly name: string;
  readonly epoch: Epoch;
  readonly state: GuestState;
  /** The guest has sent a heartbeat recently. */
  readonly ready: boolean;
  /** The guest has sent a heartbeat since its start, however long ago. */
  readonly wasHeard: boolean;
  /** The guest's heartbeats have stopped, and it does no disk I/O. */
  readonly hung: boolean;
  /** The evidence for that, as a clause. */
  readonly hungBecause?: string;
  /** The guest has panicked, and has not come back yet. */
  readonly hasPanicked?: true;
  /** It is hung after a panic, so `whenHung` does not apply. */
  readonly isDownAfterPanic?: true;
  /** See `Guest`. */
  readonly thawProblem?: string;
  readonly isOutOfSpace?: true;
  readonly isWatchdogOff?: true;
  /** The guest's host cannot use cgroups, so a CPU weight or limit has no effect. */
  readonly lacksCgroup?: true;
  /** The network cards of its definition that the guest has let go of, and cannot get back while it runs. */
  readonly lackedNics?: readonly string[];
  /** Why the path of one of its disks cannot be opened again, as a clause. */
  readonly pathProblem?: string;
  /** That no other host has one of its disks at paths, as a clause. */
  readonly unsharedPath?: string;
  /** Absent if the VM has no service checks. */
  readonly service?: ServiceStatus;
  /** The guest is to be restarted like a hung one: its checks had failed for this long when its host decided that. */
  readonly serviceFailedForMs?: number;
  /** IP addresses that its guest agent reports. */
  readonly addresses?: readonly string[];
  /** The target of its live migration, from the order until the migration has ended. */
  readonly migratingTo?: HostId;
  /** The guest was powered off, and the VM's record may not say so yet. */
  readonly isPoweredOff?: true;
  /** A drill is about to kill the guest, so its exit is no failure of its own. */
  readonly isDrilled?: true;
  /** See `Guest.passedDevices`. Absent: it asks for none. */
  readonly passedDevices?: readonly PassedDevice[];
  /** See `Guest.endsAtDeadline`. */
  readonly endsAtDeadline?: true;
  /** See `Guest.qemuVersion`. Absent: unknown. */
  readonly qemuVersion?: string;
}

/** A VM that is migrating to this host. It is listed until it appears among the running VMs, and never in both. */
export interface IncomingVm extends Sizing {
  readonly vm: VmId;
  readonly name: string;
  readonly from: HostId;
}

/** The live migrations whose source is this host. */
export interface Migrations {
  /** Resolves when the migration has ended, in whatever phase. Rejects only if it did not begin: `not-running`,
   * `conflict`, `bad-request`. A repeated order gets the outcome of the first. */
  start(order: MigrationOrder): Promise<Migration>;
  /** Resolves when the migration has ended. Rejects with `conflict` after the commit point, and if there is none. */
  cancel(vm: VmId): Promise<void>;
  /** For a guest that is cut off from its network: lifts the bandwidth limit of its migration, and ends a backup or clone
   * for which that waits. */
  hasten(id: string): void;
  /** Those under way and those that have ended recently, oldest first. */
  list(): Migration[];
  /** Calls the listener when a migration begins, makes progress or ends. */
  onChange(listener: (migration: Migration) => void): void;
}

/** The operations of this host, of all kinds. Each waits for its VM as src/model/operations/conflicts.ts says. */
export interface VmOperations {
  /** `text` is a clause such as "it is being backed up (task h1.7f3a)". */
  busyWith(vm: VmId): { readonly kind: OperationKind; readonly text: string } | null;
  /** Waits for the VM's operation or cancels it. Rejects if it may do neither. For a start, further operations are
   * kept away until somebody has taken the lock, or for some seconds. */
  makeWay(vm: VmId, request: 'start' | 'reboot'): Promise<void>;
  /** Cancels every operation for which a migration waits. */
  hastenMigrations(why: string): void;
}

export interface DiskMoveOrder {
  readonly disk: string;
  readonly to: MoveDestination;
  /** May refuse a new file before anything is copied to it. */
  readonly assertShared: (file: string) => Promise<void>;
}

export interface DiskMover {
  /** Throws if the VM's definition does not allow the move. */
  check(vm: VmId, disk: string, to: MoveDestination): void;
  /** For a VM that runs on this host or is off. After any error but `outcome-unknown` the disk is where it was. */
  move(vm: VmId, order: DiskMoveOrder, control: Control): Promise<void>;
  /** Deletes what earlier moves have left of a VM that does not run. */
  collect(vm: VmId): Promise<void>;
}

/** Writes the content of a new disk, and then calls `flush`. By rejecting it cancels the addition. */
export type FillDisk = (served: ServedDisk, flush: () => Promise<void>) => Promise<void>;

/** For a VM that runs on this host, or is off. After any error but `outcome-unknown` it has the disks that it had.
 * `check` runs under the VM's lock, after any wait, and refuses the change by throwing. */
export interface DiskChanger {
  /** Chooses the name of the disk, and that of a new image. Without `content` it is empty. */
  add(
    vm: VmId,
    disk: DiskSpec,
    control: Control,
    check: () => void | Promise<void>,
    content?: FillDisk | LinkParent,
  ): Promise<AddedDisk>;
  /** For a VM that is off. `fill` is called for one new disk after another, and one commit swaps them all. */
  replace(
    vm: VmId,
    replacement: Replacement,
    control: Control,
    fill: FillDisk,
    disposal?: Disposal,
  ): Promise<void>;
  /** Returns whether a guest has the image. A running guest loses its former one first, also if this rejects. */
  insert(
    vm: VmId,
    iso: DiskSpec & { name: CdromName },
    control: Control,
    fill: FillDisk,
  ): Promise<boolean>;
  /** Deletes the drive's image, if it has one. */
  eject(vm: VmId, drive: CdromName, control: Control): Promise<void>;
  /** Without `keep` it deletes the disk, unless that is a file or an adopted image. */
  remove(
    vm: VmId,
    disk: string,
    control: Control,
    check: () => void,
    disposal?: Disposal,
  ): Promise<void>;
  /** Gives the VM a removed disk back from the recycle bin, under its former name if that is free. */
  bringBack(vm: VmId, item: string, control: Control): Promise<AddedDisk>;
}

/** For a VM that runs on this host, or is off. */
export interface ExpiryState {
  /** Negative: the time has been over for so long. */
  readonly leftMs: number;
  readonly obstacle: ExpiryObstacle | null;
}

export interface Snapshotter {
  /** Null: the snapshot with this id does not expire, or is being created or removed. */
  readonly expiries: { stateOf(vm: VmId, id: number): ExpiryState | null };
  /** What a failure leaves of the snapshot is removed in the background. */
  create(vm: VmId, request: SnapshotRequest, control: Control): Promise<VmSnapshot>;
  /** A running guest is killed, and the VM started again. */
  revert(
    vm: VmId,
    name: string,
    removeLater: boolean,
    control: Control,
    disposal?: Disposal,
  ): Promise<void>;
  /** Gives a stopped VM the state from before a restore or a revert, which is an item of the recycle bin. The present one
   * takes its place there. */
  undo(vm: VmId, item: string, control: Control, keep: KeepRequest): Promise<void>;
  /** Rejects with what this host lacks for `convertGuest`. */
  assertCanConvert(): Promise<void>;
  /** Gives the guest of a stopped VM virtio drivers and devices, under a new snapshot: wholly or not at all. */
  convertGuest(
    vm: VmId,
    staticIp: StaticIp,
    control: Control,
    onStep: (text: string) => void,
  ): Promise<GuestConversionResult>;
  /** Applies a backup, if any, to a standby VM, and keeps its recovery points. False: its mark is no longer `seen`. */
  updateStandby(
    vm: VmId,
    seen: Standby,
    next: NextPoint | null,
    control: Control,
  ): Promise<boolean>;
  /** Makes a standby VM an ordinary one with the content of this recovery point, and gives up the later ones. Once its mark
   * is gone, a start completes that even if this rejects. */
  promote(vm: VmId, backup: string, control: Control, seen?: Demotion): Promise<void>;
  /** Resolves when the snapshot is gone. Once it is `removing`, the work goes on even if this rejects. */
  remove(vm: VmId, name: string, control: Control, mayPurge?: boolean): Promise<void>;
  /** The `CaptureSource` for snapshots. A VM may have several such captures. Until the last is closed, the VM does not
   * migrate, and its disks and snapshots cannot be changed; if it is off, it cannot start. */
  read(vm: VmId, request: SnapshotCaptureRequest): Promise<VmCapture>;
  /** Whether this host has a capture of one of the VM's snapshots. */
  isRead(vm: VmId): boolean;
}

/** A backup, as a standby VM is to get it. */
export interface NextPoint {
  readonly point: RecoveryPoint;
  /** That of a new VM, restored from the backup. */
  readonly definition: VmSpec;
  readonly schedules: JsonValue;
  readonly notes: readonly string[];
  /** The disks whose content the backup has. */
  readonly disks: readonly string[];
  /** Those of them in which it may lack blocks. */
  readonly incompleteDisks: readonly string[];
  /** `base` is that of a `TargetDisk`. */
  write(disk: ServedObject, base: string | null | undefined): RepositoryJob<unknown>;
}

export interface Suspender {
  /** Throws if the VM's definition does not allow a suspend. */
  check(vm: VmId): void;
  /** For a guest of this host. After any error but `outcome-unknown` it is not suspended. Any start resumes it. */
  suspend(vm: VmId, control: Control): Promise<void>;
  /** Makes the next start of a suspended VM a boot. Rejects as `lock` does. */
  discard(vm: VmId): Promise<void>;
}

export interface StartOptions {
  /** Start the VM only if its record still says that it is protected. */
  readonly byHa: boolean;
  /** Returns false once the requesting host is unreachable: its user may have been told since that the VM is off. */
  readonly isWanted?: () => boolean;
  /** Refuse the start if a Ceph client that the record does not list has one of the VM's images open. */
  readonly needsImagesAlone?: boolean;
  /** Why HA restarts the VM. It is recorded in the same change that takes the lock. */
  readonly proof?: RestartReason;
  /** HA has not seen the VM running lately, so another cluster may have taken it over. */
  readonly isAfterOutage?: boolean;
  /** The devices that its optional requests must leave to other VMs of the failover. */
  readonly reservations?: readonly DeviceReservation[] | undefined;
}

/** Throws or rejects to refuse a start. Undefined: there is nothing to wait for. */
export type StartCheck = (vm: VmId, options: StartOptions) => Promise<void> | undefined;

export type PowerListener = (vm: VmId, epoch: Epoch) => void;

/** The part of the runner that HA uses. */
export interface VmRunner {
  /** Takes the lock, opens the disks and starts the guest. Rejects with `lock-held`, `not-protected`, `inaccessible`,
   * `no-capacity`, `already-running`, `guest-failed`, ...; then nothing runs and the lock is released. */
  start(vm: VmId, options: StartOptions): Promise<Epoch>;
  /** Processes that are launched ahead of a start by HA, and run nothing until then. A host may decline. */
  readonly prestartedGuests?: {
    /** The guest is discarded after this time unless a start has taken it. */
    prepare(vm: VmId, forMs: number): void;
    discard(vm: VmId): Promise<void>;
  };
  /** Another host runs the VM at this epoch. A paused guest of an earlier one can never resume, and is killed. */
  runsElsewhere(vm: VmId, epoch: Epoch): void;
  /** How Holdfast keeps the VM's guest on this host from answering just now, if it does. */
  stallsOf(vm: VmId): readonly Stall[];
  /** The required disks for which the VM's guest waits; null if its disks are not open. */
  diskWaits(vm: VmId): readonly DiskWait[] | null;
  /** Rejects if this host lacks something other than room that a start of the VM needs. */
  assertResources(view: VmView): Promise<void>;
  /** Why a start here would find no proof that the VM's former guests are fenced; null if it would. */
  writerObstacle?(view: VmView): Promise<WriterObstacle | null>;
  /** False only if that host says that no guest of the VM, and no request of one, is left there. */
  mayWriteOn(host: HostId, vm: VmId): Promise<boolean>;
  /** Probes all placement groups of these Ceph storages now, so that this host's offer is up to date. Never rejects. */
  probeStorages(names: readonly string[]): Promise<void>;
  /** Whether every placement group that these images depend on has answered a new probe. Never rejects. */
  reachesImages(images: ImagesByStorage): Promise<boolean>;
  /** How many reads and writes the VM's guest has completed on its RBD images; null if that is unknown. Never rejects. */
  completedOnCeph(vm: VmId): Promise<number | null>;
  /** Records, here or through another host, that the VM was powered off at this epoch. Resolves with whether it is recorded. */
  recordPowerOff(vm: VmId, epoch: Epoch): Promise<boolean>;
  /** Kills a hung guest, as if it had crashed. Rejects with `conflict`, and does nothing, if the guest is not hung (any
   * more) or has another epoch. */
  killHung(vm: VmId, epoch: Epoch): Promise<void>;
  /** Guests of this host, including those that are starting or stopping. */
  running(): readonly RunningVm[];
  /** VMs for which this host has reserved memory. `onChange` covers them too. */
  incoming(): readonly IncomingVm[];
  readonly migrations: Migrations;
  /** Why this host takes no VMs; null if it does. `onChange` covers it too. */
  drain(): DrainReason | null;
  capacity(): { readonly cpus: number; readonly memoryBytes: number };
  /** What this host offers to guests; the same object until it changes. Undefined: it runs none. */
  offer(): Offer | undefined;
  /** Sets a check of each VM that is about to migrate here. It returns the rule that forbids that, or null. */
  checkIncoming?(refusal: (vm: VmId) => string | null): void;
  /** Calls the listener when something in `running()` changed. */
  onChange(listener: () => void): void;
  /** Calls the listener once for each guest that was started here, or adopted from an earlier daemon. */
  onPoweredOn(listener: PowerListener): void;
  /** Calls the listener when a VM was powered off on purpose, before that is recorded. A crash is no power-off. */
  onPoweredOff(listener: PowerListener): void;
}

/** What users can do to a guest that runs on this host, besides powering it off. */
export interface GuestControl {
  /** Shuts the guest down and starts the VM again here, with its present definition. The VM stays protected throughout:
   * if this host fails or cannot start it, HA starts it elsewhere. With `beforeKill` the guest is killed instead, once the
   * start is known to fit and that call has resolved. */
  reboot(vm: VmId, beforeKill?: () => Promise<void>): Promise<void>;
  reset(vm: VmId): Promise<void>;
  /** Brings the guest's CD-ROM drive in line with the VM's definition. */
  syncCdrom(vm: VmId): Promise<void>;
  /** The same for the limits of its disks and for its network cards. Returns what it has not got, each as a sentence. */
  syncDevices(vm: VmId): Promise<readonly string[]>;
  /** Like `syncDevices`, for the rules of its cards, which wait for no operation. A VM without a guest here needs nothing. */
  syncPortRules(vm: VmId): Promise<readonly string[]>;
  /** Returns why this host cannot load the rules of the VM's guest; nothing if they are in force. */
  checkPortRules(vm: VmId): Promise<readonly string[]>;
}

/** Asks other hosts to record a power-off. Resolves with whether it is recorded. */
export type RecordElsewhere = (vm: VmId, epoch: Epoch) => Promise<boolean>;

export interface FirmwareEdit {
  /** The objects to create, each in the place of a former one of its name. It is called once, and may refuse. */
  readonly objects: (current: VmSpec) => readonly ObjectDisk[];
  /** Changes the settings. It may be called several times. */
  readonly edit: (current: VmSpec) => VmSpec;
}

export interface DrillControl {
  /** Rejects if this host could not start the VM again, with its present definition. */
  assertRestartable(vm: VmId): Promise<void>;
  markForDrill(vm: VmId, isDrilled: boolean): void;
  /** Kills the guest as if it had crashed. */
  killForDrill(vm: VmId): void;
}

export interface Runner extends VmRunner, GuestControl, DrillControl {
  /** Sets a check that each start passes before it takes the lock. */
  checkStarts(check: StartCheck): void;
  readonly cephPools: CephPools;
  readonly operations: VmOperations;
  readonly diskMoves: DiskMover;
  /** For a VM that is off. Rejects as `lock` does. */
  changeFirmware(vm: VmId, change: FirmwareEdit): Promise<void>;
  readonly diskResizes: {
    /** Grows a disk of a VM that runs on this host, or is off. */
    resize(vm: VmId, disk: string, change: SizeChange, control: Control): Promise<DiskResized>;
  };
  /** Ends the link of a disk on Ceph, and resolves with whether it had one. The VM must run on this host, or be off. */
  flattenDisk(vm: VmId, disk: string, control: Control): Promise<boolean>;
  /** Base images: the copies of library images on Ceph, to which new disks are linked. */
  readonly baseImages: {
    parentIn(
      storage: string,
      libraryImage: VmId,
      control: Control,
      fill: FillDisk,
    ): Promise<LinkParent | null>;
    removeUnfinished(libraryImage: VmId): Promise<void>;
    removeFrom(storage: string): Promise<void>;
  };
  readonly diskChanges: DiskChanger;
  readonly suspensions: Suspender;
  readonly snapshots: Snapshotter;
  readonly liveRestores: LiveRestorer;
  /** Writes the content of a chain to an empty disk of the VM. Rejects when `until` settles. */
  flatten(
    chain: ReadChain,
    vm: VmId,
    to: ServedDisk,
    until: Promise<unknown>,
    onProgress: (doneBytes: number) => void,
  ): Promise<void>;
  /** Of the present state of a VM that runs on this host, or is off. */
  readonly captures: { readonly open: CaptureSource };
  /** Whoever writes to a VM's RBD images goes through this, as its guest does. */
  readonly imageWriters: ImageWriters;
  /** Adopts the guests that an earlier daemon left. */
  adoptGuests(): Promise<void>;
  /** Whether an adopted guest still waits for its lease or its disks. */
  isAdoptingGuests(): boolean;
  /** Lets the guests run for `forMs` from now even if this daemon ends. */
  prepareRestart(forMs: number): Promise<RestartPreparationReply>;
  /** Powers a VM off, whether it runs here or HA is trying to start it. Its protection ends in the same change of the
   * record that releases its lock. */
  stopVm(vm: VmId, options: { readonly force: boolean }): Promise<{ readonly wasKilled: boolean }>;
  /** Shuts a guest of this host down, and kills it after `graceMs`. The VM stays protected, so HA starts it again. */
  shutDownProtected(vm: VmId, graceMs: number): Promise<void>;
  /** With a reason, the host refuses all starts and incoming migrations. */
  setDrain(reason: DrainReason | null): void;
  /** Records that the VM was powered off, at this epoch, on another host that cannot record it. */
  keepOff(vm: VmId, epoch: Epoch): Promise<void>;
  /** Sets the fallback for a power-off that this host cannot record. */
  onUnrecorded(record: RecordElsewhere): void;
  isHere(vm: VmId): boolean;
  /** The VM's guest on this host, for what changes neither its state nor its devices. */
  guest(vm: VmId): Pick<Guest, 'agent' | 'state'> | null;
  /** What the VM's guest uses of this host; null if there is no guest, or its driver cannot tell. */
  usage(vm: VmId): Promise<GuestUsage | null>;
  /** The I/O of the VM's guest on each disk object that is open here. */
  diskIo(vm: VmId): DiskIo[];
  /** The same for its disks on Ceph and at paths; null if that is unknown at the moment. Never rejects. */
  directIo(vm: VmId): Promise<DiskIo[] | null>;
  /** What the guest's process has counted on all its disks, with their waits; null if that is unknown. Never rejects. */
  guestIo(vm: VmId): Promise<DiskIo[] | null>;
  /** Returns why no guest can boot from `boot` on this host; null: it may. */
  bootProblem(boot: Boot): Promise<string | null>;
  /** Why this host cannot use a disk at this path; null if it can. */
  pathProblem(path: string): Promise<string | null>;
  pathLock(path: string): Promise<PathLock>;
  /** Returns the start of a disk at a path; null if this host cannot read it. */
  pathHead(path: string): Promise<Uint8Array | null>;
  readonly pathIdentities: Pick<PathIdentities, 'identified' | 'renamed' | 'replaced' | 'refusals'>;
  /** Kills all guests and refuses further starts, because this host was removed from the cluster. */
  leave(): void;
  readonly hasLeft: boolean;
  /** Detaches from the guests, because the daemon is stopping. They keep running under their guards. */
  detach(): Promise<void>;
}

/** For a VM that is off. After any error but `outcome-unknown` it has the disks that it had. */
export interface LiveReplacer {
  /** Gives the VM empty disks that a live restore fills, and sets its former ones aside. `fill` gets the firmware's state. */
  begin(
    vm: VmId,
    replacement: Replacement,
    source: Pick<RestoreSource, 'at' | 'backup'>,
    control: Control,
    fill: FillDisk,
    disposal?: Disposal,
  ): Promise<void>;
  /** Gives the former disks back, if the restore that has the snapshot with this id has not ended. */
  undo(vm: VmId, snapshot: number): Promise<void>;
}

export interface LiveRestorer {
  readonly replacements: LiveReplacer;
  /** Called when this host has ended a restore, and nothing was lost. */
  onWhole: (source: RestoreSource) => void;
  /** For a recovery into the new VM `vm`. A backup that cannot be read shows in `loss`. */
  openBase(vm: VmId, source: RestoreSource, disk: UnrestoredDisk): Promise<BackupBase>;
  /** For a VM that this host is creating, and whose disks are empty and closed. */
  begin(vm: VmId, epoch: Epoch, source: RestoreSource): Promise<void>;
  progressOf(vm: VmId): RestoreProgress;
  /** Lets prunes have the backup. It tries for an hour, and never rejects. */
  unpin(vm: VmId, source: Pick<RestoreSource, 'at' | 'backup'>): Promise<void>;
}

/** The lowest object of a disk in a live restore, and the ranges that it may lack. */
export interface UnrestoredDisk {
  readonly name: string;
  readonly reader: DiskReader;
  readonly gaps: readonly Gap[];
}

export interface BackupBase {
  readonly reader: DiskReader;
  /** What the backup could not supply of the gaps so far. */
  loss(): { readonly bytes: number; readonly cause: string };
  close(): void;
}
