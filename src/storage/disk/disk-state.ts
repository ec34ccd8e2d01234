// The state of an open disk: its fence, its current and target layouts, and whether it is still open. This is all that
// the I/O path, the in-sync set, the resync and the layout changes share.

import { HoldfastError } from '../../model/errors.ts';
import type { ComponentId, Epoch } from '../../model/ids.ts';
import type { DiskRecord, Fence } from '../../model/record.ts';
import type { ProgressMeter } from '../api/progress.ts';
import { GuestLoad } from '../mirror/copy/guest-load.ts';
import type { Mirror } from '../mirror/mirror.ts';
import type { Replica } from '../mirror/replica.ts';
import { mayBeInSet } from '../mirror/replica-states.ts';
import type { DiskOptions } from './open-disk.ts';
import { PartialBlocks } from './partial/partial-blocks.ts';
import type { DiskIo } from './striped-io.ts';
import { type Layout, layoutOf, type TargetLayout } from './target-layout.ts';
import { UnreadableBlocks } from './unreadable-blocks.ts';

/** `meter` is null until it is known what the replica has missed. */
export interface ResyncAttempt {
  meter: ProgressMeter | null;
}

export class DiskState {
  readonly options: DiskOptions;
  sizeBytes = 0;
  fence: Fence = { epoch: 0 as Epoch, open: 0 };
  layout: Layout = layoutOf({ stripeBytes: 1, mirrors: [] }, []);
  /** Where requests go: to the current layout, or to both it and the target layout. */
  io: DiskIo = this.layout.io;
  /** The layout that is being filled to take the place of the current one. */
  target: TargetLayout | null = null;
  /** See `DiskRecord.format`. */
  isProven = false;
  isClosed = false;
  /** Acknowledged writes are lost, so no request is answered any more. */
  isSuspended = false;
  /** Replicas in the in-sync set that are not yet equal to the one that serves reads. */
  readonly reconciling = new Set<Replica>();
  /** The resyncs in progress. */
  readonly resyncs = new Map<ComponentId, ResyncAttempt>();
  onRecord: (record: DiskRecord) => void = () => {};
  /** A retired replica is tracked, so no write-intent mark is cleared. */
  keepsMarks = false;
  readonly load: GuestLoad;
  readonly unreadable: UnreadableBlocks = new UnreadableBlocks(this);
  readonly partialBlocks: PartialBlocks;

  constructor(options: DiskOptions) {
    this.options = options;
    this.partialBlocks = new PartialBlocks(options);
    this.load = new GuestLoad(options.clock, () => this.mirrors.map(({ uses }) => uses));
  }

  /** One mirror for each stripe. */
  get mirrors(): readonly Mirror[] {
    return this.layout.mirrors;
  }

  get replicas(): Replica[] {
    return this.mirrors.flatMap((mirror) => mirror.replicas);
  }

  mirror(stripe: number): Mirror {
    const mirror = this.mirrors[stripe];
    if (mirror === undefined) {
      throw new Error(`disk ${this.options.object} has no stripe ${stripe}`);
    }
    return mirror;
  }

  /** The other replicas of this replica's stripe. */
  others(replica: Replica): Replica[] {
    const mirror = this.mirrors.find((one) => one.replicas.includes(replica));
    return mirror?.replicas.filter((one) => one !== replica) ?? [];
  }

  /** Call this with each record that the writer has committed. */
  noteRecord(record: DiskRecord): void {
    const { retired = [] } = record;
    this.keepsMarks = retired.some(({ isTracked }) => isTracked);
    this.partialBlocks.noteRecord(record);
    this.onRecord(record);
  }

  /** Mirrors beyond those of the policy belong to a move that an earlier writer has begun. */
  noteSurplus(wanted: number): void {
    for (const replica of this.mirrors.flatMap(({ replicas }) => replicas.slice(wanted)))
      if (replica.state === 'absent') replica.note('added', wanted);
  }

  /** Whether a copy to this replica restores lost redundancy. */
  isRestoredBy(replica: Replica): boolean {
    const inSync = this.others(replica).filter(({ state }) => mayBeInSet(state));
    return inSync.length < (replica.facts.repairsBelow ?? Number.POSITIVE_INFINITY);
  }

  /** Records that a resync of the replica has failed because its device rejected the data. */
  noteWriteRejected(replica: Replica): void {
    replica.note('refused');
    this.options.failingReplicas.note(replica.component.id, 'writeRejected');
  }

  /** Reports the damage once, and lets repair rebuild the replica as soon as an attempt to mend it has failed. */
  noteDamage(replica: Replica, { message }: Pick<HoldfastError, 'message'>): void {
    const { failingReplicas, onEvent, name } = this.options;
    const { id, host } = replica.component;
    if (!failingReplicas.isDamaged(id)) onEvent('replicaDamaged', `${name} on ${host}: ${message}`);
    replica.note('damaged');
    if (replica.state !== 'absent') failingReplicas.forget(id);
    failingReplicas.note(id, 'damaged');
  }

  inaccessible(why: string): HoldfastError {
    return new HoldfastError('inaccessible', `${this.options.name}: ${why}`);
  }

  conflict(why: string): HoldfastError {
    return new HoldfastError('conflict', `${this.options.name}: ${why}`);
  }
}

export function idsOf(replicas: readonly Replica[]): ReadonlySet<ComponentId> {
  return new Set(replicas.map((replica) => replica.component.id));
}

export function stopped(): HoldfastError {
  return new HoldfastError('stopped', 'The disk is closed');
}
