// The HA master of a partition. It connects the monitor, the failover machine and the protector, and performs the I/O
// that they ask for. A `Master` lives from one election to the next abdication. Work in progress is dropped with it,
// and later answers are ignored.

import { asHoldfastError, HoldfastError, isError } from '../../model/errors.ts';
import type { Epoch, HostId, Term, VmId } from '../../model/ids.ts';
import type { FailoverTimings } from '../../model/settings/timing-profile.ts';
import { noPayload } from '../../peer/frame.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import type { LockStatus } from '../../storage/api/storage.ts';
import type { Waiting } from '../api.ts';
import type { HaContext } from '../context.ts';
import type { AttemptsToSave } from '../failover/attempts.ts';
import { Failover } from '../failover/failover.ts';
import type { Action, Disarm, LockView, OrderedStart } from '../failover/io.ts';
import type { Recoveries } from '../failover/recoveries.ts';
import { type HostEvidence, proofOfDeath } from '../failover/restart-reason.ts';
import type { FailoverState } from '../failover/state.ts';
import { haLimits } from '../limits.ts';
import type { HaMessages, Handover } from '../messages.ts';
import type { Targets } from '../targets.ts';
import type { VmAccess } from '../view/vm-access.ts';
import type { Report } from './dependencies.ts';
import { FailoverEvents } from './failover-events.ts';
import type { FormerWriters } from './former-writers.ts';
import { type HungGuest, HungGuests } from './hung-guests.ts';
import { Monitor } from './monitor.ts';
import { PartitionVmAccess } from './partition-vm-access.ts';
import { Protector } from './protector.ts';
import { awaitStart } from './start-order.ts';
import { StorageAccessView } from './storage-access.ts';

interface MasterOptions extends Omit<HaContext, 'timings'> {
  readonly targets: Targets;
  /** What this host itself sees of VMs, without proxy agents. */
  readonly own: VmAccess;
  readonly recoveries: Recoveries;
  readonly writers: (lists: PartitionVmAccess) => FormerWriters;
  /** Those in force on this host. */
  readonly timings: () => FailoverTimings;
  /** Null: HA is armed. */
  readonly disarm: () => Disarm | null;
  readonly isStuck: (guest: Report) => boolean;
  /** Whether other hosts report that the host is up, beyond a lost link between sites. */
  readonly isBeyondLink: (host: HostId) => boolean;
  /** That of this host. */
  readonly handover: () => Handover | null;
  /** See `VmRunner.recordPowerOff`. */
  readonly recordPowerOff: (vm: VmId, epoch: Epoch) => Promise<boolean>;
  /** The term for which this master was elected. */
  readonly term: Term;
  /** When this host entered that election. */
  readonly electionSinceMs: number;
}

export class Master {
  readonly protector: Protector;
  readonly vmAccess: PartitionVmAccess;
  readonly #options: MasterOptions;
  readonly #peer: TypedPeer<HaMessages>;
  readonly #electedAtMs: number;
  readonly #monitor: Monitor;
  readonly #writers: FormerWriters;
  readonly #failover: Failover;
  readonly #events: FailoverEvents;
  readonly #hung: HungGuests;
  readonly #images: StorageAccessView;
  /** VMs whose protection state must be read again; null: all of them. */
  #staleStates: Set<VmId> | null = null;
  #isComparisonDue = true;
  #comparedVersion = -1;
  #comparedDepartures = 0;
  /** No comparison starts before `#compareAtMs`. `#compareDueMs` is when one that was postponed for that reason is
   * due. */
  #compareAtMs = 0;
  #compareDueMs = Number.POSITIVE_INFINITY;
  #isClosed = false;

  constructor(options: MasterOptions) {
    this.#options = options;
    const { self, membership, targets, random, log, probe, clock } = options;
    this.#peer = typedPeer<HaMessages>(options.peer);
    this.#electedAtMs = clock.now();
    this.#events = new FailoverEvents(options);
    this.vmAccess = new PartitionVmAccess({
      ...options,
      peer: this.#peer,
      onChange: (vms) => this.#proxyReported(vms),
    });
    const { vmAccess } = this;
    this.#writers = options.writers(vmAccess);
    this.#monitor = new Monitor({
      ...options,
      vmAccess,
      isDraining: (host) => targets.isDraining(host),
      isUp: (host) => this.#isUp(host),
      takersOf: (vm) => this.#takersOf(vm),
      onAttempts: (vm, attempts, state) =>
        this.#failover.attemptsRead(vm, attempts, clock.now(), state),
    });
    this.#images = new StorageAccessView(
      () => targets.reported(self),
      (vm) => this.#monitor.state(vm)?.requires?.images,
    );
    this.#failover = new Failover(
      {
        accessibility: (vms) => this.#images.narrow(vmAccess.accessibility(vms)),
        lock: (vm) => this.#lock(vm),
        hasWriters: (vm) => this.#writers.of(vm).length > 0,
        disarm: options.disarm,
        targets: () => targets.list(clock.now(), self),
        dataHosts: (vm) => vmAccess.vm(vm)?.dataHosts ?? [],
        condition: (host) => this.#condition(host),
        listedState: (vm) => membership.vms.report(vm)?.row.state ?? null,
        unmetDependency: (candidate) => this.#monitor.dependencies.unmet(candidate),
        rules: (vms, locate) =>
          targets.rules(vms, clock.now(), (vm) => locate(vm) ?? this.#inOtherPartition(vm)),
      },
      () => options.timings().leaseDurationMs,
      random.stream('failover'),
      log,
      probe,
    );
    this.#hung = new HungGuests(
      {
        // The watchdog of a stuck guest expires too, whether or not any host could run the VM.
        hung: () =>
          options.disarm() === null
            ? membership.vms.hung().filter((it) => !options.isStuck(it))
            : [],
        state: (vm) => this.#monitor.state(vm),
        isAccessible: (vm) => vmAccess.accessibility([vm]).get(vm)?.accessible === true,
      },
      ({ vm, name }, text) => options.emit('vm.hung', text, { id: vm, name }),
    );
    this.protector = new Protector({
      ...options,
      vmAccess,
      random: random.stream('protector'),
      isFailingOver: () => !this.#failover.isIdle,
      onSettled: options.scheduleTurn,
    });
  }

  accessibilityChanged(vms: readonly VmId[]): void {
    this.#markStale(vms); // some of them may be new to this master
    this.protector.storageChanged(vms);
    this.#failover.storageChanged(vms);
  }

  metadataChanged(vms: readonly VmId[]): void {
    this.#markStale(vms);
    this.#failover.metadataChanged(vms);
  }

  #proxyReported(vms: readonly VmId[]): void {
    this.accessibilityChanged(vms);
    this.#failover.metadataChanged(vms);
    this.#options.scheduleTurn();
  }

  #markStale(vms: readonly VmId[]): void {
    for (const vm of vms) this.#staleStates?.add(vm);
  }

  runningChanged(): void {
    this.#isComparisonDue = true;
  }

  advance(nowMs: number): void {
    this.vmAccess.advance(nowMs);
    this.protector.advance(nowMs);
    const isReady = this.#isReady(nowMs);
    if (isReady) {
      this.#compare(nowMs);
      for (const order of this.#hung.advance(nowMs)) this.#endHung(order);
    }
    // Capacity that was freed since the last comparison may be needed by the very VM that left it, to be restarted
    // there. So nothing is placed until the next comparison has found such VMs.
    const mayPlace =
      !isReady || this.#comparedDepartures === this.#options.membership.vms.departures;
    if (!this.#failover.isIdle && this.#images.hasChanged()) this.#failover.storageChanged(null);
    for (const action of this.#failover.advance(nowMs, mayPlace)) this.#act(action);
  }

  nextWakeMs(): number {
    const deadlineMs = this.#followDeadlineMs();
    const isAwaitingAgents = this.#options.clock.now() < deadlineMs;
    const followMs = isAwaitingAgents ? deadlineMs : Number.POSITIVE_INFINITY;
    const parts = [this.protector, this.vmAccess, this.#failover, this.#hung];
    return Math.min(followMs, this.#compareDueMs, ...parts.map((part) => part.nextWakeMs()));
  }

  waiting(): Waiting[] {
    return this.#failover.waiting();
  }

  failoverOf(vm: VmId, nowMs: number) {
    return this.#failover.progressOf(vm, nowMs);
  }

  ordered(): OrderedStart[] {
    return this.#failover.ordered();
  }

  failoverState(nowMs: number): FailoverState {
    return { isReady: this.#isReady(nowMs), ...this.#failover.pressure() };
  }

  close(): void {
    this.#isClosed = true;
    this.#options.membership.vms.forgetTouched();
    this.protector.close();
    this.vmAccess.close();
    this.#options.recoveries.abandon();
    this.#events.close();
  }

  /** Until this time the master waits for the agents to follow it. */
  #followDeadlineMs(): number {
    return this.#electedAtMs + this.#options.timings().suspectAfterMs;
  }

  /** True once every member has sent its VM list or counts as failed, and every linked member follows this master. It
   * does not wait for followers beyond `#followDeadlineMs`. */
  #isReady(nowMs: number): boolean {
    const { membership, self } = this.#options;
    if (!membership.isComplete()) return false;
    if (nowMs >= this.#followDeadlineMs()) return true; // those that do not follow by now never will
    return membership.linked().every((member) => member.beat?.master === self);
  }

  #compare(nowMs: number): void {
    const { membership } = this.#options;
    const due = this.#staleStates;
    const isUnchanged = due?.size === 0 && !this.#isComparisonDue;
    const isIdle = this.#failover.isIdle && !membership.vms.hasPaused;
    const isRecent = nowMs - this.#compareAtMs < haLimits.slowPollMs;
    if (isUnchanged && isIdle && isRecent && this.#comparedVersion === membership.version) return;
    if (nowMs < this.#compareAtMs) {
      this.#compareDueMs = this.#compareAtMs;
      this.#isComparisonDue = true; // even if the reason for it is gone by then
      return;
    }
    this.#compareDueMs = Number.POSITIVE_INFINITY;
    if (due === null || due.size > 0) {
      const values = this.#monitor.readStates(due === null ? null : [...due]);
      this.#options.probe.reached({ at: 'ha.metadataGet', values });
    }
    this.#staleStates = new Set();
    this.#isComparisonDue = false;
    this.#comparedVersion = membership.version;
    this.#comparedDepartures = membership.vms.departures;
    const candidates = this.#monitor.compare(nowMs);
    this.#failover.compare(candidates, (vm) => membership.vms.runsOn(vm), nowMs);
    const endedAtMs = this.#options.clock.now();
    const pauseMs = (endedAtMs - nowMs) * (1 / haLimits.compareTimeShare - 1);
    this.#compareAtMs = endedAtMs + Math.max(haLimits.comparePauseMs, pauseMs);
  }

  #condition(host: HostId) {
    if (host === this.#options.self) return 'linked';
    return this.#options.membership.member(host)?.condition ?? 'failed';
  }

  /** Of a host that is silent on the HA network. */
  #isUp(host: HostId): boolean {
    return this.vmAccess.reaches(host) || this.#options.isBeyondLink(host);
  }

  /** If the VM's guest is paused for the preferred site: this master's targets there. Otherwise null. */
  #takersOf(vm: VmId): HostId[] | null {
    const { self, membership, targets } = this.#options;
    const host = membership.vms.runsOn(vm);
    if (host === null) return null;
    const handover =
      host === self ? this.#options.handover() : membership.member(host)?.list?.handover;
    if (handover?.vms.includes(vm) !== true) return null;
    return targets.reported(self).flatMap((it) => (handover.to.includes(it.host) ? it.host : []));
  }

  #lock(vm: VmId): LockView | null {
    const lock = this.vmAccess.vm(vm)?.lock;
    if (lock === undefined) return null;
    const { holder, epoch } = lock;
    if (holder === null) return { holder, epoch, holderIs: 'silent' };
    if (this.#condition(holder) !== 'failed') return { holder, epoch, holderIs: 'here' };
    return { holder, epoch, holderIs: this.#isUp(holder) ? 'elsewhere' : 'silent' };
  }

  /** The host of another partition that holds the lock of a VM which no host of this one lists; otherwise null. */
  #inOtherPartition(vm: VmId): HostId[] | null {
    const lock = this.#options.membership.vms.runsOn(vm) === null ? this.#lock(vm) : null;
    return lock?.holderIs === 'elsewhere' && lock.holder !== null ? [lock.holder] : null;
  }

  #act(action: Action): void {
    switch (action.kind) {
      case 'askLock':
        return void this.#askLock(action.vm);
      case 'askWriters':
        return void this.#askWriters(action.vm);
      case 'askReach':
        return this.#askReach(action);
      case 'start':
        return this.#start(action);
      case 'prestart':
        return this.#peer.send(action.host, 'ha.standby', {
          vm: action.vm,
          forMs: action.forMs,
          ...(action.isFar && { isFar: true }),
        });
      case 'save':
        return void this.#saveAttempts(action.save);
      case 'note':
        this.#options.recoveries.note(action.note);
        return this.#events.report(action.note);
    }
  }

  /** Delivers an answer, unless the master was closed meanwhile. */
  #answered(deliver: (nowMs: number) => void): void {
    if (this.#isClosed) return;
    deliver(this.#options.clock.now());
    this.#options.scheduleTurn();
  }

  async #askLock(vm: VmId): Promise<void> {
    try {
      const status = await this.#afterPowerOff(vm, await this.vmAccess.lockStatus(vm));
      this.#answered((nowMs) => this.#failover.lockAnswered(vm, { ok: true, status }, nowMs));
    } catch (thrown) {
      const { code, message } = asHoldfastError(thrown);
      const answer = { ok: false, code, text: message } as const;
      this.#answered((nowMs) => this.#failover.lockAnswered(vm, answer, nowMs));
    }
  }

  async #askWriters(vm: VmId): Promise<void> {
    const { self, clock, targets } = this.#options;
    const writers = this.#writers;
    const reported = targets.reported(self).map(({ host }) => host);
    const hosts = writers.allowed(vm, reported);
    const obstacle = await writers.ask(vm, hosts);
    const waitedMs = (one: VmId) =>
      this.#isClosed ? null : this.#failover.writersWaitedMs(one, clock.now());
    const due = obstacle === null ? [] : writers.dueHosts(vm, obstacle, waitedMs(vm) ?? 0);
    // Then the VM's only chance is its host's return. It goes on to the placement, which says what it lacks.
    const isFutile = due.length > 0 && !(await writers.hasTaker(vm, hosts));
    const text = isFutile ? null : (obstacle?.text ?? null);
    this.#answered((nowMs) => {
      this.#failover.writersAnswered(vm, text, nowMs);
      if (waitedMs(vm) === null) return;
      for (const host of due) void writers.switchOff(host, (one) => waitedMs(one) !== null);
    });
  }

  /** Records a power-off that the VM's host has listed, but did not live to record. Throws if that fails. */
  async #afterPowerOff(vm: VmId, status: LockStatus): Promise<LockStatus> {
    const { membership, recordPowerOff } = this.#options;
    const epoch = membership.vms.poweredOffAt(vm);
    if (epoch === null || !status.isProtected || status.remainingMs > 0) return status;
    const hasRunSince = (this.#monitor.state(vm)?.epoch ?? 0) > epoch;
    if (hasRunSince || this.#isClosed) return status;
    if (await recordPowerOff(vm, epoch)) return { ...status, isProtected: false };
    throw new HoldfastError('inaccessible', 'it was powered off, which no host can record yet');
  }

  #askReach({ question, vms, hosts, timeoutMs }: Extract<Action, { kind: 'askReach' }>): void {
    const answers = new Map<HostId, ReadonlySet<VmId>>();
    let outstanding = hosts.length;
    for (const host of hosts) {
      this.#peer.request(host, 'ha.canReach', { vms }, noPayload, timeoutMs, (error, answer) => {
        outstanding -= 1;
        if (error === null) answers.set(host, new Set(answer.vms));
        if (outstanding === 0)
          this.#answered((nowMs) => this.#failover.reachAnswered(question, answers, nowMs));
      });
    }
  }

  async #saveAttempts(save: AttemptsToSave): Promise<void> {
    let isDone = true;
    try {
      await this.vmAccess.saveAttempts(save.vm, save.attempts);
    } catch (error) {
      isDone = isError(error, 'unknown-vm');
      const name = this.vmAccess.vm(save.vm)?.name ?? save.vm;
      this.#options.log.debug(`${name}: saving the restart attempts failed: ${String(error)}`);
    }
    this.#answered((nowMs) => this.#failover.attemptsSaved(save, isDone, nowMs));
  }

  /** What the master knows about a host on which a VM may have run. */
  #evidence(host: HostId): HostEvidence {
    const { self, membership, clock } = this.#options;
    const member = membership.member(host);
    const lastHeartbeatAtMs = member?.lastHeartbeatAtMs ?? null;
    return {
      isAlive: this.#condition(host) !== 'failed',
      silentForMs:
        host === self ? 0 : lastHeartbeatAtMs === null ? null : clock.now() - lastHeartbeatAtMs,
      hasClosed: member?.hasClosed === true,
      isReached: this.#isUp(host),
    };
  }

  #start({ vm, host, candidate, lock, reservations }: Extract<Action, { kind: 'start' }>): void {
    const { probe, self, term, clock, membership } = this.#options;
    const evidence = candidate.from === null ? null : this.#evidence(candidate.from);
    const proof = proofOfDeath({
      candidate,
      lock,
      evidence,
      master: self,
      term,
      at: clock.wallTime(),
    });
    const isAfterOutage =
      membership.vms.lastSeen(vm) === null ||
      clock.now() - candidate.failedAtMs > haLimits.outageMs;
    probe.reached({ at: 'ha.restarting', vm, on: host });
    const onAnswer = awaitStart(clock, {
      host,
      isStillStarting: () => {
        const report = this.#isClosed ? null : membership.vms.report(vm);
        return report?.host === host && report.row.state === 'starting';
      },
      onSlow: () => this.#answered((nowMs) => this.#failover.startIsSlow(vm, nowMs)),
      onAnswer: (error) => {
        if (error !== null) {
          probe.reached({ at: 'ha.restartFailed', vm, on: host, code: error.code });
        }
        const result =
          error === null
            ? ({ ok: true } as const)
            : { ok: false as const, code: error.code, text: error.message };
        this.#answered((nowMs) => this.#failover.startAnswered(vm, result, nowMs));
      },
    });
    this.#peer.request(
      host,
      'ha.start',
      { vm, proof, ...(reservations && { reservations }), ...(isAfterOutage && { isAfterOutage }) },
      noPayload,
      haLimits.longestStartMs,
      onAnswer,
    );
  }

  #endHung({ vm, name, host, epoch }: HungGuest): void {
    const { log } = this.#options;
    log.info(`${name}: hung on ${host}; ordering the host to kill the guest`, { vm });
    this.#peer.request(
      host,
      'ha.endHung',
      { vm, epoch },
      noPayload,
      haLimits.hungTimeoutMs,
      (error) => {
        if (error !== null)
          log.info(`${name}: the hung guest was not killed: ${error.message}`, { vm });
        this.#answered((nowMs) => this.#hung.answered(vm, error === null, nowMs));
      },
    );
  }
}
