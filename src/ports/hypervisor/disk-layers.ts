// The hypervisor's part of snapshots. See docs/internals/protocols/snapshots.md.

import type { HoldfastError } from '../../model/errors.ts';
import type { ImageReader, LayerGaps } from '../../model/qcow2/layer-tables.ts';
import { type MergeObjects } from '../../model/qcow2/merge-estimate.ts';
import type { PathDisk } from '../../model/vm/path-disk.ts';

/** A disk object at the NBD socket of this host. Its export has the same name. */
export interface ServedObject {
  readonly name: string;
  readonly socket: string;
}

type LayersByDisk = Readonly<Record<string, readonly ServedObject[]>>;

/**
 * The layers of `disks` alone. A guest that is resumed or migrated starts with only the disks that it
 * had before. Any other disk gets its layers when it is hot-plugged.
 */
export function layersOfDisks(disks: readonly string[], all: LayersByDisk = {}): LayersByDisk {
  return Object.fromEntries(Object.entries(all).filter(([disk]) => disks.includes(disk)));
}

export interface MergeProgress {
  readonly copiedBytes: number;
  readonly totalBytes: number;
  /** What is below the layer has caught up. If the layer is the top one, both get each write of the guest. */
  readonly isReady: boolean;
}

/** `hold`: from `prepare` or `hold` until `release`. `merge`: from `startMerge` until `settleMerge`. */
export type LayerWork =
  | { readonly kind: 'hold' }
  | { readonly kind: 'merge'; readonly disk: string; readonly layer: string };

/** The layers of a running guest. It does one `LayerWork` at a time, which outlives the daemon. No call lifts a pause by
 * the guard, and no `Guest.resume` starts processors that are held. */
export interface GuestLayers {
  /** Known without asking the guest's process, also if an earlier daemon began it. */
  readonly unsettled: LayerWork | null;
  /** The disks that had layers when the guest's process started. Known in the same way. */
  readonly atLaunch: readonly string[];
  /** By disk, the names of the layers that the guest reads through now, from the bottom up. A disk without layers may be
   * left out. */
  chains(): Promise<Readonly<Record<string, readonly string[]>>>;
  /** Gives an adopted guest the sockets that a new daemon has created for the layers in the VM's record. The guest need
   * not have all of them. */
  reconnect(layers: readonly ServedObject[]): Promise<void>;

  /** Opens an empty layer for each of these disks (there may be none), without using it yet. `release` must follow, also
   * if this rejects. */
  prepare(layers: Readonly<Record<string, ServedObject>>): Promise<void>;
  /** Stops the guest's processors. When this resolves no request is in flight, and every disk is flushed, including RBD
   * images, `efivars` and `tpm`. Nothing is written to them until `release`. */
  hold(): Promise<void>;
  /** During the hold: puts all prepared layers on top of their disks, or none. What is below them is not written again,
   * except by a merge. */
  switchOver(): Promise<void>;
  /** Lets the processors run, and closes the prepared layers that are on no disk. May be repeated. */
  release(): Promise<void>;

  /** Begins to copy the layer's data into the element below it. The layer stays in the chain, and keeps getting the
   * guest's writes, until `settleMerge`. That must follow, also if this rejects. `hasGrown`: the object below has
   * grown, and has disconnected the guest. */
  startMerge(disk: string, layer: string, hasGrown?: boolean): Promise<void>;
  /** Rejects with `guest-failed` if the merge has failed. */
  mergeProgress(): Promise<MergeProgress>;
  /** When this resolves, the disk has the same flushed content without the layer as with it, and that stays so until
   * `settleMerge`. For the top layer this stops the guest's processors. */
  holdMerge(): Promise<void>;
  /** `merged` (only after `holdMerge`): takes the layer out of the chain and closes it. `kept`: cancels the merge. Then
   * it lets the processors run. May be repeated. Rejects with `conflict` if the guest cannot get that chain; it must
   * then be killed. The layer is served until this has resolved. */
  settleMerge(outcome: 'merged' | 'kept'): Promise<void>;
}

export interface OfflineMerge {
  /** The raw base first. The last one is merged into the one before it, and nothing else is written. */
  readonly chain: readonly ServedObject[];
  /** The size of the disk. */
  readonly sizeBytes: number;
  readonly onProgress: (copiedBytes: number, totalBytes: number) => void;
  /** Polled at least twice a second. Once it is true, the merge ends and rejects. */
  readonly isCancelled: () => boolean;
}

export interface ChainExportRequest {
  /** The raw base first; it may be the only one. Only the last one is written, and it must then be a layer. */
  readonly chain: readonly ServedObject[];
  readonly readOnly: boolean;
  /** Where to listen. The empty name is served too. */
  readonly socket: string;
  readonly exportName: string;
}

/** A chain as one NBD export. It never connects to its objects again: once one is closed, requests fail. */
export interface ChainExport {
  /** Resolves when it no longer serves, also after `close`. */
  readonly ended: Promise<HoldfastError>;
  /** Disconnects the clients, and makes all that they have written durable. Rejects if it ends before that. */
  flush(): Promise<void>;
  /** Resolves when it no longer uses the objects. Never rejects. */
  close(): Promise<void>;
}

export interface PathExportRequest extends Pick<ChainExportRequest, 'socket' | 'exportName'> {
  readonly disk: PathDisk;
  /** `readBesideGuest`: reads may fail or return anything in the clusters that a guest writes after its last flush. */
  readonly access: 'read' | 'readBesideGuest' | 'write';
}

/** Its clients flush what they write. */
export type PathExport = Omit<ChainExport, 'flush'>;

/** Layers and images apart from any guest. */
export interface LayerFormat {
  /** The size of the object that holds a layer of a disk of this size, even if all of it is written. */
  objectBytes(diskBytes: number): number;
  /** Written at offset 0 of an object that reads as zeros, this makes it an empty layer. A multiple of 4 KiB. */
  emptyHeader(diskBytes: number): Uint8Array;
  /** Estimates the space that a merge takes on each replica. */
  mergeBytes(objects: MergeObjects): Promise<number>;
  /** Absent: only the export of a chain tells what is empty. */
  readonly gapsOf?: (layer: ImageReader) => LayerGaps;
  /** Durably gives the last layer of a chain that no guest has this size. Its object must have room for that. */
  grow(chain: readonly ServedObject[], sizeBytes: number): Promise<void>;
  /** For a disk that no guest has. Resolves when the result is flushed, and settles only when it no longer uses the sockets. */
  merge(request: OfflineMerge): Promise<void>;
  /** Nobody else may write to the chain meanwhile. Absent: chains can only be read by guests. */
  serve?(request: ChainExportRequest): Promise<ChainExport>;
  /** Absent: disks at paths can only be used by guests. */
  servePath?(request: PathExportRequest): Promise<PathExport>;
}
