// The mark of disks in the recycle bin. See docs/internals/protocols/recycle-bin.md, "Disks".

/** A request to keep what an operation removes or replaces. */
export interface KeepRequest {
  /** Of the item. It is random, and never used again. */
  readonly id: string;
  /** The user; absent: the request came through a host's socket. */
  readonly by?: string;
  /** The id of the VM's project, whose name may be given to another. */
  readonly projectId?: string;
  readonly keepMs: number;
}

/** What may become of the data that a request displaces. */
export interface Disposal {
  /** Absent: the data is deleted. */
  readonly keep?: KeepRequest;
  /** The request may destroy the items of the recycle bin that are in its way. */
  readonly purge?: true;
}

export interface DiskMark extends KeepRequest {
  /** Wall time. It is shown, and decides which item gives way first. */
  readonly atMs: number;
  /** The part of `keepMs` that some host has seen pass on its monotonic clock. */
  readonly agedMs: number;
}

export function markAt(request: KeepRequest, wallTimeMs: number): DiskMark {
  return { ...request, atMs: Math.floor(wallTimeMs), agedMs: 0 };
}
