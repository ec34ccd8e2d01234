// The hypervisor's part of a disk move. See docs/internals/protocols/disk-move.md.

/** An NBD export of this host, whose name is unique within the VM, or a raw file. */
export type BlockCopyTarget =
  { readonly name: string; readonly socket: string } | { readonly path: string };

export interface BlockCopyProgress {
  readonly copiedBytes: number;
  readonly totalBytes: number;
  /** The target has caught up, and gets each write of the guest. */
  readonly isReady: boolean;
}

/** A guest has one block copy at a time. It outlives the daemon, and never switches to its target by itself. */
export interface BlockCopy {
  /** The guest's last block copy, also if an earlier daemon started it; null if there was none. */
  readonly last: { readonly disk: string; readonly id: string; readonly isSettled: boolean } | null;
  /** Whether it is safe to show it the holes of an NBD source as unallocated. */
  readonly skipsHoles?: boolean;
  sizeOf(disk: string): Promise<number>;
  /** The target must read as zeros. `settle` must follow, also if this rejects. `bytesPerSecond` is as in `limit`. */
  start(
    disk: string,
    id: string,
    target: BlockCopyTarget,
    bytesPerSecond?: number | null,
  ): Promise<void>;
  /** Limits the copy of the disk's data, and never the guest's own writes. Null: no limit. */
  limit(bytesPerSecond: number | null): Promise<void>;
  /** Rejects with `guest-failed` if the block copy has failed. */
  progress(): Promise<BlockCopyProgress>;
  /** Stops the guest's processors. When this resolves, both sides are equal and flushed, and stay so until `settle`. */
  hold(): Promise<void>;
  /** Leaves the guest with that side only, and lets its processors run. May be repeated. Rejects with `conflict` if the
   * guest cannot get that side; it must then be killed. */
  settle(side: 'source' | 'target'): Promise<void>;
  /** Gives the guest the sockets that a new daemon has created for former targets. */
  reconnect(exports: readonly { readonly name: string; readonly socket: string }[]): Promise<void>;
}

/** The files that disks move to. Each has a second name, `draft`, until its move has ended. */
export interface TargetFiles {
  /** Creates a sparse file. Rejects if something exists at `path`. */
  create(path: string, draft: string, sizeBytes: number): Promise<void>;
  /** Removes `draft`, and `path` if that is the same file. May be repeated. */
  remove(path: string | null, draft: string): Promise<void>;
}
