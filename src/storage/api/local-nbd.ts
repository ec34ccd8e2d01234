// NBD between the daemon and programs on its host, for data that is not one of the store's disks.

import type { NbdOptions } from '../../ports/nbd/client.ts';
import type { CopyExport, DiskReader, ExportAddress } from './export-copy.ts';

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
  serve(address: ExportAddress, device: PlainDevice): Promise<{ close(): Promise<void> }>;
}
