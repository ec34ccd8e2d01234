// Limits and timeouts of the queue of migrations.

import { backoffMs } from '../../model/primitives/backoff.ts';

export const migrationLimits = {
  /** Concurrent migrations from one host, and to one host. They share the storage network with the guests' disks. */
  perSource: 2,
  perTarget: 2,
  /** Timeout of a request between hosts. All are answered from memory, after at most one further round trip. */
  requestTimeoutMs: 5000,
  /** Timeout of the question whether a target reaches a VM's objects. */
  reachTimeoutMs: 1200,
  /** A source answers when the guest runs again, and the host that was asked waits a little longer for the master. */
  abortTimeoutMs: 15_000,
  /** How long a new master listens to the sources before it begins migrations that it has inherited. */
  takeOverMs: 2000,
  /** How long a request waits for an election. */
  masterWaitMs: 10_000,
  /** Interval of a source's progress reports, and of the master's updates to its agents. */
  reportMs: 500,
  /** Interval at which the master sends all active migrations, in case an update was lost. */
  refreshMs: 4000,
  /** A migration whose source has not reported it for this long is settled from the hosts' VM lists. */
  silenceMs: 8000,
  /** How long an outcome is held back until the hosts' VM lists agree with it. */
  listsMs: 1500,
  /** An agent settles a migration that no master has mentioned for this long. */
  orphanedMs: 20_000,
  /** How long queued migrations wait for a failover. */
  failoverHoldMs: 30_000,
  endedKept: 200,

  /** Attempts of a migration for a rule, a failback or balancing. An evacuation has no such limit. */
  attempts: 4,
  /** The pause after a failure. */
  retry: { minMs: 5000, maxMs: 300_000 },

  /** Interval at which the master checks the rules of running VMs. */
  ruleCheckMs: 2000,
  /** The interval grows, up to the maximum, so that checks take no more than this share of the time. */
  ruleCheckTimeShare: 1 / 100,
  ruleCheckMaxMs: 20_000,
  /** How long a host must have been healthy before a VM migrates to it for a soft rule or a failback. */
  stableMs: 60_000,
  /** How long a VM stays on a host before it is migrated for a soft rule or a failback. */
  dwellMs: 60_000,
  /** How many VMs one check of the rules tries to migrate. */
  forRulesAtOnce: 8,
  /** How many hosts a group leaves because one member cannot start there. The member may be broken on all. */
  groupRelocations: 3,
  /** How long a member waits for capacity before its group is migrated. */
  capacityWaitMs: 10_000,
  violationsKept: 50,
} as const;

export function retryPauseMs(failures: number): number {
  return backoffMs(migrationLimits.retry, failures - 1);
}
