// The hypervisor's part of a disk move. See docs/internals/protocols/disk-move.md.

/** An NBD export of this host, whose name is unique within the VM, or a raw file. */
export type MirrorTarget =
  | { readonly name: string; readonly socket: string }
  | { readonly path: string };

export interface MirrorProgress {
  readonly copiedBytes: number;
  readonly totalBytes: number;
  /** The target has caught up, and gets each write of the guest. */
  readonly isReady: boolean;
}

/** A guest has one mirror at a time. It outlives the daemon, and never switches to its target by itself. */
export interface DiskMirror {
  /** The guest's last mirror, also if an earlier daemon started it; null if there was none. */
  readonly last: { readonly disk: string; readonly id: string; readonly isSettled: boolean } | null;
  sizeOf(disk: string): Promise<number>;
  /** `settle` must follow, also if this rejects. */
  start(disk: string, id: string, target: MirrorTarget): Promise<void>;
  /** Rejects with `guest-failed` if the mirror has failed. */
  progress(): Promise<MirrorProgress>;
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
