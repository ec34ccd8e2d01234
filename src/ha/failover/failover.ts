// Failover: what the master does about VMs that should run and do not. It implements the patent's flow charts as a
// state machine without I/O: events and the time go in, actions come out. Accessibility, the directory's locks and the
// targets' capacity are read from `World` when they are needed.
//
// A VM passes `lock-wait.ts`, `restart-list.ts` and `start-outcomes.ts` in this order, and each of them may move it to
// `wait-list.ts`. Only `advance` hands out work, VM by VM in order of priority, so a problem with one VM never delays
// another.
//
// The machine is level-triggered: `compare` is given all missing VMs each time. A lost notification only costs time,
// because each waiting VM is polled as well.

import type { Attempts } from '../../model/ha/restart.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import type { Log } from '../../ports/log.ts';
import type { Probe } from '../../ports/probe.ts';
import type { Random } from '../../ports/random.ts';
import type { Waiting } from '../api.ts';
import { haLimits } from '../limits.ts';
import { AttemptLog, type AttemptsToSave, type Protection } from './attempts.ts';
import type { Candidate } from './candidate.ts';
import { Entry, type Stage } from './entry.ts';
import { EntryTable } from './entry-table.ts';
import type { Action, LockAnswer, OrderedStart, StartResult, World } from './io.ts';
import { LockWait } from './lock-wait.ts';
import { Outbox } from './outbox.ts';
import { PrestartOrders } from './prestart-orders.ts';
import { progressOf } from './progress.ts';
import { RestartList } from './restart-list.ts';
import { StartOutcomes } from './start-outcomes.ts';
import { StartThrottle } from './start-throttle.ts';
import type { AbsentMember, FailoverState } from './state.ts';
import { WaitList } from './wait-list.ts';
import { WriterWait } from './writer-wait.ts';

export class Failover {
  readonly #world: World;
  readonly #log: Log;
  readonly #attempts = new AttemptLog();
  readonly #outbox = new Outbox();
  readonly #entries: EntryTable;
  readonly #waitList: WaitList;
  readonly #restartList: RestartList;
  readonly #lockWait: LockWait;
  readonly #writerWait: WriterWait;
  readonly #starts: StartOutcomes;
  readonly #prestarts: PrestartOrders;
  #hasStorageChanged = false;

  constructor(world: World, leaseDurationMs: () => number, random: Random, log: Log, probe: Probe) {
    this.#world = world;
    this.#log = log;
    const attempts = this.#attempts;
    const outbox = this.#outbox;
    this.#entries = new EntryTable(attempts, outbox, log);
    const context = { world, entries: this.#entries, attempts, outbox, leaseDurationMs };
    const throttle = new StartThrottle();
    this.#waitList = new WaitList(context, random, probe);
    this.#restartList = new RestartList(context, this.#waitList, throttle);
    this.#writerWait = new WriterWait(context, this.#waitList);
    this.#lockWait = new LockWait(context, this.#waitList, this.#restartList, this.#writerWait);
    this.#starts = new StartOutcomes(context, this.#waitList, this.#restartList, throttle);
    this.#prestarts = new PrestartOrders(context, this.#restartList);
  }

  // ---- input --------------------------------------------------------------------------------------

  /** Takes all protected VMs that no host reports as running. `runsOn` returns the host that reports any other VM. */
  compare(
    candidates: readonly Candidate[],
    runsOn: (vm: VmId) => HostId | null,
    nowMs: number,
  ): void {
    const missing = new Set<VmId>();
    for (const candidate of candidates) {
      missing.add(candidate.vm);
      const entry = this.#entries.get(candidate.vm);
      if (entry === undefined) this.#newlyMissing(candidate, nowMs);
      else this.#stillMissing(entry, candidate);
    }
    for (const entry of [...this.#entries.all()]) {
      if (!missing.has(entry.vm)) this.#noLongerMissing(entry, runsOn(entry.vm), nowMs);
    }
  }

  /** Some of these VMs may have become accessible; null: any VM may have. */
  storageChanged(vms: readonly VmId[] | null): void {
    this.#hasStorageChanged = true;
    const changed = vms?.map((vm) => this.#entries.get(vm)) ?? this.#entries.all();
    for (const entry of changed) entry?.reconsiderHosts();
  }

  /** The protection state of these VMs changed. */
  metadataChanged(vms: readonly VmId[]): void {
    for (const vm of vms) this.#entries.clearDismissal(vm);
  }

  /** Takes the attempts that earlier masters counted, as read from the VM's record. */
  attemptsRead(vm: VmId, attempts: Attempts, nowMs: number, protection?: Protection): void {
    this.#attempts.load(vm, attempts, nowMs);
    if (protection !== undefined) this.#attempts.settleError(vm, protection, nowMs, attempts);
  }

  lockAnswered(vm: VmId, answer: LockAnswer, nowMs: number): void {
    this.#lockWait.answered(vm, answer, nowMs);
  }

  /** See `WriterWait.answered`. */
  writersAnswered(vm: VmId, obstacle: string | null, nowMs: number): void {
    this.#writerWait.answered(vm, obstacle, nowMs);
  }

  /** See `WriterWait.waitedMs`. */
  writersWaitedMs(vm: VmId, nowMs: number): number | null {
    return this.#writerWait.waitedMs(vm, nowMs);
  }

  reachAnswered(
    question: number,
    answers: ReadonlyMap<HostId, ReadonlySet<VmId>>,
    nowMs: number,
  ): void {
    this.#restartList.reachAnswered(question, answers, nowMs);
  }

  startAnswered(vm: VmId, result: StartResult, nowMs: number): void {
    this.#starts.answered(vm, result, nowMs);
  }

  startIsSlow(vm: VmId, nowMs: number): void {
    this.#starts.noteSlow(vm, nowMs);
  }

  attemptsSaved(save: AttemptsToSave, isDone: boolean, nowMs: number): void {
    this.#attempts.saved(save, isDone, nowMs);
  }

  // ---- output -------------------------------------------------------------------------------------

  /** Does what is due and returns all actions since the last call. `mayPlace` is false if VMs have left their hosts
   * since the last comparison: they may need that capacity again, so nothing is placed. */
  advance(nowMs: number, mayPlace = true): Action[] {
    this.#entries.expireDismissals(nowMs);
    const hasStorageChanged = this.#hasStorageChanged;
    this.#hasStorageChanged = false;
    if (this.#entries.size > 0) {
      this.#reviewWaits(hasStorageChanged, nowMs);
      this.#settleAndQueryLocks(nowMs);
      if (mayPlace) this.#restartList.placeAll(nowMs);
    }
    this.#prestarts.advance(nowMs, mayPlace);
    for (const save of this.#attempts.toSave(nowMs)) this.#outbox.push({ kind: 'save', save });
    return this.#outbox.take();
  }

  /** When `advance` is due even if nothing happens until then. */
  nextWakeMs(): number {
    let next = this.#entries.nextExpiryMs();
    for (const { stage } of this.#entries.all()) {
      if (stage.name === 'waiting') next = Math.min(next, stage.pollAtMs);
      if (stage.name === 'unsettled') next = Math.min(next, stage.sinceMs + haLimits.settleMs);
    }
    return next;
  }

  /** The wait list, in order of priority. */
  waiting(): Waiting[] {
    return this.#waitList.list();
  }

  /** The VM's stage; null if the VM is not under failover. */
  stageOf(vm: VmId): Stage['name'] | 'dismissed' | null {
    const isDismissed = this.#entries.dismissedUntilMs(vm) !== undefined;
    return this.#entries.get(vm)?.stage.name ?? (isDismissed ? 'dismissed' : null);
  }

  progressOf(vm: VmId, nowMs: number) {
    const entry = this.#entries.get(vm);
    return entry === undefined ? null : progressOf(entry, nowMs);
  }

  ordered(): OrderedStart[] {
    return this.#restartList.ordered();
  }

  /** What migrations must yield to. `isBusy`: a VM is about to be restarted. */
  pressure(): Omit<FailoverState, 'isReady'> {
    let isBusy = false;
    const lackingCapacity: Candidate[] = [];
    const absentMembers: AbsentMember[] = [];
    for (const { stage, candidate } of this.#entries.all()) {
      if (stage.name !== 'waiting' || stage.wait.reason === 'lock') isBusy = true;
      else if (stage.wait.reason === 'capacity') lackingCapacity.push(candidate);
      if (candidate.together === undefined) continue;
      const wait = stage.name === 'waiting' ? stage.wait.reason : null;
      absentMembers.push({
        candidate,
        wait,
        failedHosts: this.#attempts.failedHosts(candidate.vm),
      });
    }
    return { isBusy, lackingCapacity, absentMembers };
  }

  get isIdle(): boolean {
    return this.#entries.isEmpty;
  }

  // ---- the steps of `compare` and `advance` -------------------------------------------------------

  #newlyMissing(candidate: Candidate, nowMs: number): void {
    const { vm, name, from, isCutOff, prefer, hasLeaseLapsed } = candidate;
    if ((this.#entries.dismissedUntilMs(vm) ?? 0) > nowMs) return;
    if (this.#attempts.settleError(vm, { protected: true, epoch: candidate.epoch }, nowMs)) return;
    const entry = new Entry(candidate, nowMs, this.#log);
    this.#entries.add(entry);
    const hasGuestFailed = prefer !== null && !hasLeaseLapsed && !candidate.isDrilled;
    // A hang is detected late, so for a guest's own failure its last sign of life counts.
    const pauseMs = hasGuestFailed
      ? this.#attempts.missing(vm, 'guest', candidate.failedAtMs, prefer, candidate)
      : this.#attempts.missing(vm, from === null ? 'unknown' : 'host', nowMs);
    entry.attempts = this.#attempts.failed(vm);
    const where = from === null ? '' : `; it last ran on ${from}`;
    const why = isCutOff
      ? `it is paused on ${from}, which cannot access its objects`
      : `no host reports it${where}`;
    this.#log.info(`${name}: missing (protected, and ${why})`, { vm });
    if (pauseMs === 0 || this.#attempts.isExhausted(vm, candidate)) return;
    const text = `its guest keeps exiting soon after it starts, so HA pauses for ${pauseMs / 1000} s`;
    const notBeforeMs = nowMs + pauseMs;
    this.#waitList.add(entry, { reason: 'retry', text, freeLock: null, notBeforeMs }, nowMs);
  }

  #stillMissing(entry: Entry, candidate: Candidate): void {
    entry.presence.isMissing = true;
    entry.presence.listedBy = null;
    // Its hosts may have been removed from the cluster meanwhile, or a handover to the preferred site may have ended.
    const { affinity } = candidate;
    if (affinity !== undefined) entry.candidate = { ...entry.candidate, affinity };
    else if (entry.candidate.affinity !== undefined) {
      const { affinity: _, ...unbound } = entry.candidate;
      entry.candidate = unbound;
    }
    if (entry.redefine(candidate)) this.#entries.reorder();
  }

  /** `host` lists the VM; null: the VM is no longer protected. */
  #noLongerMissing(entry: Entry, host: HostId | null, nowMs: number): void {
    const { presence, stage } = entry;
    presence.listedBy = host;
    if (host !== null && nowMs < (presence.ignoreUntilMs.get(host) ?? 0)) return;
    presence.isMissing = false;
    if (stage.name === 'starting') return; // the answer to its start order is on the way
    const state = this.#world.listedState(entry.vm);
    if (stage.name === 'unsettled' && host === stage.target) {
      if (state === 'starting') return; // the start may still fail
      // A host also lists a VM without a guest, while it records a user's power-off.
      if (state !== 'stopping') this.#starts.confirmed(entry, stage, nowMs);
    }
    this.#entries.remove(
      entry,
      host === null ? 'it is no longer protected' : `it is ${state ?? 'running'} on ${host}`,
      nowMs,
    );
  }

  #reviewWaits(hasStorageChanged: boolean, nowMs: number): void {
    const capacities = this.#restartList.capacities();
    this.#entries.forEachInOrder((entry) => {
      if (entry.stage.name !== 'waiting') return;
      const { wait } = entry.stage;
      const why = this.#waitList.review(entry, capacities, hasStorageChanged, nowMs);
      if (why === null) return;
      const freeLock = 'freeLock' in wait ? wait.freeLock : null;
      if (freeLock === null) entry.enter({ name: 'candidate' }, why);
      else if (wait.reason === 'dependency') this.#restartList.add(entry, freeLock, nowMs);
      else this.#restartList.add(entry, freeLock, nowMs, why);
    });
  }

  /** One pass does both, so that the lock of a VM whose target has failed is queried in the VM's turn. */
  #settleAndQueryLocks(nowMs: number): void {
    let queries = this.#lockWait.queriesInFlight();
    this.#entries.forEachInOrder((entry) => {
      if (entry.stage.name === 'unsettled') this.#starts.settle(entry, entry.stage, nowMs);
      if (entry.stage.name !== 'candidate' || queries >= haLimits.lockQueriesInFlight) return;
      queries += 1;
      this.#lockWait.query(entry);
    });
  }
}
