// The interface of an open disk towards its exports and repair, and the options with which it is opened.

import type { DeviceClass } from '../../model/device.ts';
import type { ComponentId, Epoch, HostId, ObjectId, StoreId } from '../../model/ids.ts';
import type {
  Blueprint,
  Component,
  DiskRecord,
  Fence,
  PartialReplica,
} from '../../model/record.ts';
import type { LayerKind } from '../../model/vm/snapshot.ts';
import type { Environment } from '../../peer/environment.ts';
import type { Progress } from '../api/progress.ts';
import type { BlockDevice } from '../block/block-device.ts';
import type { Range } from '../block/piece-map.ts';
import type { Survey } from '../block/range-lists.ts';
import type { OwnLink } from '../link/path-probes.ts';
import type { RepairBudget } from '../mirror/copy/repair-budget.ts';
import type { Gate } from '../mirror/mirror.ts';
import { type OpenContext } from '../mirror/open-replicas.ts';
import type { FailingReplicas } from './failing-replicas.ts';

/** Changes the disk's record; rejects if the change is refused or its outcome is not known. */
export type ChangeDisk = (
  object: ObjectId,
  change: (record: DiskRecord) => DiskRecord,
) => Promise<DiskRecord>;

export type DiskEvent =
  | 'copyLost'
  | 'copyRestored'
  | 'resync'
  | 'full'
  | 'repaired'
  | 'unreadable'
  | 'replicaDamaged'
  | 'diverged'
  | 'copyAdded'
  | 'copyRemoved'
  | 'partialAdded'
  | 'partialRemoved'
  | 'partialMerged'
  | 'partialRefused'
  | 'restriping'
  | 'restriped';

export interface DiskOptions extends OpenContext, Pick<Environment, 'peer' | 'log' | 'probe'> {
  /** Called when a device rejected the data that was copied to a new component. */
  readonly onDeviceError: (store: StoreId, begunAtMs: number) => void;
  readonly failingReplicas: FailingReplicas;
  readonly ownLink: OwnLink;
  /** Absent: the cluster has no sites. */
  readonly isAtOwnSite?: (host: HostId) => boolean;
  readonly object: ObjectId;
  readonly epoch: Epoch;
  /** It is a snapshot's layer, so its offsets are not the guest's. */
  readonly layer?: LayerKind | undefined;
  /** For an overlay: the base of its chain, on whose thread it is opened. */
  readonly beside?: ObjectId | undefined;
  /** No client reads or writes during this opening, and the record may say so: see `UpToDate`. */
  readonly isOnlyRepair?: boolean;
  /** Called when acknowledged writes that were not flushed are lost. The disk answers no request any more: the guest
   * that made the writes has to be killed, and the disk closed. */
  readonly onWritesLost: () => void;
  /** Called when another writer has opened the disk. */
  readonly onFenced: () => void;
  /** The name of the device of `on`, which the disk does not know, is added to the text. */
  readonly onEvent: (type: DiskEvent, text: string, on?: Component) => void;
  readonly gate: Gate;
  readonly budget: RepairBudget;
  readonly change: ChangeDisk;
}

/** The options that do not come from the thread on which the disk is open. */
export type DiskRequest = Omit<DiskOptions, 'gate' | 'budget'>;

export interface OpenDisk extends BlockDevice {
  readonly object: ObjectId;
  readonly fence: Fence;
  /** Finds the blocks of the range that may have data, without reading them. It never waits for a replica, and may cover nothing. */
  survey(range: Range): Promise<Survey>;
  /** Checks a block that was reported as bad in this component, and replaces it from another replica if it is. */
  verify(component: ComponentId, offset: number): void;
  /** Checks the files of the in-sync replicas, and compares them. It gives them format 2 first, and rejects
   * if that fails. `acceptFrom`: see `DiskRecord`. */
  audit(acceptFrom?: HostId): Promise<void>;
  /** Verifies the disk, restores blocks from retired replicas, and releases these. Rejects if it was interrupted. */
  reviewRetired(review: RetiredReview): Promise<void>;
  /** Progress of the running resyncs and of the copy to a target layout. Null: there are none. */
  resync(): DiskResync | null;
  /** Probes the in-sync replicas, and returns whether all respond. One that does not is handled as faulty. An idle disk
   * would not notice otherwise. */
  probeReplicas(): Promise<boolean>;
  /** The replicas whose devices refused their data when that was tried last. */
  refusedReplicas(): readonly ComponentId[];
  /** Whether a write waits because the device of the last replica is full. */
  waitsForSpace(): boolean;
  /** Stops the copy to a component that is not in sync, as if its device had refused the data. */
  stopFilling(component: ComponentId): Promise<void>;
  /** Rejects if `replaceReplica` would be refused now, so that no component is created needlessly. */
  assertReplaceable(old: ComponentId): Promise<void>;
  /** Puts a component that exists and holds nothing yet in the place of one that is not in sync. Rejects with
   * `conflict` if the old one is in sync or resyncing, and with the error of the record's change. */
  replaceReplica(old: ComponentId, added: Component): Promise<void>;
  /** The best of these components as the base of a partial replica. Null: the stripe cannot get one now. */
  baseForPartial(stripe: number, candidates: readonly ComponentId[]): Promise<ComponentId | null>;
  /** Names a component that exists and holds nothing yet, and begins to fill it. Rejects as `replaceReplica` does. */
  addPartial(added: PartialReplica): Promise<void>;
  /** Rejects with `conflict` if no in-sync replica responds. */
  removePartial(partial: ComponentId, why: string): Promise<void>;
  /** Gives a replica that does not answer the place at which its files were found. False: they lack flushed writes. */
  moveReplica(move: ReplicaMove): Promise<boolean>;
  /** Grows the disk in place. Rejects with `conflict` during another layout change, and with `no-capacity`. */
  grow(sizeBytes: number, isOvercommitted: boolean): Promise<void>;
  /** Returns a suffix for the name of a new component. None is given twice, whoever opens the disk. */
  newSuffix(): string;
  /** Adds a mirror of components that exist and hold nothing yet. Rejects as `replaceReplica` does. */
  addMirror(stripes: readonly Component[]): Promise<void>;
  /** Adds a component that exists and holds nothing yet beside `old`, to succeed it. Rejects as `replaceReplica` does. */
  addSuccessor(old: ComponentId, added: Component): Promise<void>;
  /** Removes the mirror of these components, or one of the two components of a moving stripe. Rejects with `conflict` if
   * another one is not as good. */
  removeMirror(gone: ReadonlySet<ComponentId>): Promise<void>;
  /** Copies the disk to a target layout, which then replaces the current one. `make` creates its components once the
   * record names them. Resolves when copying has begun; rejects if it cannot begin. */
  restripe(next: Blueprint, make: () => Promise<void>): Promise<void>;
  /** Aborts the change to the target layout, unless the switch may be committed already. If nobody is filling that
   * layout, rejects as a change of the record does. */
  abortLayoutChange(next: Blueprint, reason: string): Promise<void>;
  /**
   * Some regions may differ between replicas or may not be durable on all of them, or their bits are not cleared yet.
   */
  readonly isDirty: boolean;
  /** See `OpenDisks.checkpoint`. */
  checkpoint(done: () => void): void;
  /** The layout that is being filled. Null: none is. */
  fillProgress(): FillProgress | null;
  /** Closes the disk. If the lease is valid, it first waits for requests in flight, and makes a checkpoint. */
  close(): Promise<void>;
}

export interface RetiredReview {
  /** The retired replicas that can be read. */
  readonly sources: readonly ComponentId[];
  /** The retired replicas to release, if the disk has no unreadable block and `inSync` stays in sync. */
  readonly release: readonly ComponentId[];
  /** The retired replicas for which no marks are kept any longer, on the same condition. */
  readonly untrack: readonly ComponentId[];
  readonly inSync: readonly ComponentId[];
}

export interface DiskResync extends Progress {
  readonly components: readonly ComponentId[];
  /** See `ProgressMeter`. */
  readonly steps: number;
}

export interface FillProgress {
  readonly next: Blueprint;
}

/** See `replica-move.ts`. */
export interface ReplicaMove {
  readonly component: ComponentId;
  readonly from: StoreId;
  readonly to: { readonly host: HostId; readonly store: StoreId };
  /** What the record said when the files were checked against it. */
  readonly epoch: Epoch;
  readonly wasInSync: boolean;
  readonly version: number;
  readonly deviceClass: DeviceClass;
  /** The data file has no holes. */
  readonly isAllocated: boolean;
}
