// Copying between NBD exports on this host.

export interface ExportAddress {
  readonly socket: string;
  readonly exportName: string;
}

/** Copies all but the zeros, so `to` must read as zeros. It does not flush. */
export type CopyExport = (job: {
  readonly from: ExportAddress;
  readonly to: ExportAddress;
  /** Counts what was skipped too. */
  readonly onProgress: (doneBytes: number) => void;
  /** The copy rejects when this settles. */
  readonly until: Promise<unknown>;
}) => Promise<void>;
