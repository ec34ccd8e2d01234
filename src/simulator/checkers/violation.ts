// The names of the invariants, and the type of a violation. A checker only reports what it saw; the caller adds the
// time and decides what follows.

export const invariantNames = [
  /** At most one guest of a VM runs, at any instant, anywhere. */
  'single-instance',
  /** A guest is started only under its VM's lock. */
  'started-with-lock',
  /** When a newer lock of its VM is committed, a guest of an older one no longer runs. */
  'stopped-before-next-lock',
  /** A guest is ended for hanging only if it does nothing any more. */
  'ends-only-hung',
  /** No guest that would have gone on is killed, except by fencing or by a user. Any other kill has its evidence. */
  'spares-healthy-guests',
  /** A guest is killed for a handover only if another host could run its VM when it was paused. */
  'handover-has-a-target',
  /** With keepers, HA takes no guest whose daemon alone has failed, until the grace is over. */
  'daemon-fault-spares-guests',
  /** With keepers, HA waits no longer for a dead or cut-off host, and for a silent daemon no longer than the grace. */
  'grace-is-bounded',
  /** A service check ends a guest only if its VM has opted in and its service is down, and no more often than its limit. */
  'ends-only-failing',
  /** HA takes the lock only of a VM that is protected at that very step. */
  'ha-starts-protected',
  /** After a migration or its rollback, a guest continues from the latest state that any instance had reached. */
  'no-stale-memory',
  /** No restart or migration puts a guest outside a required affinity, or beside a running rival. */
  'hard-rules-kept',
  /** A disarmed HA restarts no VM that has failed since the disarming. */
  'disarmed-starts-nothing',
  /** No guest reads what `DiskTruth` forbids. */
  'no-lost-write',
  /** A backup or a clone has what its source had at one instant after the request. */
  'copy-is-one-instant',
  /** A write of an older epoch changes nothing that a newer one has begun to read. */
  'no-stale-write',
  /** The Ceph client of the guest that holds its VM's lock is never blocklisted. */
  'owner-never-fenced',
  /** While only Ceph has failed, no guest on other storage is paused or ended. */
  'ceph-spares-others',
  /** Each record's history is linearizable: that of a single copy. */
  'linearizable-registers',
  /** A committed record has a majority of the voters, and keeps it. */
  'commit-has-majority',
  /** Acknowledged protection stays until the user ends it. */
  'protection-kept',
  /** A VM, or a disk of it, is removed only when its user wants that, and no snapshot expires early. */
  'removed-by-user',
  /** Nothing in the recycle bin runs, or is locked for anything but its repair. */
  'bin-never-runs',
  /** An item of the recycle bin loses no disk before its purge, and does not come back after that has begun. */
  'bin-whole-or-gone',
  /** What was promised an undo stays in the recycle bin, unless a request purges it, it expires, or there really is no room. */
  'undo-kept',
  /** While all hosts have been in touch, no change takes a project beyond its quota. */
  'quota-kept',
  /** A guest never begins to run without the rules that its cards need, and a copy of a firewall group never goes back. */
  'rules-kept',
  /** No PCI or USB device has two guests, and no guest starts without one that its VM requires. */
  'devices-given',
  /** A guest whose device reaches the outside is never paused, and has exited before the next one runs. */
  'devices-stopped',
  /** The record names the new in-sync set before a write is acknowledged without the other replicas. */
  'in-sync-before-acknowledge',
  /** A write is durable on each in-sync replica when its FUA or flush is acknowledged. So is a guest's last write
   * when its lock is transferred. */
  'flushed-is-durable',
  /** Replicas differ only where one of them has a write-intent mark, unless a device's files were damaged. */
  'marks-cover-differences',
  /** No daemon deletes or overwrites the last copy of a block's current content, whatever has failed. */
  'last-copy-kept',
  /** Daemons fail only in ways that they know of. An error that nobody catches ends a daemon, and leaves all of its VMs
   * alone; one that is caught far from its cause leaves something half done. */
  'no-unexpected-error',
] as const;

export type InvariantName = (typeof invariantNames)[number];

export interface Violation {
  /** Milliseconds from time 0. */
  readonly atMs: number;
  readonly invariant: InvariantName;
  readonly text: string;
}

export type Report = (invariant: InvariantName, text: string) => void;
