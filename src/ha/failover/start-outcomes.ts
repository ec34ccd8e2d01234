// The last step of a failover: the outcome of a start order. It arrives in two ways, in either order: as the target's
// answer, and in the target's VM list. After an answer that leaves the outcome open (a timeout, for example), the VM is
// not started elsewhere until the list has settled it.

import { totalBytes } from '../../model/ha/footprint.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { haLimits } from '../limits.ts';
import { unknownOutcomes } from '../messages.ts';
import { accessibilityOf, type FailoverContext } from './context.ts';
import type { Entry, Starting, Unsettled } from './entry.ts';
import type { StartResult } from './io.ts';
import type { RestartList } from './restart-list.ts';
import type { StartThrottle } from './start-throttle.ts';
import type { FailedAttempt, WaitList } from './wait-list.ts';

type StartFailure = Extract<StartResult, { ok: false }>;

export class StartOutcomes {
  readonly #context: FailoverContext;
  readonly #waitList: WaitList;
  readonly #restartList: RestartList;
  readonly #throttle: StartThrottle;

  constructor(
    context: FailoverContext,
    waitList: WaitList,
    restartList: RestartList,
    throttle: StartThrottle,
  ) {
    this.#context = context;
    this.#waitList = waitList;
    this.#restartList = restartList;
    this.#throttle = throttle;
  }

  answered(vm: VmId, result: StartResult, nowMs: number): void {
    const entry = this.#context.entries.get(vm);
    if (entry?.stage.name !== 'starting') return;
    const { stage } = entry;
    this.#throttle.answered(stage.target, stage.orderedAtMs, nowMs, result.ok ? null : result.code);
    if (result.ok) this.#acknowledged(entry, stage.target, nowMs);
    else this.#notAcknowledged(entry, stage, result, nowMs);
  }

  /** The target is still starting the VM. Other VMs should not queue behind it. */
  noteSlow(vm: VmId, nowMs: number): void {
    const stage = this.#context.entries.get(vm)?.stage;
    if (stage?.name === 'starting')
      this.#throttle.answered(stage.target, stage.orderedAtMs, nowMs, 'timeout');
  }

  /** The target lists the VM as running. */
  confirmed(entry: Entry, { target, isAcknowledged }: Unsettled, nowMs: number): void {
    if (!isAcknowledged) this.#reportStarted(entry, target, nowMs);
  }

  /** Checks an unconfirmed start. If its target has failed, or does not list the VM in time, the start has failed, and
   * the VM's lock is queried again. */
  settle(entry: Entry, stage: Unsettled, nowMs: number): void {
    const { world, attempts } = this.#context;
    const { target, sinceMs, failureReason: text } = stage;
    const condition = world.condition(target);
    if (condition !== 'failed') {
      if (nowMs - sinceMs < haLimits.settleMs) return;
      if (condition === 'suspected' || entry.presence.listedBy === target) {
        stage.sinceMs = nowMs; // keep waiting; if the VM is listed, the next comparison settles it
        return;
      }
    }
    attempts.missing(entry.vm, 'host', nowMs);
    if (condition === 'failed') return entry.enter({ name: 'candidate' }, `${target} failed`);
    this.#reportFailed(entry, target, text, nowMs);
    // The time that it took to find out counts towards the back-off.
    this.#retry(entry, target, { text, freeLock: null, sinceMs }, nowMs);
  }

  #acknowledged(entry: Entry, target: HostId, nowMs: number): void {
    this.#reportStarted(entry, target, nowMs);
    if (!entry.presence.isMissing)
      return this.#context.entries.remove(entry, 'it is running', nowMs);
    const failureReason = `${target} does not list it as running`;
    entry.enter(
      { name: 'unsettled', target, isAcknowledged: true, failureReason, sinceMs: nowMs },
      `it is running on ${target}`,
    );
  }

  #notAcknowledged(entry: Entry, stage: Starting, failure: StartFailure, nowMs: number): void {
    const { entries } = this.#context;
    const { presence } = entry;
    const { target } = stage;
    const { code, text } = failure;
    // The target lists the VM, or a list that is in flight does, because it was starting it. That start is over, so such
    // a list is no evidence that the VM runs.
    const isListed = !presence.isMissing && presence.listedBy === target;
    const mayRun = code === 'already-running' || unknownOutcomes.includes(code);
    if (isListed) presence.isMissing = true;
    if (isListed || !mayRun) presence.ignoreUntilMs.set(target, nowMs + haLimits.settleMs);

    if (!presence.isMissing) entries.remove(entry, `${target} could not start it: ${text}`, nowMs);
    else if (mayRun) {
      entry.enter(
        { name: 'unsettled', target, isAcknowledged: false, failureReason: text, sinceMs: nowMs },
        code === 'already-running'
          ? `${target} has it already: ${text}`
          : `its start on ${target} has an unknown outcome: ${text}`,
      );
    } else if (code === 'not-protected') entries.dismiss(entry, 'it was powered off', nowMs);
    else this.#refused(entry, stage, failure, nowMs);
  }

  /** The target has certainly not started the VM. */
  #refused(
    entry: Entry,
    { target, freeLock }: Starting,
    { code, text }: StartFailure,
    nowMs: number,
  ): void {
    const { placement } = entry;
    if (code === 'storage-unavailable') {
      // Ceph is to blame, not the VM. The other hosts are tried at once; then it waits for storage.
      placement.storageError = text;
      placement.tried.set(target, Number.POSITIVE_INFINITY);
      const wait = { reason: 'retry', text, freeLock } as const;
      return this.#waitList.add(entry, wait, nowMs, { isSilent: true });
    }
    this.#reportFailed(entry, target, text, nowMs);
    switch (code) {
      case 'no-capacity': {
        this.#waitList.add(entry, { reason: 'capacity', text, freeLock }, nowMs);
        // The target is not tried again until it has more free memory than now.
        const capacity = this.#restartList.capacities().find(({ host }) => host === target);
        if (capacity !== undefined) placement.tried.set(target, totalBytes(capacity));
        return;
      }
      case 'path-unusable':
        // The other hosts are tried first. More free memory would not help this one.
        placement.pathError = text;
        placement.tried.set(target, Number.POSITIVE_INFINITY);
        return this.#waitList.add(entry, { reason: 'retry', text, freeLock }, nowMs);
      case 'lock-held': {
        const queryAtMs = nowMs + haLimits.retry.minMs;
        return this.#waitList.add(
          entry,
          { reason: 'lock', text, queryAtMs, notBeforeMs: queryAtMs },
          nowMs,
        );
      }
      default:
        return this.#retry(entry, target, { text, freeLock }, nowMs);
    }
  }

  /** If an object is inaccessible now, it was for the target too: the VM waits for storage, and no failure is
   * counted. */
  #retry(entry: Entry, target: HostId, attempt: FailedAttempt, nowMs: number): void {
    const access = accessibilityOf(this.#context.world, entry.vm);
    if (access.accessible) this.#waitList.retryStart(entry, target, attempt, nowMs);
    else this.#waitList.add(entry, { reason: 'storage', text: access.text }, nowMs);
  }

  #reportStarted(entry: Entry, target: HostId, nowMs: number): void {
    const { attempts, outbox } = this.#context;
    attempts.started(entry.vm, nowMs);
    outbox.note(entry, 'started', nowMs, `VM ${entry.name} was restarted on ${target}`);
  }

  #reportFailed(entry: Entry, target: HostId, reason: string, nowMs: number): void {
    const text = `VM ${entry.name} could not be started on ${target}: ${reason}`;
    this.#context.outbox.note(entry, 'failed', nowMs, text);
  }
}
