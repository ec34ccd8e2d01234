// The wait list: VMs that cannot be restarted yet (the patent's third flow chart). Each reason to wait has an event
// that ends it, and a time at which the VM is polled even if no event came.

import type { WaitReason } from '../../model/ha/recovery.ts';
import type { HostId } from '../../model/ids.ts';
import { backoffMs, withJitter } from '../../model/primitives/backoff.ts';
import type { Probe } from '../../ports/probe.ts';
import type { Random } from '../../ports/random.ts';
import type { LockStatus } from '../../storage/api/storage.ts';
import type { Waiting } from '../api.ts';
import { haLimits } from '../limits.ts';
import { type HostCapacity, isWorthTrying } from './capacity.ts';
import type { FailoverContext } from './context.ts';
import { isHeldByDisarm } from './disarm.ts';
import type { Entry, Wait } from './entry.ts';
import type { LockView } from './io.ts';

export interface FailedAttempt {
  readonly text: string;
  /** Null if the voters must be queried again before the next attempt. */
  readonly freeLock: LockStatus | null;
  /** When the back-off begins; now if absent. */
  readonly sinceMs?: number;
}

export class WaitList {
  readonly #context: FailoverContext;
  readonly #random: Random;
  readonly #probe: Probe;

  constructor(context: FailoverContext, random: Random, probe: Probe) {
    this.#context = context;
    this.#random = random;
    this.#probe = probe;
  }

  /** The waiting VMs, in restart order. */
  list(): Waiting[] {
    return this.#context.entries.inOrder().flatMap(({ vm, name, stage }) => {
      if (stage.name !== 'waiting') return [];
      const { wait } = stage;
      const { reason, text } = wait;
      const where = 'runsOn' in wait && { runsOn: wait.runsOn };
      const proof = 'writersSinceMs' in wait && { awaitsFence: true };
      return [{ vm, name, reason, text, ...where, ...proof }];
    });
  }

  /** Puts the VM on the wait list. `isSilent` suppresses the event, where the VM may not have failed at all. */
  add(entry: Entry, wait: Wait, nowMs: number, { isSilent = false } = {}): void {
    const { reason, text } = wait;
    const pollAtMs = nextPollMs(entry, wait, nowMs);
    entry.enter({ name: 'waiting', wait, pollAtMs }, `${reason}: ${text}`);
    this.#probe.reached({ at: 'ha.waiting', vm: entry.vm, reason });
    if (isSilent || entry.reported.waitText === text) return;
    entry.reported.waitText = text;
    this.#context.outbox.note(entry, 'waiting', nowMs, waitingText(entry.name, wait));
  }

  /** Makes the VM wait for its next attempt, with a back-off that grows with each one. */
  retryLater(entry: Entry, { text, freeLock, sinceMs }: FailedAttempt, nowMs: number): void {
    entry.attempts += 1;
    this.#context.entries.reorder();
    // By then the other hosts' reasons to refuse may be gone, and the last target may never be able to start it.
    entry.reconsiderHosts();
    entry.placement.pathError = null;
    const notBeforeMs = (sinceMs ?? nowMs) + this.backOffMs(entry.attempts);
    this.add(entry, { reason: 'retry', text, freeLock, notBeforeMs }, nowMs);
  }

  /** Like `retryLater`, and records a failed start. `host` is null if no single host is to blame. */
  retryStart(entry: Entry, host: HostId | null, attempt: FailedAttempt, nowMs: number): void {
    this.#context.attempts.startFailed(entry.vm, host, nowMs, entry.candidate);
    entry.lastFailure = attempt.text;
    if (this.#context.attempts.isExhausted(entry.vm, entry.candidate)) {
      // No back-off: the next step puts it in the error state.
      const wait = { reason: 'retry', text: attempt.text, freeLock: null } as const;
      this.add(entry, wait, nowMs, { isSilent: true });
    } else this.retryLater(entry, attempt, nowMs);
  }

  /** Makes the VM wait for Ceph, without a failed attempt. `noAccess`: what the hosts' probes show. If they show nothing,
   * the targets have refused for a reason that only another start can check, such as a fence that Ceph denies. */
  awaitStorage(entry: Entry, noAccess: string | null, nowMs: number): void {
    const { placement } = entry;
    const text = noAccess ?? placement.storageError ?? '';
    placement.storageError = null;
    entry.reconsiderHosts();
    if (noAccess === null) placement.storageRounds += 1;
    const pauseMs =
      noAccess === null ? this.backOffMs(placement.storageRounds) : haLimits.retry.minMs;
    this.add(entry, { reason: 'storage', text, notBeforeMs: nowMs + pauseMs }, nowMs);
  }

  askWriters(entry: Entry): void {
    if (entry.writers.isAsking) return;
    entry.writers.isAsking = true;
    this.#context.outbox.push({ kind: 'askWriters', vm: entry.vm });
  }

  backOffMs(attempt: number): number {
    return withJitter(backoffMs(haLimits.retry, attempt - 1), this.#random);
  }

  /** Returns why the VM need not wait any longer; null if it must, or is not waiting. `hasStorageChanged`: some object
   * may have become accessible. */
  review(
    entry: Entry,
    capacities: readonly HostCapacity[],
    hasStorageChanged: boolean,
    nowMs: number,
  ): string | null {
    const { world } = this.#context;
    const { stage } = entry;
    if (stage.name !== 'waiting') return null;
    const { wait } = stage;
    if (nowMs < (wait.notBeforeMs ?? nowMs)) return null;
    const isDue = nowMs >= stage.pollAtMs;
    if (isDue) stage.pollAtMs = nextPollMs(entry, wait, nowMs);
    switch (wait.reason) {
      case 'storage': {
        if (wait.writersSinceMs !== undefined) {
          if (isDue) this.askWriters(entry);
          return null;
        }
        if (!isDue && !hasStorageChanged) return null;
        const access = world.accessibility([entry.vm]).get(entry.vm);
        if (access?.accessible === true) return 'storage accessible';
        // What is wrong with Ceph changes while the VM waits: a frozen OSD is marked down, for example.
        const hasImages = entry.candidate.requires?.images !== undefined;
        if (hasImages && access !== undefined && access.text !== wait.text) {
          this.add(entry, { reason: 'storage', text: access.text }, nowMs);
        }
        return null;
      }
      case 'capacity':
        if (isDue) entry.reconsiderHosts();
        if (wait.isDisplaced === true) return null;
        return capacities.some((host) => isWorthTrying(entry, host))
          ? 'capacity is available'
          : null;
      case 'lock':
        if (!isDue && !hasStorageChanged) return null;
        if (lockFingerprint(world.lock(entry.vm)) !== entry.lock.fingerprint)
          return 'its lock changed';
        return nowMs >= wait.queryAtMs ? 'its lease may have expired' : null;
      case 'disarmed':
        return isHeldByDisarm(world, entry) ? null : 'HA is armed';
      case 'retry':
        return 'the back-off is over';
      case 'dependency': {
        const blockedMs = nowMs - (entry.placement.blockedSinceMs ?? nowMs);
        if (blockedMs >= haLimits.dependencyMs) return 'the wait for its dependencies timed out';
        return world.unmetDependency(entry.candidate) === null
          ? 'its dependencies are running'
          : null;
      }
    }
  }
}

const awaited: Readonly<Record<WaitReason, string>> = {
  lock: 'its lock',
  storage: 'storage',
  capacity: 'capacity',
  dependency: 'another VM',
  retry: 'a retry',
  disarmed: '`holdfast ha arm`',
};

/** The text of the `failover.waiting` event. */
export function waitingText(
  name: string,
  { reason, text }: Pick<Waiting, 'reason' | 'text'>,
): string {
  return `VM ${name} is waiting for ${awaited[reason]}: ${text}`;
}

function nextPollMs(entry: Entry, wait: Wait, nowMs: number): number {
  const { notBeforeMs = nowMs } = wait;
  if (notBeforeMs > nowMs) return notBeforeMs;
  if (wait.reason === 'retry') return nowMs + 1; // the back-off is over already
  if (wait.reason === 'capacity') return nowMs + (wait.pollMs ?? haLimits.slowPollMs);
  if ('writersSinceMs' in wait) return nowMs + haLimits.writersPollMs;
  if (wait.reason !== 'lock') return nowMs + haLimits.slowPollMs;
  const pollMs = entry.lock.isHeldElsewhere ? haLimits.heldLockPollMs : haLimits.lockPollMs;
  return Math.max(nowMs + 1, Math.min(wait.queryAtMs, nowMs + pollMs));
}

/** The part of a lock in the directory whose change makes it worthwhile to query the voters again. */
export function lockFingerprint(lock: LockView | null): string {
  return lock === null ? '' : `${lock.holder ?? ''}/${lock.epoch}/${lock.holderIs}`;
}
