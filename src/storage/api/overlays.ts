// The store's part of snapshots: the overlays of a VM's open disks. See docs/internals/protocols/overlays.md.

import type { MergeProgress } from '../../ports/hypervisor/disk-layers.ts';
import type { ExportAddress } from './export-copy.ts';

/** A disk's export has the overlays that the record named when it was opened, and its requests wait until all of them are open. */
export interface Overlays {
  /** Gives the disk's export the overlays and the size that the record has now. Resolves when no request uses the former ones, and
   * all below the top overlay is durable. Does nothing unless the disk is open. */
  follow(disk: string): Promise<void>;
  /** True only if nothing can have been written to this overlay, because its disk has not followed the record since it was added. */
  isUnused(overlay: string): boolean;
  /** Serves a disk with these of its overlays. All of these objects must be open, and the view ends when one is closed. */
  serveView(view: ViewRequest): Promise<{ close(): Promise<void> }>;
  /** Estimates the space that a merge takes on each replica. Both objects must be open. */
  mergeBytes(overlay: string, below: string): Promise<number>;
  /** Begins to copy an overlay into the element below it. Both must be open. `end` must follow. */
  startMerge(overlay: string, below: string): Promise<StoreMerge>;
}

export interface ViewRequest {
  /** The disk, and its overlays from the bottom up. Without overlays the view has the size of the disk's own object. */
  readonly objects: readonly string[];
  readonly sizeBytes: number;
  readonly address: ExportAddress;
  readonly readOnly: boolean;
}

export interface StoreMerge {
  /** How much of the overlay has been copied. Rejects if the merge has failed. */
  progress(): Promise<MergeProgress>;
  /** When this resolves, the disk has the same flushed content without the overlay as with it, and that stays so until `end`. */
  complete(): Promise<void>;
  /** After `complete`, call this only when the disk has followed a record that no commit can change any more. Never rejects. */
  end(): Promise<void>;
}
