// What the steps of a snapshot leave to the kind of a disk's layers. See docs/internals/protocols/snapshots.md.

import type { HoldfastError } from '../../../model/errors.ts';
import type { MergeProgress } from '../../../ports/hypervisor/disk-layers.ts';
import type { GuestChains } from '../guest-chains.ts';
import type { SnapshotVm } from '../participant.ts';

export interface LayerSteps {
  /** The size of the object that holds a layer of a disk of this size, even if all of it is written. */
  objectBytes(diskBytes: number): number;
  /** At the start of an object that reads as zeros, this makes it an empty layer. */
  emptyHeader(diskBytes: number): Uint8Array;
  /** Gives the disk the size of its pending resize, for which the top layer has room. A guest is told afterwards. */
  grow(held: SnapshotVm, disk: string, sizeBytes: number): Promise<void>;
  /** Estimates the space that the merge takes on each replica. */
  mergeBytes(held: SnapshotVm, merge: MergePlan): Promise<number>;
  merge(held: SnapshotVm, merge: MergePlan, watch: MergeWatch): LayerCopy;
}

export interface MergePlan {
  readonly disk: string;
  readonly layer: string;
  readonly below: string;
  /** From the base up to the layer. */
  readonly chain: readonly string[];
  /** The size of the disk above the layer. */
  readonly sizeBytes: number;
}

export interface MergeWatch {
  readonly chains: GuestChains;
  /** The element below has grown for this merge. */
  readonly hasGrown: boolean;
  /** Null: the merge may go on. */
  readonly obstacle: () => HoldfastError | null;
  readonly onStarted: () => void;
  /** Polls and reports until the copy is ready. Rejects with the obstacle. `poll` resolves with null if it cannot tell. */
  readonly untilReady: (poll: () => Promise<MergeProgress | null>) => Promise<void>;
}

/** The layer stays in its chain until `settle`, which must follow whatever else has failed. */
export interface LayerCopy {
  /** Resolves when the element below has caught up with the layer. */
  copy(): Promise<void>;
  /** When this resolves, the disk has the same flushed content without the layer as with it, and that stays so until `settle`. */
  complete(): Promise<void>;
  /** Takes the layer out of the chain or keeps it, as the record says. See `GuestChains.settle`. */
  settle(isRecordKnown: boolean): Promise<boolean>;
}
