// NBD between the daemon and programs on its host, for data that is not one of the store's disks.

import { type Gap } from '../../model/backup/live-restore.ts';
import { type OpenImage } from '../../ports/disk-provider.ts';
import { type DiskActivity } from '../../ports/guests.ts';
import type { NbdOptions } from '../../ports/nbd/client.ts';
import type { CopyExport, DiskReader, ExportAddress } from './export-copy.ts';
import type { ReadChain } from './salvage.ts';

export type { DiskReader };

export interface PlainDevice extends DiskReader {
  /** Absent: it is read-only. `bytes` is null for zeros, and is only valid until this settles. */
  write?(offset: number, length: number, bytes: Uint8Array | null): Promise<void>;
  /** Absent: a flush does nothing. */
  flush?(): Promise<void>;
  /** A dirty bitmap, as a metadata context. A client that selects it gets no other context. */
  readonly changes?: {
    readonly context: string;
    /** The run that begins at `offset`. It may be longer than `length`. */
    runAt(offset: number, length: number): { readonly length: number; readonly isSet: boolean };
  };
}

export interface LocalNbd {
  readonly copy: CopyExport;
  /** The reader does not reconnect. */
  connect(
    address: ExportAddress,
    options?: Pick<NbdOptions, 'isUnfragmented'>,
  ): Promise<DiskReader & { close(): void }>;
  /** Reads a disk through its overlays. */
  overlaid(chain: ReadChain): DiskReader;
  serve(address: ExportAddress, device: PlainDevice): Promise<{ close(): Promise<void> }>;
}

export type ServedImage = Pick<
  OpenImage,
  'sizeBytes' | 'read' | 'write' | 'zero' | 'flush' | 'allocated'
>;

/** What a live restore has not filled of a disk, and the export of the backup that has it. */
export interface GapSource {
  readonly gaps: readonly Gap[];
  readonly socket: string;
}

/** The export of an RBD image that may have gaps. */
export interface BaseServer {
  /** Requests wait until the first call. An export that gets no gaps then never has any. */
  attach(source: GapSource): void;
  /** Resolves when the writes that have begun have ended. */
  settled(): Promise<void>;
  activity(): DiskActivity;
  /** Disconnects the clients at once, and does not wait for the image. */
  close(): Promise<void>;
}
