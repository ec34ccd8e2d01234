// The first step of a failover: query the voters of the VM's lock, and wait until the lease of its last holder has
// expired. The answers also show whether the VM has failed at all, or runs in another partition.

import type { VmId } from '../../model/ids.ts';
import { counted } from '../../model/text/counted.ts';
import type { LockStatus } from '../../storage/api/storage.ts';
import { haLimits } from '../limits.ts';
import { failureText, guestEndText } from './candidate.ts';
import { accessibilityOf, type FailoverContext } from './context.ts';
import { isHeldByDisarm } from './disarm.ts';
import type { Entry } from './entry.ts';
import type { LockAnswer } from './io.ts';
import type { RestartList } from './restart-list.ts';
import { lockFingerprint, type WaitList } from './wait-list.ts';
import type { WriterWait } from './writer-wait.ts';

/** The shortest pause between two queries of the same lock. */
const minPauseMs = 20;
/** A query to a far witness leaves this share of a round trip early, and so arrives just after the lease has expired. */
const leadShare = 0.9;

function awaitsDaemon({ isForRestart, graceLeftMs }: LockStatus): boolean {
  return isForRestart === true || graceLeftMs !== undefined;
}

export class LockWait {
  readonly #context: FailoverContext;
  readonly #waitList: WaitList;
  readonly #restartList: RestartList;
  readonly #writerWait: WriterWait;

  constructor(
    context: FailoverContext,
    waitList: WaitList,
    restartList: RestartList,
    writerWait: WriterWait,
  ) {
    this.#writerWait = writerWait;
    this.#context = context;
    this.#waitList = waitList;
    this.#restartList = restartList;
  }

  queriesInFlight(): number {
    let queries = 0;
    for (const { stage } of this.#context.entries.all()) if (stage.name === 'asking') queries += 1;
    return queries;
  }

  query(entry: Entry): void {
    const { world, outbox } = this.#context;
    entry.lock.fingerprint = lockFingerprint(world.lock(entry.vm));
    entry.enter({ name: 'asking' }, 'no host reports it');
    outbox.push({ kind: 'askLock', vm: entry.vm });
  }

  answered(vm: VmId, answer: LockAnswer, nowMs: number): void {
    const { entries } = this.#context;
    const entry = entries.get(vm);
    if (entry?.stage.name !== 'asking') return; // the answer is no longer needed
    entry.lock.expiresAtMs = null;
    entry.lock.isFar = answer.ok && answer.status.roundTripMs !== undefined;
    if (!answer.ok) this.#queryFailed(entry, answer, nowMs);
    else if (!answer.status.isProtected) entries.dismiss(entry, 'it was powered off', nowMs);
    else if (answer.status.remainingMs <= 0) this.#lockIsFree(entry, answer.status, nowMs);
    else if (awaitsDaemon(answer.status)) this.#awaitRestart(entry, answer.status, nowMs);
    else this.#leaseIsLive(entry, answer.status, nowMs);
  }

  #queryFailed(entry: Entry, answer: Extract<LockAnswer, { ok: false }>, nowMs: number): void {
    const { world, entries } = this.#context;
    if (answer.code === 'unknown-vm') {
      return entries.dismiss(entry, 'it was removed', nowMs);
    }
    if (!entry.candidate.isLastKnown) this.#reportFailure(entry, nowMs);
    const access = accessibilityOf(world, entry.vm);
    const cause = access.accessible ? answer.text : access.text;
    if (answer.code !== 'inaccessible') {
      const text = `the query of its lock failed: ${cause}`;
      return this.#waitList.retryLater(entry, { text, freeLock: null }, nowMs);
    }
    const notBeforeMs = access.accessible ? nowMs + this.#waitList.backOffMs(1) : nowMs;
    const isSilent = !entry.reported.failure;
    this.#waitList.add(entry, { reason: 'storage', text: cause, notBeforeMs }, nowMs, { isSilent });
  }

  /** The holder's silence was announced or explained, and its guest may well go on. So no failure is reported yet. */
  #awaitRestart(entry: Entry, status: LockStatus, nowMs: number): void {
    const { holder, remainingMs, isForRestart } = status;
    const text = isForRestart
      ? `the lease of ${holder} was extended for a restart of its daemon`
      : `the keeper of ${holder} reports that the guest is intact, and waits for its daemon`;
    const queryAtMs = nowMs + this.#untilNextQueryMs(remainingMs);
    this.#waitList.add(entry, { reason: 'lock', text, queryAtMs }, nowMs, { isSilent: true });
  }

  /** A longer lease than the usual one is not simply waited out, because its holder may list the VM as lapsed. */
  #untilNextQueryMs(remainingMs: number): number {
    return Math.max(Math.min(remainingMs, this.#context.leaseDurationMs()), minPauseMs);
  }

  #leaseIsLive(entry: Entry, status: LockStatus, nowMs: number): void {
    const { world, entries } = this.#context;
    const leaseDurationMs = this.#context.leaseDurationMs();
    const lock = world.lock(entry.vm);
    entry.lock.liveAnswers += 1;
    const isElsewhere = lock?.holderIs === 'elsewhere' && lock.holder === status.holder;
    const isFresh = 2 * status.remainingMs > leaseDurationMs; // otherwise its holder may be cut off
    const isHeld = isElsewhere && isFresh && entry.lock.liveAnswers > 1; // renewed since the first answer
    entry.lock.isHeldElsewhere = isHeld;
    entry.lock.renewedAtMs = nowMs + Math.min(status.remainingMs - leaseDurationMs, 0);
    if (lock?.holderIs === 'silent') {
      entry.lock.expiresAtMs = nowMs + status.remainingMs;
      this.#reportFailure(entry, nowMs);
    }
    const holder = status.holder ?? 'its last holder';
    const text = isHeld
      ? `it is running on ${holder}, in another partition`
      : lock?.holderIs === 'here'
        ? `${holder} still holds its lock`
        : `the lease of ${holder} has not expired yet`;
    // A holder that is still reachable on the storage network may lose its voters, and no event would report that. So
    // the voters are queried again, after one lease duration at the earliest.
    const roundMs = (entries.size / haLimits.heldLockQueriesPerSecond) * 1000;
    const waitMs = isHeld
      ? Math.max(leaseDurationMs, roundMs)
      : this.#untilNextQueryMs(status.remainingMs - leadShare * (status.roundTripMs ?? 0));
    const isSilent = isElsewhere && !isHeld;
    const where = isHeld && status.holder !== null && { runsOn: status.holder };
    const wait = { reason: 'lock', text, queryAtMs: nowMs + waitMs, ...where } as const;
    this.#waitList.add(entry, wait, nowMs, { isSilent });
  }

  #lockIsFree(entry: Entry, freeLock: LockStatus, nowMs: number): void {
    const { world, outbox } = this.#context;
    entry.lock.isHeldElsewhere = false;
    this.#reportFailure(entry, nowMs);
    if (isHeldByDisarm(world, entry)) {
      return this.#waitList.add(entry, { reason: 'disarmed', text: 'HA is disarmed' }, nowMs);
    }
    if (this.#abandon(entry, freeLock, nowMs)) return;
    if (!entry.writers.hasProofInSight)
      outbox.note(entry, 'lockFree', nowMs, `The lock of VM ${entry.name} is free`);
    const access = accessibilityOf(world, entry.vm);
    if (!access.accessible)
      this.#waitList.add(entry, { reason: 'storage', text: access.text }, nowMs);
    else if (!this.#writerWait.begin(entry, nowMs)) this.#restartList.add(entry, freeLock, nowMs);
  }

  /** Ends the failover of a VM that is in the error state or has just reached it, and returns whether it did. Only a
   * free lock shows that the VM has really failed. */
  #abandon(entry: Entry, { epoch }: LockStatus, nowMs: number): boolean {
    const { attempts, entries, outbox } = this.#context;
    const { vm, name, candidate, lastFailure } = entry;
    if (!attempts.settleError(vm, { protected: true, epoch: candidate.epoch }, nowMs)) {
      if (!attempts.isExhausted(vm, candidate)) return false;
      const { maxRestarts: limit = 0, prefer, from } = candidate;
      const exit = `its guest ${guestEndText(candidate)} on ${prefer}`;
      const last = lastFailure ?? (prefer === null ? `it was lost on ${from ?? 'its host'}` : exit);
      const text = `HA has reached its limit of ${counted(limit, 'restart')}; last failure: ${last}`;
      attempts.abandon(vm, { epoch, text }, nowMs);
      outbox.note(entry, 'abandoned', nowMs, `VM ${name} is left in the error state: ${text}`);
    }
    entries.remove(entry, 'it is in the error state', nowMs);
    return true;
  }

  /** Reports, once, that the VM has failed. Call it only on evidence that the VM does not simply run elsewhere. */
  #reportFailure(entry: Entry, nowMs: number): void {
    if (entry.reported.failure) return;
    entry.reported.failure = true;
    let detectedAtMs = entry.createdMs;
    if (entry.lock.renewedAtMs > entry.createdMs) {
      // Another partition still held the VM after it went missing here. It failed only after the last renewal of that
      // lease.
      entry.candidate = { ...entry.candidate, failedAtMs: entry.lock.renewedAtMs };
      detectedAtMs = nowMs;
    }
    this.#context.outbox.note(entry, 'detected', detectedAtMs, failureText(entry.candidate));
  }
}
