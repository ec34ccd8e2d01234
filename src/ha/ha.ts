// The HA module of one host. It sends heartbeats, takes part in the election, is always an agent and, while elected,
// also the master. Incoming events only mark what is due. The work is done in `turn`, one step after the other, with
// the time as its only other input.

import { HoldfastError } from '../model/errors.ts';
import type { ClusterEvent, EventType } from '../model/events.ts';
import type { HostKind } from '../model/host.ts';
import type { HostId, Term, VmId } from '../model/ids.ts';
import { type Timings, timingsProblem } from '../model/limits.ts';
import { haService } from '../model/protection.ts';
import { noPayload } from '../peer/frame.ts';
import type { Peer, Reply } from '../peer/peer.ts';
import type { Clock, Timer } from '../ports/clock.ts';
import type { Log } from '../ports/log.ts';
import type { Probe } from '../ports/probe.ts';
import type { Random } from '../ports/random.ts';
import type { VmRunner } from '../runner/api.ts';
import type { Storage } from '../storage/api/storage.ts';
import { answerMaster } from './agent/agent.ts';
import { ProtectionAgent } from './agent/protection-agent.ts';
import { Outlook } from './agent/reachability-report.ts';
import { WaitingTold } from './agent/wait-list-cache.ts';
import type { Ha, HaHostView, HostState, Waiting } from './api.ts';
import { Recoveries } from './failover/recoveries.ts';
import { haLimits } from './limits.ts';
import { Master } from './master/master.ts';
import { ElectionState } from './membership/election-state.ts';
import { HeartbeatSender } from './membership/heartbeat-sender.ts';
import { HostStates } from './membership/host-states.ts';
import { describe, stateOf, viewOf } from './membership/host-view.ts';
import { type ConditionChange, Membership } from './membership/membership.ts';
import type { Heartbeat, ProtectReport, UnprotectReport, VmList } from './messages.ts';
import { Targets } from './placement/targets.ts';
import { ProtectionView } from './view/protection-view.ts';
import { ownVmAccess, type VmAccess } from './view/vm-access.ts';

export interface HaOptions {
  readonly self: HostId;
  readonly kind: HostKind;
  /** All hosts of the cluster. The list may or may not include this one. */
  readonly members: () => readonly HostId[];
  /** Connects to the other hosts over the HA network. */
  readonly peer: Peer;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly probe: Probe;
  readonly timings: Timings;
  readonly storage: Storage;
  readonly runner: VmRunner;
  readonly emit: (event: ClusterEvent) => void;
}

export function createHa(options: HaOptions): Ha & { start(): void; stop(): void } {
  return new HaModule(options);
}

/** Pause after a turn that threw. Such a turn is a bug, and must not become a loop that takes the whole processor. */
const brokenTurnPauseMs = 100;

class HaModule implements Ha {
  readonly #options: HaOptions;
  readonly #self: HostId;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #timings: Timings;
  readonly #membership: Membership;
  readonly #states: HostStates;
  readonly #election: ElectionState;
  readonly #targets: Targets;
  readonly #view: ProtectionView;
  readonly #own: VmAccess;
  readonly #outlook: Outlook;
  readonly #protection: ProtectionAgent;
  readonly #recoveries = new Recoveries();
  readonly #heartbeats: HeartbeatSender;
  readonly #waitingTold: WaitingTold;

  #isRunning = false;
  #isTurnDue = false;
  #timer: Timer | null = null;
  #lastTurnMs = 0;
  /** When this host last went on after it had stood still. */
  #wentOnAtMs = Number.NEGATIVE_INFINITY;
  #nextBeatMs = 0;
  #isNews = false;

  #master: Master | null = null;
  #isProtectionDue = true;
  /** VMs that run here and whose records changed since the last review. */
  readonly #protectionNews = new Set<VmId>();
  #reviewedFor = '';

  constructor(options: HaOptions) {
    const { self, kind, clock, timings, storage, runner, random } = options;
    this.#options = options;
    this.#self = self;
    this.#clock = clock;
    this.#timings = timings;
    this.#log = options.log;
    this.#membership = new Membership(self, timings);
    const instance = random.stream('ha').id();
    this.#heartbeats = new HeartbeatSender({
      peer: options.peer,
      membership: this.#membership,
      runner,
      instance,
    });
    this.#waitingTold = new WaitingTold(options.peer);
    this.#states = new HostStates(self, this.#log);
    this.#election = new ElectionState({
      self,
      kind,
      membership: this.#membership,
      states: this.#states,
      log: this.#log,
      reachable: () => (storage.hasStore() ? storage.reachableHosts().length : 0),
      onElected: (why) => this.#elected(why),
      onAbdicated: (why) => this.#abdicated(why),
      onChange: () => {
        this.#isNews = true;
        this.#poke(); // the others may all be waiting for this host
      },
    });
    this.#targets = new Targets({ self, kind, membership: this.#membership, runner, storage });
    this.#view = new ProtectionView(storage, clock);
    this.#own = ownVmAccess(storage, this.#view);
    this.#outlook = new Outlook({
      ...{ storage, view: this.#view, clock, instance },
      tellNews: (master) => options.peer.send(master, 'ha.news', null),
    });
    this.#protection = new ProtectionAgent(
      {
        running: () => runner.running(),
        vm: (vm) => storage.vm(vm),
        master: () => this.#masterToReportTo(),
        report: (master, report) => this.#reportProtect(master, report),
        forget: (master, report) => options.peer.send(master, 'ha.unprotect', { ...report }),
        onProtected: (id, name) =>
          this.#tell('vm.protected', `${name} is protected.`, { id, name }),
      },
      this.#view,
    );
    this.#listen();
  }

  // ---- the API ------------------------------------------------------------------------------------

  get state(): HostState {
    return this.#states.get(this.#self);
  }

  master(): HostId | null {
    return this.#election.master();
  }

  term(): Term {
    return this.#election.term;
  }

  hosts(): HaHostView[] {
    const { runner } = this.#options;
    const { cpus, memoryBytes } = runner.capacity();
    const running = runner.running();
    const own = {
      ...{ host: this.#self, state: this.state, silentForMs: 0 },
      ...{ running, offer: runner.offer(), cpus, memoryBytes },
    };
    const nowMs = this.#clock.now();
    const others = [...this.#membership.members()].map((member) =>
      viewOf(member, this.#states.get(member.host), nowMs),
    );
    return [own, ...others].sort((a, b) => (a.host < b.host ? -1 : 1));
  }

  protectionStatus(vm: VmId) {
    return this.#view.status(vm, this.#protection.stateOf(vm));
  }

  place(vm: VmId): HostId | null {
    return this.#targets.place(vm, this.#master?.ordered() ?? [], this.#clock.now());
  }

  stoodStillSince(atMs: number): boolean {
    return this.#isRunning && (this.#isDeaf(this.#clock.now()) || this.#wentOnAtMs > atMs);
  }

  waiting() {
    return this.#master?.waiting() ?? this.#waitingTold.of(this.master(), this.#clock.now());
  }

  recoveries() {
    return this.#recoveries.list();
  }

  start(): void {
    const problem = timingsProblem(this.#timings);
    if (problem !== null) {
      this.#states.set(this.#self, 'initializationError', problem);
      return;
    }
    const nowMs = this.#clock.now();
    this.#isRunning = true;
    this.#lastTurnMs = nowMs;
    this.#election.start(nowMs, this.#timings.failAfterMs); // there may be a master: listen first
    this.#runningChanged();
    this.#turnSafely();
  }

  stop(): void {
    this.#isRunning = false;
    this.#timer?.cancel();
    this.#master?.close();
    this.#master = null;
    this.#election.stop();
  }

  // ---- what comes in ------------------------------------------------------------------------------

  #listen(): void {
    const { peer, storage, runner, self, kind } = this.#options;
    peer.on('ha.heartbeat', (from, body) => this.#heard(from, body as unknown as Heartbeat));
    peer.on('ha.vms', (from, body) => this.#listed(from, body as unknown as VmList));
    peer.on('ha.wantVms', (from) => {
      if (this.#isRunning) this.#heartbeats.sendList([from]);
    });
    peer.on('ha.waiting', (from, body) => {
      this.#waitingTold.heard(from, body as unknown as Waiting[], this.#clock.now());
    });
    peer.on('ha.protect', (from, body, _payload, reply) => {
      this.#askedToProtect(from, body as unknown as ProtectReport, reply);
    });
    peer.on('ha.unprotect', (_from, body) => {
      this.#master?.protector.forget(body as unknown as UnprotectReport);
    });
    peer.on('ha.news', (from) => {
      this.#master?.vmAccess.onLookoutNews(from);
      this.#poke();
    });
    answerMaster({
      self,
      kind,
      peer,
      storage,
      own: this.#own,
      outlook: this.#outlook,
      runner,
      log: this.#log,
      master: () => (this.#isRunning && !this.#isDeaf(this.#clock.now()) ? this.master() : null),
    });
    peer.onSession((host, isUp, end) => {
      if (end === 'closed') this.#membership.closed(host);
      if (!isUp || !this.#isRunning) return;
      this.#heartbeats.sendList([host]);
      this.#beat([host], this.#clock.now());
    });
    runner.onChange(() => {
      if (this.#isRunning) this.#runningChanged();
    });
    runner.onPoweredOn((vm, epoch) => {
      this.#protection.poweredOn(vm, epoch);
      this.#isProtectionDue = true;
      this.#poke();
    });
    runner.onPoweredOff((vm, epoch) => this.#protection.poweredOff(vm, epoch));
    storage.onLease({
      extended() {},
      lapsed() {},
      regained() {},
      // `lost` is also called for VMs that were removed, wherever they ran. A later master has no use for those.
      lost: (vm) => {
        if (storage.vm(vm) === null) this.#membership.forgetVm(vm);
      },
    });
    storage.watchAccessibility((vms) => {
      this.#master?.accessibilityChanged(vms);
      this.#protectionChanged(vms);
      this.#outlook.changed(vms);
    });
    storage.watchMetadata(haService, (vms) => {
      this.#master?.metadataChanged(vms);
      this.#protectionChanged(vms);
      this.#outlook.changed(vms);
    });
  }

  /** Most changes concern VMs of other hosts, and only the master cares about these. */
  #protectionChanged(vms: readonly VmId[]): void {
    this.#view.changed();
    const concerned = vms.filter((vm) => this.#protection.isConcerned(vm));
    for (const vm of concerned) this.#protectionNews.add(vm);
    if (concerned.length > 0) this.#isProtectionDue = true;
    if (concerned.length > 0 || this.#master !== null) this.#poke();
  }

  /** True if this module stood still just now. Messages that waited in its sockets meanwhile are stale, and say
   * nothing about the state of the other hosts. */
  #isDeaf(nowMs: number): boolean {
    const { heartbeatIntervalMs, suspectAfterMs } = this.#timings;
    return (
      nowMs < this.#wentOnAtMs + heartbeatIntervalMs / 2 ||
      nowMs - this.#lastTurnMs > suspectAfterMs
    );
  }

  #heard(from: HostId, beat: Heartbeat): void {
    const nowMs = this.#clock.now();
    if (!this.#isRunning || this.#isDeaf(nowMs)) return;
    const member = this.#membership.member(from);
    const before = { condition: member?.condition, instance: member?.linkedInstance ?? null };
    const heard = this.#membership.heard(from, beat, nowMs);
    if (heard.answer) this.#beat([from], nowMs);
    if (heard.wantsList) this.#options.peer.send(from, 'ha.wantVms', null);
    if (before.condition !== 'linked' && member?.condition === 'linked') {
      this.#tell(
        'host.up',
        `${from} is heard on the HA network${comeback(before.instance, beat)}.`,
      );
    }
    if (heard.changed) this.#poke();
  }

  #listed(from: HostId, list: VmList): void {
    const nowMs = this.#clock.now();
    if (!this.#isRunning || this.#isDeaf(nowMs)) return;
    if (!this.#membership.listed(from, list, nowMs)) return;
    // Agents only remember the list: with 64 hosts that are all starting VMs, lists arrive all the time.
    if (this.#master !== null || this.#recoveries.awaited(nowMs).size > 0) this.#poke();
  }

  #askedToProtect(from: HostId, report: ProtectReport, reply: Reply): void {
    if (this.#master === null) {
      reply.fail(new HoldfastError('no-master', `${this.#self} is not the master`));
      return;
    }
    this.#master.protector.report(from, report);
    this.#poke();
    reply.ok(null);
  }

  #reportProtect(master: HostId, report: ProtectReport): void {
    const timeoutMs = haLimits.protectTimeoutMs;
    this.#options.peer.request(
      master,
      'ha.protect',
      { ...report },
      noPayload,
      timeoutMs,
      (error) => {
        if (error !== null)
          this.#log.debug(`${report.name}: ${error.message}; it is reported again`);
      },
    );
  }

  #runningChanged(): void {
    this.#heartbeats.listChanged();
    this.#isProtectionDue = true;
    this.#membership.sawList(this.#self, this.#options.runner.running(), this.#clock.now());
    this.#master?.runningChanged();
    this.#poke();
  }

  // ---- the turn -----------------------------------------------------------------------------------

  #poke(): void {
    if (this.#isTurnDue || !this.#isRunning) return;
    this.#isTurnDue = true;
    this.#clock.defer(() => this.#turnSafely());
  }

  #turnSafely(): void {
    if (!this.#isRunning) return;
    this.#isTurnDue = false;
    const nowMs = this.#clock.now();
    let pauseMs = 1;
    try {
      this.#turn(nowMs);
    } catch (error) {
      pauseMs = brokenTurnPauseMs;
      this.#log.error(`a turn broke off: ${String(error)}`);
    }
    this.#timer?.cancel();
    const dueMs = Math.min(
      this.#nextBeatMs,
      this.#membership.nextExpiryMs(),
      this.#election.nextWakeMs(nowMs),
      this.#heartbeats.nextListMs(),
      this.#protection.nextWakeMs(),
      this.#master?.nextWakeMs() ?? Number.POSITIVE_INFINITY,
    );
    this.#timer = this.#clock.after(Math.max(pauseMs, dueMs - nowMs), () => this.#turnSafely());
  }

  #turn(nowMs: number): void {
    if (nowMs - this.#lastTurnMs > this.#timings.suspectAfterMs) this.#stoodStill(nowMs);
    this.#lastTurnMs = nowMs;
    for (const host of this.#membership.setMembers(this.#options.members(), nowMs)) {
      this.#states.forget(host);
    }
    for (const change of this.#membership.expire(nowMs)) this.#tellCondition(change);
    this.#election.elect(nowMs);
    this.#setStates();
    this.#heartbeats.tellList(nowMs);
    if (this.#isNews || nowMs >= this.#nextBeatMs) {
      this.#isNews = false;
      this.#nextBeatMs = nowMs + this.#timings.heartbeatIntervalMs;
      this.#heartbeats.reaches(this.#options.storage.reachableHosts());
      this.#heartbeats.checkOffer();
      this.#beat(this.#membership.hosts(), nowMs);
    }
    this.#reviewProtection(nowMs);
    const master = this.#master;
    master?.advance(nowMs);
    if (master !== null) {
      this.#waitingTold.tell(this.#membership.hosts(), () => master.waiting(), nowMs);
    }
    this.#lookForReady(nowMs);
  }

  /** This process was frozen or starved, so the silence that it sees is its own and not that of the other hosts. */
  #stoodStill(nowMs: number): void {
    this.#wentOnAtMs = nowMs;
    const seconds = ((nowMs - this.#lastTurnMs) / 1000).toFixed(1);
    this.#log.warn(`stood still for ${seconds} s; listening again before anything else`);
    this.#membership.forgive(nowMs);
    this.#election.restart(nowMs, `it stood still for ${seconds} s`);
  }

  #reviewProtection(nowMs: number): void {
    const master = this.#masterToReportTo()?.name ?? '';
    const isDue = this.#isProtectionDue || master !== this.#reviewedFor;
    if (!isDue && nowMs < this.#protection.nextWakeMs()) return;
    this.#isProtectionDue = false;
    this.#reviewedFor = master;
    this.#protection.review(nowMs, this.#protectionNews);
    this.#protectionNews.clear();
  }

  /** Reports the guests that this host started as master and that are heard now. */
  #lookForReady(nowMs: number): void {
    const awaited = this.#recoveries.awaited(nowMs);
    for (const host of new Set(awaited.values())) {
      const running =
        host === this.#self
          ? this.#options.runner.running()
          : (this.#membership.member(host)?.list?.vms ?? []);
      for (const { vm, ready } of running) {
        if (!ready || awaited.get(vm) !== host) continue;
        const name = this.#recoveries.ready(vm, host, nowMs);
        if (name === null) continue;
        const text = `The guest of ${name} is heard on ${host}.`;
        this.#tell('failover.guestReady', text, { id: vm, name });
      }
    }
  }

  // ---- master and agent ---------------------------------------------------------------------------

  #elected(why: string): void {
    this.#master = this.#createMaster();
    this.#options.probe.reached({ at: 'ha.elected', term: this.term() });
    this.#tell('master.elected', `${this.#self} is master of term ${this.term()}: ${why}.`);
  }

  #abdicated(why: string): void {
    this.#master?.close();
    this.#master = null;
    this.#options.probe.reached({ at: 'ha.abdicated' });
    this.#tell('master.abdicated', `${this.#self} is master no longer: ${why}.`);
  }

  #createMaster(): Master {
    const { self, peer, clock, random, probe, storage } = this.#options;
    return new Master({
      self,
      peer,
      clock,
      random: random.stream('ha'),
      log: this.#log,
      probe,
      storage,
      membership: this.#membership,
      targets: this.#targets,
      own: this.#own,
      recoveries: this.#recoveries,
      timings: this.#timings,
      term: this.term(),
      tell: (type, text, vm) => this.#tell(type, text, vm),
      poke: () => this.#poke(),
    });
  }

  #beat(to: Iterable<HostId>, nowMs: number): void {
    this.#heartbeats.beat(to, this.#election.claim(), this.master(), nowMs);
  }

  #masterToReportTo(): { host: HostId; name: string } | null {
    const host = this.master();
    return host === null || !this.#isRunning ? null : { host, name: `${host}/${this.term()}` };
  }

  // ---- states and events --------------------------------------------------------------------------

  #setStates(): void {
    let isHeard = false;
    let isFailed = false;
    for (const { condition } of this.#membership.members()) {
      if (condition === 'failed') isFailed = true;
      else isHeard = true;
    }
    // The storage network is only asked about hosts that are silent on the HA network.
    const isAsked = isFailed || !isHeard;
    const reachable = new Set(isAsked ? this.#options.storage.reachableHosts() : []);
    for (const member of this.#membership.members()) {
      const before = this.#states.get(member.host);
      const state = stateOf(member, before, this.master(), reachable);
      if (state !== before) this.#states.set(member.host, state, describe(member));
    }
    if (this.#election.role !== 'master') return;
    const isAlone = this.#membership.count > 0 && !isHeard && reachable.size <= 1;
    this.#states.set(
      this.#self,
      isAlone ? 'networkIsolated' : 'master',
      isAlone ? 'it hears nobody on either network' : 'it hears others',
    );
  }

  #tellCondition({ member, before }: ConditionChange): void {
    const { host, condition, heardAtMs } = member;
    if (heardAtMs === null) return; // never heard: there is nothing to report
    const silence = `${((this.#clock.now() - heardAtMs) / 1000).toFixed(1)} s`;
    // Agents leave this news to their master and log it as `debug`, unless the silent host is the master itself.
    const isNews = this.#master !== null || member.beat?.role === 'master';
    const level = isNews ? 'info' : 'debug';
    this.#log[level](`${host}: ${before} -> ${condition}, silent for ${silence}`);
    if (condition === 'suspected') {
      this.#tell('host.suspected', `${host} has been silent on the HA network for ${silence}.`);
    } else if (condition === 'failed') {
      this.#tell(
        'host.failed',
        `${host} counts as failed: silent on the HA network for ${silence}.`,
      );
    }
  }

  #tell(type: EventType, text: string, vm?: { readonly id: VmId; readonly name: string }): void {
    const base = { at: this.#clock.wallTime(), host: this.#self, type, text };
    this.#options.emit(vm === undefined ? base : { ...base, vm: vm.id, vmName: vm.name });
  }
}

/** What a host's return says about its absence: if the same daemon speaks, the host was not dead. `before` is the
 * instance that was last heard over a link that worked both ways. The last heartbeat of all would not do, because a new
 * daemon is heard once before it knows that it is heard. */
function comeback(before: string | null, { instance }: Heartbeat): string {
  if (before === null) return '';
  return before === instance
    ? ' again; its daemon ran all the time: it was cut off, or it stood still'
    : ' again; its daemon was started anew';
}
