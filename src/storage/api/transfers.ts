// Work that moves the content of disks: serving captures, preserving what guests overwrite, and copying. A daemon does it on
// a transfer thread (docs/internals/protocols/workers.md). So arguments and results are plain data and functions, a callback
// may arrive later, and whatever is opened must be closed.

import type { LostRange } from '../../model/backup/losses.ts';
import type { HoldfastError } from '../../model/errors.ts';
import type { CephAccess } from '../../model/storage/storage.ts';
import type { ByteRange } from '../../model/text/unreadable-text.ts';
import type { ReservedBytes } from '../../ports/capture/scratch-files.ts';
import type { ServedObject } from '../../ports/hypervisor/disk-layers.ts';
import type { ExportAddress } from './export-copy.ts';

/** Where a disk can be read. */
export type DiskSource =
  | { readonly kind: 'export'; readonly address: ExportAddress }
  /** `address` is the hypervisor's export of these layers. */
  | {
      readonly kind: 'chain';
      readonly address: ExportAddress;
      readonly chain: readonly ServedObject[];
    }
  | ImageSource
  | { readonly kind: 'bytes'; readonly bytes: Uint8Array };

export interface ImageSource {
  readonly kind: 'image';
  readonly access: Omit<CephAccess, 'key'> & { readonly key: string };
  readonly image: string;
}

/** The pages of a `ClusterSet`. */
export type ClusterPages = readonly (Int32Array | undefined)[];

export interface ReadOnlyExport {
  readonly address: ExportAddress;
  /** A dirty bitmap, as a metadata context. */
  readonly changes?: { readonly context: string; readonly clusters: ClusterPages } | undefined;
  /** What has been read is no longer preserved. */
  readonly isReadOnce?: boolean | undefined;
  /** Returns the error for the client, whose request fails. Absent: the client gets `error`. */
  readonly onError?: (error: HoldfastError) => HoldfastError | Promise<HoldfastError>;
}

export interface SourceCopy {
  /** It must read as zeros. */
  readonly to: ExportAddress;
  readonly flush?: boolean | undefined;
  readonly onProgress: (doneBytes: number) => void;
  /** See `OnUnreadable`. */
  readonly unreadable?:
    | { readonly disk: string; readonly skip: (range: LostRange) => void | Promise<void> }
    | undefined;
}

export interface OpenSource {
  readonly sizeBytes: number;
  /** Keeps the clusters that these damaged ranges touch in memory, and returns their offsets. Call it before `serve` or `copy`. */
  keepDamaged(ranges: readonly ByteRange[]): Promise<readonly number[]>;
  serve(request: ReadOnlyExport): Promise<void>;
  copy(job: SourceCopy): Promise<void>;
  /** Also ends the export and the copy. */
  close(): Promise<void>;
}

export interface PreserveRequest {
  readonly sizeBytes: number;
  /** The export to which QEMU copies a cluster's old content before the guest first overwrites it. */
  readonly target: ExportAddress;
  /** See `CapturedDisk.preservedSocket`. */
  readonly preserved: ExportAddress;
  /** The names of the host's devices that may hold the data. */
  readonly devices: readonly string[];
  /** The scratch area has failed. The guest's writes go on. */
  readonly onFailure: (error: HoldfastError) => void;
}

export interface Preservation {
  /** The disk as it was at the instant. `live` is the disk that the guest writes to. */
  open(live: DiskSource): Promise<OpenSource>;
  /** See `ScratchFiles.setReserved`. */
  setReserved(reserved: ReservedBytes): Promise<void>;
  /** Whether the guest's process has sent all these clusters. */
  hasReceived(clusters: ClusterPages): Promise<boolean>;
  close(): Promise<void>;
}

export interface Transfers {
  open(source: DiskSource): Promise<OpenSource>;
  preserve(request: PreserveRequest): Promise<Preservation>;
}
