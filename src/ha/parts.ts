// Wires up the parts of HA on one host: membership, election, the agent and, while this host is elected, the master.

import type { DrainReason } from '../model/ha/drain.ts';
import { type ProtectionStatus } from '../model/ha/protection.ts';
import type { HostId, VmId } from '../model/ids.ts';
import {
  type FailoverTimings,
  followTimingProfile,
  timingProfileOf,
} from '../model/settings/timing-profile.ts';
import { type TypedPeer, typedPeer } from '../peer/typed-peer.ts';
import type { Log } from '../ports/log.ts';
import { DisarmWatch } from './agent/disarm-watch.ts';
import { ProtectionReporter } from './agent/protection-reporter.ts';
import { ReachabilityReport } from './agent/reachability-report.ts';
import { WaitListCache } from './agent/wait-list-cache.ts';
import type { HaContext } from './context.ts';
import { type Emit, emitterOf } from './events.ts';
import { Recoveries } from './failover/recoveries.ts';
import { Handovers } from './handovers.ts';
import { FormerWriters } from './master/former-writers.ts';
import { Master } from './master/master.ts';
import { clockExchange } from './membership/clock-exchange.ts';
import type { ClusterClock } from './membership/cluster-clock.ts';
import { ElectionState } from './membership/election-state.ts';
import { FailureDetector } from './membership/failure-detector.ts';
import { HeartbeatSender } from './membership/heartbeat-sender.ts';
import { HostStates } from './membership/host-states.ts';
import { Membership } from './membership/membership.ts';
import { StallDetector } from './membership/stall-detector.ts';
import type { HaMessages } from './messages.ts';
import type { MigrationMessages } from './migration/messages.ts';
import { MigrationModule } from './migration/module.ts';
import { FaultWatch } from './networks/fault-watch.ts';
import type { HaOptions } from './options.ts';
import { MeasuredLoad } from './placement/measured-load.ts';
import { SiteLinks } from './sites/site-links.ts';
import { lessStarts, Targets } from './targets.ts';
import { TurnLoop } from './turn-loop.ts';
import { ProtectionView } from './view/protection-view.ts';
import { ownVmAccess, type VmAccess } from './view/vm-access.ts';

export class HaParts {
  readonly migrations: MigrationModule;
  readonly options: HaOptions;
  readonly self: HostId;
  readonly peer: TypedPeer<HaMessages>;
  readonly clock: ClusterClock;
  readonly receiveClock: ReturnType<typeof clockExchange>;
  readonly log: Log;
  readonly inForce: () => FailoverTimings;
  readonly membership: Membership;
  readonly states: HostStates;
  readonly election: ElectionState;
  readonly detector: FailureDetector;
  readonly stalls: StallDetector;
  readonly load: MeasuredLoad;
  readonly targets: Targets;
  readonly view: ProtectionView;
  readonly own: VmAccess;
  readonly reachability: ReachabilityReport;
  readonly protection: ProtectionReporter;
  readonly recoveries = new Recoveries();
  readonly heartbeats: HeartbeatSender;
  readonly waitList: WaitListCache;
  readonly handovers: Handovers;
  readonly links: SiteLinks;
  readonly disarm: DisarmWatch;
  readonly faults: FaultWatch;
  readonly emit: Emit;
  readonly turns: TurnLoop;

  nextBeatMs = 0;
  isBeatDue = false;
  #drain: DrainReason | null = null;
  readonly #context: HaContext;

  /** Null unless this host is elected. */
  master: Master | null = null;

  /** `turn` returns the time until the next turn. */
  constructor(options: HaOptions, turn: (nowMs: number) => number) {
    const { self, clock, timings, storage, runner, random } = options;
    this.options = options;
    this.emit = emitterOf(self, clock, options.emit);
    this.turns = new TurnLoop(clock, turn);
    this.self = self;
    this.peer = typedPeer<HaMessages>(options.peer);
    this.clock = clock;
    this.receiveClock = clockExchange(this.peer, clock);
    this.log = options.log;
    this.inForce = followTimingProfile(timings, options.settings, () => this.#timingChanged());
    this.membership = new Membership(self, timings, this.inForce, options.hostSites);
    const context = {
      ...options,
      instance: random.stream('ha').id(),
      membership: this.membership,
      emit: this.emit,
      scheduleTurn: () => this.turns.schedule(),
    };
    this.#context = context;
    this.load = new MeasuredLoad(runner);
    this.heartbeats = new HeartbeatSender({ ...context, load: this.load });
    this.waitList = new WaitListCache(this.peer);
    this.states = new HostStates(self, this.log);
    this.election = this.#createElection();
    this.stalls = new StallDetector(this.inForce);
    const reachableHosts = () => storage.reachableHosts();
    this.links = new SiteLinks({
      ...context,
      heartbeatIntervalMs: timings.heartbeatIntervalMs,
      siteOf: (host) => this.membership.sites().siteOf(host),
      reachableHosts,
    });
    this.detector = new FailureDetector({
      ...context,
      links: this.links,
      states: this.states,
      election: this.election,
      heartbeats: this.heartbeats,
      reachableHosts,
    });
    this.targets = new Targets({ ...context, load: this.load });
    this.view = new ProtectionView(storage, clock);
    this.own = ownVmAccess(storage, this.view);
    this.reachability = new ReachabilityReport({
      ...context,
      view: this.view,
      notifyMaster: (master) => this.peer.send(master, 'ha.news', null),
    });
    this.protection = new ProtectionReporter(
      { ...context, peer: this.peer, master: () => this.#masterToReportTo() },
      this.view,
    );
    this.disarm = new DisarmWatch(context);
    options.settings.onChange(() => this.turns.schedule());
    this.handovers = this.#createHandovers();
    this.faults = new FaultWatch(context);
    this.migrations = this.#createMigrations();
  }

  protectionStatus(vm: VmId): ProtectionStatus {
    return this.view.status(vm, this.protection.agent.stateOf(vm));
  }

  hasStalledSince(atMs: number): boolean {
    return this.turns.isRunning && this.stalls.hasStalledSince(atMs, this.clock.now());
  }

  /** False while the module is stopped, and just after a stall. */
  isListening(nowMs: number): boolean {
    return this.turns.isRunning && !this.stalls.isRecovering(nowMs);
  }

  #timingChanged(): void {
    const { self, settings } = this.options;
    this.isBeatDue = true;
    const profile = timingProfileOf(settings);
    const lease = `${this.inForce().leaseDurationMs / 1000} s`;
    this.emit(
      'ha.timingChanged',
      `${self} uses the timing profile ${profile}: leases last ${lease}.`,
    );
  }

  runningChanged(): void {
    const drain = this.options.runner.drain();
    if (drain !== this.#drain) this.isBeatDue = true;
    this.#drain = drain;
    this.heartbeats.listChanged();
    this.protection.runningChanged();
    this.membership.vms.update(this.self, this.options.runner.running(), this.clock.now());
    this.master?.runningChanged();
    this.turns.schedule();
  }

  #elected(why: string): void {
    this.master = this.#createMaster();
    this.migrations.elected();
    this.options.probe.reached({ at: 'ha.elected', term: this.election.term });
    this.emit('master.elected', `${this.self} is master of term ${this.election.term}: ${why}.`);
  }

  #abdicated(why: string): void {
    this.master?.close();
    this.master = null;
    this.migrations.abdicated();
    this.options.probe.reached({ at: 'ha.abdicated' });
    this.emit('master.abdicated', `${this.self} is no longer master: ${why}.`);
  }

  #createMaster(): Master {
    return new Master({
      ...this.#context,
      disarm: () => this.disarm.current,
      isStuck: ({ host, row }) =>
        this.handovers.stuck.of(row.vm, { holder: host, epoch: row.epoch }) !== null,
      isBeyondLink: (host) => this.links.seemsBeyond(host),
      handover: () => this.handovers.gathering.handover(),
      recordPowerOff: (vm, epoch) => this.options.runner.recordPowerOff(vm, epoch),
      random: this.options.random.stream('ha'),
      targets: this.targets,
      own: this.own,
      recoveries: this.recoveries,
      writers: (lists) => new FormerWriters(this.options, lists),
      timings: this.inForce,
      term: this.election.term,
      electionSinceMs: this.election.sinceMs,
    });
  }

  #createElection(): ElectionState {
    const { storage, runner } = this.options;
    return new ElectionState({
      ...this.#context,
      states: this.states,
      reachable: () => (storage.hasStore() ? storage.reachableHosts().length : 0),
      isLeaving: () => runner.drain() === 'shutdown',
      onElected: (why) => this.#elected(why),
      onAbdicated: (why) => this.#abdicated(why),
      onChange: () => {
        this.isBeatDue = true;
        this.turns.schedule(); // the others may all be waiting for this host
      },
    });
  }

  #createHandovers(): Handovers {
    return new Handovers({
      ...this.#context,
      heartbeats: this.heartbeats,
      links: this.links,
      targets: this.targets,
      protection: this.view,
      master: () => this.election.master(),
      hasMaster: () => this.isListening(this.clock.now()) && this.election.master() !== null,
      isArmed: () => this.disarm.current === null,
      isProtected: (vm) => this.protectionStatus(vm).status === 'protected',
      onHandover: () => this.master?.runningChanged(),
    });
  }

  #createMigrations(): MigrationModule {
    const { clock, random } = this.options;
    return new MigrationModule({
      ...this.#context,
      peer: typedPeer<MigrationMessages>(this.options.peer),
      random: random.stream('moves'),
      failAfterMs: this.options.timings.failAfterMs,
      placement: this.targets,
      faults: this.faults.history,
      hasStalledSince: (atMs) => this.hasStalledSince(atMs),
      master: () => (this.isListening(clock.now()) ? this.election.master() : null),
      targets: () => {
        const ordered = this.master?.ordered() ?? [];
        return this.targets
          .list(clock.now(), this.election.master())
          .map((it) => lessStarts(it, ordered));
      },
    });
  }

  beat(to: Iterable<HostId>, nowMs: number): void {
    this.heartbeats.beat(to, this.election.claim(), this.election.master(), nowMs);
  }

  #masterToReportTo(): { host: HostId; name: string } | null {
    const host = this.election.master();
    return host === null || !this.turns.isRunning
      ? null
      : { host, name: `${host}/${this.election.term}` };
  }
}
