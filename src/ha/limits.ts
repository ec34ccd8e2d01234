// HA's own limits, timeouts and back-offs. The timings that cluster options set (heartbeat, suspicion, failure, lease)
// are in the model.

export const haLimits = {
  /** How long an agent without a master listens before it stands for election. Others may suspect the old master
   * later, and need this time. */
  electionWaitMs: 1000,
  /** The same with the `fast` timing profile. */
  fastElectionWaitMs: 300,
  /** Pause between two comparisons of what should run with what does. Each list that comes asks for one, and with
   * hundreds of missing VMs it takes milliseconds. */
  comparePauseMs: 50,
  /** Minimum interval between two VM lists of a host while its VMs keep changing. */
  listPauseMs: 100,
  /** The same towards a witness, for each VM in the list. */
  witnessListPauseMs: 25,

  /** Share of the time that comparisons may take. With thousands of missing VMs one takes long, and guests' I/O
   * waits behind it. */
  compareTimeShare: 1 / 5,
  /** Lock queries per second for VMs that run in another partition. There may be thousands, and each is queried
   * repeatedly. */
  heldLockQueriesPerSecond: 250,

  /** Starts in flight per target: initially, at least, and at most. */
  startsAtFirst: 4,
  startsAtLeast: 2,
  startsAtMost: 32,
  /** With a far witness, a target begins with one start for each such part of the round trip. */
  roundTripPerStartMs: 6,
  /** From this many on, starts on one target are ordered in batches, and so are a failover's writes of the protection
   * state within `protectBatchMs`. */
  batchFrom: 8,
  protectBatchMs: 250,
  /** A start that takes longer is slow. It counts from the order to the answer: lock, disks and process. */
  slowStartMs: 3000,
  /** How long a member of a `together` group waits for the records of the others, if the master never saw it run. */
  groupGatherMs: 1000,
  /** Prestarted guests per target, and how long one is kept after the lease should have expired. */
  prestartsPerHost: 128,
  prestartKeptMs: 20_000,
  /** For how many VMs the lock is queried at once. */
  lockQueriesInFlight: 64,
  /** Timeout of `ha.start`, unless the target reports that it is still starting the VM. */
  startTimeoutMs: 15_000,
  /** How long the answer to any start is awaited at most. It exceeds the sum of the target's own limits for preparing,
   * launching and continuing the guest's process, so that the target reports the outcome. */
  longestStartMs: 120_000,
  /** Timeout of `ha.canReach`, which is answered from memory. It is doubled each time that a
   * host which may be needed has not answered in time: the network may be slow. */
  reachTimeout: { minMs: 300, maxMs: 1200 },
  /** How long the answer to `ha.canReach` may be used. */
  reachFreshMs: 2000,
  /** Interval at which the master polls a proxy agent. */
  reportPollMs: 500,
  /** Minimum interval between two polls of a proxy agent that has announced a change. */
  reportPauseMs: 50,
  reportTimeoutMs: 1000,
  reportVmsAtOnce: 500,
  /** How often a proxy agent checks all VMs, in case it has missed a notification. */
  reportFullScanMs: 2000,
  /** How long a proxy agent reports a removed VM to new masters. */
  reportRemovedMs: 3_600_000,
  /** Timeout of a lock query or a metadata write through a proxy agent. */
  proxyTimeoutMs: 5000,
  /** How long others must have reached the objects of a paused VM before its host counts as cut off from them. */
  cutOffGraceMs: 3000,
  /** How long a target's list must lack a VM that it was ordered to start before that start counts as failed. */
  settleMs: 2000,
  /** A VM that starts after others is started without them after this time: something keeps them from running. */
  dependencyMs: 600_000,
  /** A VM that has been down for longer may have been promoted in another cluster. */
  outageMs: 120_000,
  /** How often the directory is polled for a change of a lock: one that should expire soon, and one held in another
   * partition. */
  lockPollMs: 500,
  heldLockPollMs: 2000,
  /** How often, at least, each waiting VM is polled and all protection states are compared with what runs, in case a
   * notification was lost. */
  slowPollMs: 10_000,
  /** How often the targets are asked for a proof that a VM's former guest is fenced, and how long they may take. */
  writersPollMs: 1000,
  writersTimeoutMs: 15_000,
  /** How long an NFS 4 server gets to release a silent host's locks before that host is switched off. Linux takes 90 s. */
  nfsLockWaitMs: 150_000,
  /** How long a VM that turned out to be unprotected is left alone while the directory catches up. */
  dismissMs: 5000,

  /** Back-off after failed starts. */
  retry: { minMs: 1000, maxMs: 30_000 },
  /** A guest counts as having exited soon if its last sign of life came less than this after its start. */
  settledMs: 60_000,
  /** The failed attempts of a VM that has run for this long are forgotten. A hang in its first minute is known by
   * then. */
  forgetMs: 300_000,
  /** How often to look for VMs that have run for `forgetMs`. */
  sweepMs: 10_000,
  /** Pause before attempts are recorded again if that failed. */
  saveRetryMs: 5000,
  /** After this many guests in a row that exited soon, the VM is in a crash loop and the back-off becomes long. */
  quickFailures: 3,
  quickPause: { minMs: 30_000, maxMs: 300_000 },

  /** A guest that hangs is restarted this often within `hungWindowMs`, and then left alone. */
  hungRestarts: 3,
  hungWindowMs: 3_600_000,
  /** Pause between two orders to kill the same guest. */
  hungRetryMs: 5000,
  hungTimeoutMs: 10_000,

  /** Back-off after failed writes of the protection state. */
  protectRetry: { minMs: 500, maxMs: 8000 },
  protectTimeoutMs: 2000,
  /** Pause between two reports of the same VM to the same master. */
  reportAgainMs: 5000,

  /** How long the memory of a user's placement stays reserved if the placement is not used. */
  placementKeptMs: 3000,
  recoveriesKept: 1000,
  /** How long a guest is awaited after its start. Many guests never report. */
  readyWithinMs: 3_600_000,
} as const;
