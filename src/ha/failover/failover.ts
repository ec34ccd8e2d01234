// What the master does about VMs that should run and do not: the source's flow charts as a state machine. Events and
// the time go in, actions come out. What the machine looks at (accessibility, the directory's locks, room on the
// targets) it reads from `World` at that moment. Only `advance` hands out work, VM by VM in order of priority, so
// trouble with one VM never holds up another.
//
// The machine is level-triggered: `compare` gets the whole truth again and again. A lost notice only costs time,
// because each waiting VM has a time at which it is looked at anyway.

import type { HostId, VmId } from '../../model/ids.ts';
import type { WaitReason } from '../../model/recovery.ts';
import type { Attempts } from '../../model/restart.ts';
import type { Log } from '../../ports/log.ts';
import type { Probe } from '../../ports/probe.ts';
import type { Random } from '../../ports/random.ts';
import type { Accessibility, LockStatus } from '../../storage/api/storage.ts';
import type { Waiting } from '../api.ts';
import { haLimits } from '../limits.ts';
import { unknownOutcomes } from '../messages.ts';
import { AttemptLog, type AttemptsToSave } from './attempts.ts';
import {
  isBusy,
  isWorthTrying,
  noteNoRoom,
  type Room,
  RoomReservations,
  roomsOf,
  take,
} from './capacity.ts';
import { type Candidate, compareEntries, Entry, failureText, type Reach } from './entry.ts';
import type { Action, LockAnswer, NoteType, StartResult, World } from './io.ts';
import { StartPace } from './start-throttle.ts';
import { lockText, nextLookMs, reviewWait } from './wait-list.ts';

const switchedOff = 'it has been switched off meanwhile';

export class Failover {
  readonly #world: World;
  readonly #leaseDurationMs: number;
  readonly #random: Random;
  readonly #log: Log;
  readonly #probe: Probe;
  readonly #entries = new Map<VmId, Entry>();
  /** VMs that turned out to be unprotected or removed, and until when they are left alone. */
  readonly #dismissed = new Map<VmId, number>();
  readonly #attempts = new AttemptLog();
  readonly #pace = new StartPace();
  #actions: Action[] = [];
  #order: Entry[] | null = null;
  #storageNotice = false;
  #nextQuestion = 1;

  constructor(world: World, leaseDurationMs: number, random: Random, log: Log, probe: Probe) {
    this.#world = world;
    this.#leaseDurationMs = leaseDurationMs;
    this.#random = random;
    this.#log = log;
    this.#probe = probe;
  }

  // ---- what the machine is told ---------------------------------------------------------------

  /** Takes all protected VMs that nobody reports as running. `runsOn` says which host reports any other VM. */
  compare(
    candidates: readonly Candidate[],
    runsOn: (vm: VmId) => HostId | null,
    nowMs: number,
  ): void {
    const wanted = new Set<VmId>();
    for (const candidate of candidates) {
      wanted.add(candidate.vm);
      const entry = this.#entries.get(candidate.vm);
      if (entry !== undefined) {
        entry.wanted = true;
        entry.listedBy = null;
        const { affinity } = candidate; // its hosts may have been removed from the cluster meanwhile
        if (affinity !== undefined) entry.candidate = { ...entry.candidate, affinity };
        if (entry.redefine(candidate)) this.#order = null;
      } else if (!this.#isDismissed(candidate.vm, nowMs)) this.#add(candidate, nowMs);
    }
    for (const entry of [...this.#entries.values()]) {
      if (wanted.has(entry.vm)) continue;
      const host = runsOn(entry.vm);
      entry.listedBy = host;
      if (host !== null && nowMs < (entry.echoes.get(host) ?? 0)) continue;
      entry.wanted = false;
      if (entry.stage === 'starting') continue; // the answer to its start is on the way
      if (host !== null && host === entry.target && entry.stage === 'unsettled') {
        if (this.#world.isStarting(entry.vm)) continue; // the start may still fail
        this.#started(entry, nowMs);
      }
      this.#remove(entry, nowMs, host === null ? 'it needs no protection' : `${host} runs it`);
    }
  }

  /** Some of these VMs may have become accessible; null: any VM may. */
  storageChanged(vms: readonly VmId[] | null): void {
    this.#storageNotice = true;
    for (const vm of vms ?? this.#entries.keys()) this.#entries.get(vm)?.tried.clear();
  }

  /** The protection state of these VMs changed. */
  metadataChanged(vms: readonly VmId[]): void {
    for (const vm of vms) this.#dismissed.delete(vm);
  }

  /** Takes the attempts that were counted before this master was elected, as read from the VM's record. */
  attemptsRead(vm: VmId, attempts: Attempts, nowMs: number): void {
    this.#attempts.know(vm, attempts, nowMs);
  }

  lockAnswered(vm: VmId, answer: LockAnswer, nowMs: number): void {
    const entry = this.#entries.get(vm);
    if (entry?.stage !== 'asking') return; // the answer is not needed any more
    if (answer.ok) {
      if (!answer.status.isProtected) this.#dismiss(entry, nowMs, switchedOff);
      else if (answer.status.remainingMs > 0) this.#waitForLock(entry, answer.status, nowMs);
      else this.#lockIsFree(entry, answer.status, nowMs);
      return;
    }
    if (answer.code === 'unknown-vm') {
      this.#dismiss(entry, nowMs, 'its namespace object is gone');
      return;
    }
    if (!entry.candidate.isHearsay) this.#announce(entry, nowMs);
    const access = this.#access(vm);
    const text = access.accessible ? answer.text : access.text;
    if (answer.code === 'inaccessible') {
      const notBeforeMs = access.accessible ? nowMs + this.#backOff(1) : nowMs;
      this.#wait(entry, 'storage', text, notBeforeMs, nowMs, entry.announced);
    } else this.#tryLater(entry, `its lock could not be asked for: ${text}`, nowMs);
  }

  reachAnswered(
    question: number,
    answers: ReadonlyMap<HostId, ReadonlySet<VmId>>,
    nowMs: number,
  ): void {
    for (const entry of this.#entries.values()) {
      if (entry.stage !== 'reaching' || entry.question !== question) continue;
      const hosts = [...answers].filter(([, vms]) => vms.has(entry.vm)).map(([host]) => host);
      entry.reach = { atMs: nowMs, hosts: new Set(hosts), asked: new Set(answers.keys()) };
      entry.enter('restart', nowMs, this.#log, `${hosts.join(', ') || 'nobody'} can reach it`);
    }
  }

  startAnswered(vm: VmId, result: StartResult, nowMs: number): void {
    const entry = this.#entries.get(vm);
    if (entry?.stage !== 'starting') return;
    const host = entry.target ?? 'its host';
    if (entry.target !== null)
      this.#pace.answered(entry.target, entry.sinceMs, nowMs, result.ok ? null : result.code);
    if (result.ok) this.#started(entry, nowMs);
    if (!result.ok && entry.target !== null) {
      // The target lists the VM, or a list that is on its way does, because it was starting it. That start is over, so
      // such a list is no sign that the VM runs.
      const isListed = !entry.wanted && entry.listedBy === entry.target;
      const mayRun = result.code === 'already-running' || unknownOutcomes.includes(result.code);
      if (isListed) entry.wanted = true;
      if (isListed || !mayRun) entry.echoes.set(entry.target, nowMs + haLimits.settleMs);
    }
    if (!entry.wanted) {
      const why = result.ok ? 'it runs' : `${host} could not start it: ${result.text}`;
      return this.#remove(entry, nowMs, why);
    }
    entry.doubt = result.ok ? `${host} does not report it` : result.text;
    if (result.ok || result.code === 'already-running') {
      return entry.enter('unsettled', nowMs, this.#log, `${host} runs it`);
    }
    const { code, text } = result;
    if (unknownOutcomes.includes(code)) {
      return entry.enter(
        'unsettled',
        nowMs,
        this.#log,
        `nobody knows whether ${host} started it: ${text}`,
      );
    }
    if (code === 'not-protected') {
      return this.#dismiss(entry, nowMs, switchedOff);
    }
    this.#note(entry, 'failed', nowMs, `${entry.name} could not be started on ${host}: ${text}.`);
    if (code === 'no-capacity') this.#refused(entry, text, nowMs);
    else if (code === 'path-unusable') this.#unseen(entry, text, nowMs);
    else if (code === 'lock-held') {
      entry.freeLock = null;
      entry.askAtMs = nowMs + haLimits.retryMinMs;
      this.#wait(entry, 'lock', text, entry.askAtMs, nowMs);
    } else this.#startFailed(entry, text, nowMs);
  }

  attemptsSaved(save: AttemptsToSave, isDone: boolean, nowMs: number): void {
    this.#attempts.saved(save, isDone, nowMs);
  }

  // ---- what it wants ------------------------------------------------------------------------------

  /** Does what is due now and returns all actions since the last call. `mayPlace` is false if VMs have left their
   * hosts since the last comparison: they may need that room again, so nothing is placed. */
  advance(nowMs: number, mayPlace = true): Action[] {
    for (const [vm, untilMs] of this.#dismissed) if (untilMs <= nowMs) this.#dismissed.delete(vm);
    const notice = this.#storageNotice;
    this.#storageNotice = false;
    if (this.#entries.size === 0) return this.#takeActions(nowMs); // the usual case
    this.#leaveWaits(notice, nowMs);
    let questions = 0;
    for (const entry of this.#entries.values()) if (entry.stage === 'asking') questions += 1;
    this.#each((entry) => {
      if (entry.stage === 'unsettled') this.#settle(entry, nowMs);
      if (entry.stage !== 'candidate' || questions >= haLimits.lockQuestionsInFlight) return;
      questions += 1;
      entry.lockSeen = lockText(this.#world.lock(entry.vm));
      entry.enter('asking', nowMs, this.#log, 'nobody reports it');
      this.#actions.push({ kind: 'askLock', vm: entry.vm });
    });
    if (mayPlace) this.#placeAll(nowMs);
    return this.#takeActions(nowMs);
  }

  #takeActions(nowMs: number): Action[] {
    const saves = this.#attempts.toSave(nowMs).map((save) => ({ kind: 'save', save }) as const);
    const actions = [...this.#actions, ...saves];
    this.#actions = [];
    return actions;
  }

  /** When `advance` is due even if nothing happens until then. */
  nextWakeMs(): number {
    let next = Number.POSITIVE_INFINITY;
    for (const entry of this.#entries.values()) {
      if (entry.wait !== null) next = Math.min(next, entry.wait.lookAtMs);
      if (entry.stage === 'unsettled') next = Math.min(next, entry.sinceMs + haLimits.settleMs);
    }
    for (const untilMs of this.#dismissed.values()) next = Math.min(next, untilMs);
    return next;
  }

  /** The wait list, in order of priority. */
  waiting(): Waiting[] {
    return this.#inOrder().flatMap((entry) =>
      entry.wait === null
        ? []
        : [{ vm: entry.vm, name: entry.name, reason: entry.wait.reason, text: entry.wait.text }],
    );
  }

  /** The stage that a VM is in; null if the machine has nothing to do with it. */
  stageOf(vm: VmId): Entry['stage'] | 'dismissed' | null {
    return this.#entries.get(vm)?.stage ?? (this.#dismissed.has(vm) ? 'dismissed' : null);
  }

  /** VMs that a host was told to start and may not have reported yet. */
  ordered(): { readonly host: HostId; readonly memoryBytes: number; readonly vm: VmId }[] {
    return [...this.#entries.values()].flatMap((entry) =>
      (entry.stage === 'starting' || entry.stage === 'unsettled') &&
      entry.target !== null &&
      entry.wanted
        ? [{ host: entry.target, memoryBytes: entry.candidate.memoryBytes, vm: entry.vm }]
        : [],
    );
  }

  get isIdle(): boolean {
    return this.#entries.size === 0 && this.#dismissed.size === 0;
  }

  // ---- candidates and locks -----------------------------------------------------------------------

  #add(candidate: Candidate, nowMs: number): void {
    const entry = new Entry(candidate, nowMs);
    const { vm, name, from, isCutOff, prefer, hasStood } = candidate;
    this.#entries.set(vm, entry);
    this.#order = null;
    const isOwn = prefer !== null && !hasStood;
    const loss = isOwn ? 'guest' : from === null ? 'unknown' : 'host';
    // A hang is found out late, so what counts is the last sign of the guest.
    const atMs = loss === 'guest' ? candidate.failedAtMs : nowMs;
    const pauseMs = this.#attempts.missing(vm, loss, atMs, isOwn ? prefer : null);
    entry.attempts = this.#attempts.failed(vm);
    const where = from === null ? '' : `; it was on ${from}`;
    const why = isCutOff
      ? `it stands on ${from}, which can not use its objects`
      : `nobody reports it${where}`;
    this.#log.info(`${name}: missing (protected, and ${why})`, { vm });
    if (pauseMs === 0) return;
    const text = `its guest keeps ending soon after its start; the next attempt is in ${pauseMs / 1000} s`;
    this.#wait(entry, 'retry', text, nowMs + pauseMs, nowMs);
  }

  #waitForLock(entry: Entry, status: LockStatus, nowMs: number): void {
    const lock = this.#world.lock(entry.vm);
    entry.lockAnswers += 1;
    const holder = status.holder ?? 'its last holder';
    const isElsewhere = lock?.holderIs === 'elsewhere' && lock.holder === status.holder;
    const isRenewed = 2 * status.remainingMs > this.#leaseDurationMs; // recently; else its holder may be cut off
    const isHeld = isElsewhere && isRenewed && entry.lockAnswers > 1; // and it was renewed since the first answer
    entry.renewedAtMs = nowMs + status.remainingMs - this.#leaseDurationMs;
    if (lock?.holderIs === 'silent') this.#announce(entry, nowMs);
    const text = isHeld
      ? `held by ${holder} in another partition, which runs it`
      : lock?.holderIs === 'here'
        ? `${holder} still holds its lock`
        : `the lease of ${holder} has not ended yet`;
    // A host that the storage network still reaches may lose its voters, and nobody would report that. So they are
    // asked again, at the earliest after the length of a lease.
    const inTurnMs = (this.#entries.size / haLimits.heldAskedPerSecond) * 1000;
    const waitMs = isHeld
      ? Math.max(this.#leaseDurationMs, inTurnMs)
      : Math.max(status.remainingMs, 20);
    entry.held = isHeld;
    entry.askAtMs = nowMs + waitMs;
    this.#wait(entry, 'lock', text, nowMs, nowMs, !isElsewhere || isHeld);
  }

  #lockIsFree(entry: Entry, status: LockStatus, nowMs: number): void {
    entry.freeLock = status;
    entry.held = false;
    this.#announce(entry, nowMs);
    this.#note(entry, 'lockFree', nowMs, `The lock of ${entry.name} is free.`);
    const access = this.#access(entry.vm);
    if (!access.accessible) return this.#wait(entry, 'storage', access.text, nowMs, nowMs);
    this.#toRestartList(entry, nowMs);
  }

  /** `why`: the reason why the VM returns to the restart list; null: it is news that its objects are accessible. */
  #toRestartList(entry: Entry, nowMs: number, why: string | null = null): void {
    const unmet = this.#world.unmet(entry.candidate);
    const heldBackAtMs = entry.heldBackAtMs ?? nowMs;
    entry.heldBackAtMs = unmet === null ? null : heldBackAtMs;
    if (unmet !== null && nowMs - heldBackAtMs < haLimits.dependencyMs) {
      return this.#wait(entry, 'dependency', unmet, nowMs, nowMs);
    }
    if (why === null) {
      this.#note(entry, 'accessible', nowMs, `All objects of ${entry.name} are accessible.`);
    }
    entry.enter('restart', nowMs, this.#log, why ?? 'storage accessible');
  }

  /** Reports that the VM failed. Call it only when there is a sign that the VM does not just run elsewhere. */
  #announce(entry: Entry, nowMs: number): void {
    if (entry.announced) return;
    entry.announced = true;
    let detectedAtMs = entry.createdMs;
    if (entry.renewedAtMs > entry.createdMs) {
      // Another partition still held the VM after it was missed here. It failed only after the last renewal of that
      // lease.
      entry.candidate = { ...entry.candidate, failedAtMs: entry.renewedAtMs };
      detectedAtMs = nowMs;
    }
    this.#note(entry, 'detected', detectedAtMs, failureText(entry.candidate));
  }

  // ---- the wait list ------------------------------------------------------------------------------

  #wait(
    entry: Entry,
    reason: WaitReason,
    text: string,
    notBeforeMs: number,
    nowMs: number,
    tell = true,
  ): void {
    // Voters that were out of touch protect the lock anew when they are back.
    if (reason === 'storage') entry.freeLock = null;
    const wait = { reason, text, notBeforeMs, lookAtMs: 0 };
    wait.lookAtMs = nextLookMs(entry, wait, nowMs);
    entry.enter('waiting', nowMs, this.#log, text, wait);
    this.#probe.reached({ at: 'ha.waiting', vm: entry.vm, reason });
    if (!tell || entry.toldText === text) return;
    entry.toldText = text;
    this.#note(entry, 'waiting', nowMs, `${entry.name} waits for ${reason}: ${text}.`);
  }

  /** If an object is inaccessible now, it was so for the target, too: the VM waits for storage, and no failure is
   * counted. `sinceMs`: when the pause before the next attempt begins. */
  #startFailed(entry: Entry, text: string, nowMs: number, sinceMs = nowMs): void {
    const access = this.#access(entry.vm);
    if (access.accessible) this.#countFailure(entry, text, nowMs, sinceMs);
    else this.#wait(entry, 'storage', access.text, nowMs, nowMs);
  }

  #countFailure(entry: Entry, text: string, nowMs: number, sinceMs = nowMs): void {
    this.#attempts.startFailed(entry.vm, entry.target, nowMs);
    this.#tryLater(entry, text, nowMs, sinceMs);
  }

  #tryLater(entry: Entry, text: string, nowMs: number, sinceMs = nowMs): void {
    entry.attempts += 1;
    this.#order = null;
    // By then the other hosts' reasons to refuse may be over, and this target may never be able to start it.
    entry.tried.clear();
    entry.unseen = null;
    this.#wait(entry, 'retry', text, sinceMs + this.#backOff(entry.attempts), nowMs);
  }

  #leaveWaits(notice: boolean, nowMs: number): void {
    const rooms = this.#rooms();
    this.#each((entry) => {
      const why = reviewWait(entry, this.#world, rooms, notice, nowMs);
      if (why === null) return;
      const isNews = entry.wait?.reason === 'dependency';
      if (entry.freeLock === null) entry.enter('candidate', nowMs, this.#log, why);
      else this.#toRestartList(entry, nowMs, isNews ? null : why);
    });
  }

  // ---- the restart list ---------------------------------------------------------------------------

  #placeAll(nowMs: number): void {
    if (!this.#inOrder().some(({ stage }) => stage === 'restart')) return;
    const rooms = this.#rooms();
    const reservations = new RoomReservations(rooms);
    const toAsk: Entry[] = [];
    this.#each((entry) => {
      reservations.reach(entry);
      if (this.#isComing(entry, nowMs)) reservations.keep(entry);
      if (entry.stage !== 'restart') return;
      const worthTrying = rooms.filter((room) => isWorthTrying(entry, room));
      const isFresh = entry.reach !== null && nowMs - entry.reach.atMs <= haLimits.reachFreshMs;
      if (worthTrying.length === 0) this.#noRoom(entry, rooms, nowMs);
      else if (worthTrying.every((room) => isBusy(room, entry))) return;
      else if (entry.reach === null || !isFresh) {
        toAsk.push(entry);
        reservations.keep(entry);
      } else this.#place(entry, entry.reach, worthTrying, rooms, nowMs);
    });
    if (toAsk.length === 0) return;
    const question = this.#nextQuestion++;
    for (const entry of toAsk) {
      entry.question = question;
      entry.enter('reaching', nowMs, this.#log, 'who can reach it?');
    }
    const vms = toAsk.map((entry) => entry.vm);
    const hosts = rooms.map((room) => room.host);
    const unanswered = Math.max(...toAsk.map((entry) => entry.unanswered));
    const timeoutMs = Math.min(
      haLimits.reachTimeoutMostMs,
      haLimits.reachTimeoutMs * 2 ** unanswered,
    );
    this.#actions.push({ kind: 'askReach', question, vms, hosts, timeoutMs });
  }

  /** True if the VM is about to be on the restart list. VMs that are there already and come after it must leave it
   * room. */
  #isComing({ stage, wait, held, createdMs }: Entry, nowMs: number): boolean {
    if (held) return false;
    if (wait === null) return stage === 'candidate' || stage === 'asking' || stage === 'reaching';
    const isRecent = nowMs - createdMs < 2 * this.#leaseDurationMs; // its lease must have ended by then
    return wait.reason === 'lock' && isRecent;
  }

  #place(
    entry: Entry,
    { hosts: reach, asked }: Reach,
    worthTrying: readonly Room[],
    rooms: readonly Room[],
    nowMs: number,
  ): void {
    const able = worthTrying.filter((room) => reach.has(room.host));
    if (able.length > 0 && able.every((room) => isBusy(room, entry))) return; // it keeps its turn and its `reach`
    entry.reach = null; // an answer serves only one placement
    const silent = worthTrying.filter((room) => !asked.has(room.host)).map(({ host }) => host);
    if (able.length === 0 && silent.length > 0) entry.unanswered += 1;
    if (reach.size === 0) {
      const text = `none of ${rooms.map((room) => room.host).join(', ')} can reach all its objects`;
      return this.#wait(entry, 'storage', text, nowMs + haLimits.retryMinMs, nowMs);
    }
    if (able.length === 0) {
      if (silent.length === 0) return this.#noRoom(entry, rooms, nowMs);
      const text = `${silent.join(', ')} did not say in time whether it can reach it`;
      entry.tried.clear(); // try the others again: a silent host may never answer
      return this.#wait(entry, 'retry', text, nowMs + haLimits.retryMinMs, nowMs);
    }
    const dataHosts = this.#world.dataHosts(entry.vm);
    const inVain = this.#attempts.inVain(entry.vm);
    const room = take(entry, able, { inVain, dataHosts, crowd: this.#crowd(entry) });
    if (room === null) return; // all of them are busy; the VM keeps its turn
    entry.enter('starting', nowMs, this.#log, `${room.host} is told to start it`);
    this.#note(entry, 'placed', nowMs, `${entry.name} is placed on ${room.host}.`);
    const { vm, candidate, freeLock: lock } = entry;
    if (lock === null) throw new Error(`${entry.name} is placed before its lock is free`);
    this.#actions.push({ kind: 'start', vm, host: room.host, candidate, lock });
  }

  /** How many other VMs with the same `separate` label each host has. This includes VMs that it was told to start
   * and that are not reported yet. */
  #crowd({ vm, candidate }: Entry): ReadonlyMap<HostId, number> {
    if (candidate.separate === undefined) return new Map();
    const crowd = new Map(this.#world.crowd(candidate));
    for (const { host, vm: other } of this.ordered()) {
      const isApart = this.#entries.get(other)?.candidate.separate === candidate.separate;
      if (other !== vm && isApart) crowd.set(host, (crowd.get(host) ?? 0) + 1);
    }
    return crowd;
  }

  #noRoom(entry: Entry, rooms: readonly Room[], nowMs: number): void {
    const { unseen } = entry;
    if (unseen !== null) {
      entry.unseen = null;
      entry.tried.clear();
      return this.#countFailure(entry, unseen, nowMs);
    }
    this.#wait(entry, 'capacity', noteNoRoom(entry, rooms), nowMs, nowMs);
  }

  /** The target had no room after all. It is not tried again until it has more than now. */
  #refused(entry: Entry, text: string, nowMs: number): void {
    this.#wait(entry, 'capacity', text, nowMs, nowMs);
    const room = this.#rooms().find((it) => it.host === entry.target);
    if (room !== undefined) entry.tried.set(room.host, room.freeMemoryBytes);
    entry.target = null;
  }

  /** The VM needs a path on storage that the target does not see. The other hosts are tried before the target is
   * tried again. */
  #unseen(entry: Entry, text: string, nowMs: number): void {
    entry.unseen = text;
    if (entry.target !== null) entry.tried.set(entry.target, Number.POSITIVE_INFINITY); // more room would not help
    entry.target = null;
    this.#wait(entry, 'retry', text, nowMs, nowMs);
  }

  #rooms(): Room[] {
    return roomsOf(this.#world.targets(), this.#entries.values(), this.#pace);
  }

  // ---- the end ------------------------------------------------------------------------------------

  #started(entry: Entry, nowMs: number): void {
    if (entry.started) return;
    entry.started = true;
    this.#attempts.started(entry.vm, nowMs);
    this.#note(entry, 'started', nowMs, `${entry.name} has been started on ${entry.target}.`);
  }

  /** Checks on a VM that was or may have been started and is not confirmed yet. If its target has failed, or does
   * not list it in time, that start has failed, and the VM's lock is asked for again. */
  #settle(entry: Entry, nowMs: number): void {
    const { vm, name, target, sinceMs, doubt } = entry;
    const condition = target === null ? 'failed' : this.#world.condition(target);
    if (condition !== 'failed') {
      if (nowMs - sinceMs < haLimits.settleMs) return;
      if (condition === 'suspected' || entry.listedBy === target) {
        entry.sinceMs = nowMs; // wait on; if the VM is listed, the next comparison settles it
        return;
      }
    }
    entry.freeLock = null;
    entry.started = false;
    this.#attempts.missing(vm, 'host', nowMs);
    if (condition === 'failed') {
      entry.target = null;
      return entry.enter('candidate', nowMs, this.#log, `${target} failed`);
    }
    this.#note(entry, 'failed', nowMs, `${name} could not be started on ${target}: ${doubt}.`);
    this.#startFailed(entry, doubt, nowMs, sinceMs); // the time that it took to find out counts as pause
  }

  #remove(entry: Entry, nowMs: number, why: string): void {
    entry.leave(this.#log, why);
    this.#attempts.over(entry.vm, nowMs);
    this.#entries.delete(entry.vm);
    this.#order = null;
    this.#note(entry, 'over', nowMs, why);
  }

  #dismiss(entry: Entry, nowMs: number, why: string): void {
    this.#dismissed.set(entry.vm, nowMs + haLimits.dismissMs);
    this.#remove(entry, nowMs, why);
  }

  #isDismissed(vm: VmId, nowMs: number): boolean {
    return (this.#dismissed.get(vm) ?? 0) > nowMs;
  }

  // ---- small helpers ------------------------------------------------------------------------------

  /** Calls `work` for each VM in order of priority. An error with one VM is logged and does not stop the others. */
  #each(work: (entry: Entry) => void): void {
    for (const entry of this.#inOrder()) {
      try {
        work(entry);
      } catch (error) {
        this.#log.error(`${entry.name}: ${String(error)}`, { vm: entry.vm });
      }
    }
  }

  #inOrder(): Entry[] {
    this.#order ??= [...this.#entries.values()].sort(compareEntries);
    return this.#order;
  }

  #access(vm: VmId): Accessibility {
    const none = {
      accessible: false,
      object: null,
      hosts: [],
      text: 'this host does not know it',
    } as const;
    return this.#world.accessibility([vm]).get(vm) ?? none;
  }

  /** Exponential back-off in milliseconds, at random between half and the whole of it, so that many VMs do not come
   * at once. */
  #backOff(attempt: number): number {
    const wholeMs = Math.min(haLimits.retryMaxMs, haLimits.retryMinMs * 2 ** (attempt - 1));
    return wholeMs * (0.5 + this.#random.next() / 2);
  }

  #note(entry: Entry, type: NoteType, atMs: number, text: string): void {
    const { candidate, target } = entry;
    this.#actions.push({ kind: 'note', note: { type, candidate, atMs, host: target, text } });
  }
}
