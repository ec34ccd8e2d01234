// `coordination: peers`: HA without a master. Every host exchanges heartbeats as in the product, reads the protection
// states itself, and restarts missing VMs locally when its turn comes. The host that powered a VM on writes its
// protection state. Nothing is asked of other hosts: if two of them start a VM at once, its lock decides.
//
// `master()` returns this host itself as soon as every member has reported or counts as failed: it does for itself what
// a master does, and code that waits for a master can continue. So every live host calls itself master, and a check for
// one master per partition has no meaning.

import { ProtectionAgent } from '../../ha/agent/protection-agent.ts';
import type { Ha, HaHostView, HostState } from '../../ha/api.ts';
import { type Emit, emitterOf } from '../../ha/events.ts';
import { Recoveries } from '../../ha/failover/recoveries.ts';
import { Monitor } from '../../ha/master/monitor.ts';
import { Protector } from '../../ha/master/protector.ts';
import { HeartbeatSender } from '../../ha/membership/heartbeat-sender.ts';
import { HostStates } from '../../ha/membership/host-states.ts';
import { describe, stateOf, viewOf } from '../../ha/membership/host-view.ts';
import { Membership } from '../../ha/membership/membership.ts';
import type { HaMessages, Heartbeat } from '../../ha/messages.ts';
import { Targets } from '../../ha/targets.ts';
import { TurnLoop } from '../../ha/turn-loop.ts';
import { ProtectionView } from '../../ha/view/protection-view.ts';
import { ownVmAccess } from '../../ha/view/vm-access.ts';
import { haService } from '../../model/ha/protection.ts';
import { type HostId, term, type VmId } from '../../model/ids.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import { noMigrations } from './no-migrations.ts';
import { PeerFailover } from './peer-failover.ts';
import type { HaOptions, RunningHa } from './shared.ts';

export function createPeersHa(options: HaOptions): RunningHa {
  return new PeersHa(options);
}

const noTerm = term(0);

class PeersHa implements Ha {
  readonly migrations = noMigrations;
  readonly #options: HaOptions;
  readonly #peer: TypedPeer<HaMessages>;
  readonly #membership: Membership;
  readonly #states: HostStates;
  readonly #targets: Targets;
  readonly #view: ProtectionView;
  readonly #monitor: Monitor;
  readonly #protection: ProtectionAgent;
  readonly #protector: Protector;
  readonly #recoveries = new Recoveries();
  readonly #heartbeats: HeartbeatSender;
  readonly #failover: PeerFailover;
  readonly #emit: Emit;
  readonly #turns: TurnLoop;

  #isReadDue = true;
  #nextBeatMs = 0;
  #lastTurnMs = 0;

  constructor(options: HaOptions) {
    const { self, kind, clock, timings, storage, runner, peer, probe } = options;
    const random = options.random.stream('ha');
    const log = options.log;
    this.#options = options;
    this.#emit = emitterOf(self, clock, options.emit);
    this.#turns = new TurnLoop(clock, (nowMs) => this.#turn(nowMs));
    this.#peer = typedPeer<HaMessages>(peer);
    this.#membership = new Membership(self, timings);
    const membership = this.#membership;
    this.#states = new HostStates(self, log);
    this.#heartbeats = new HeartbeatSender({
      clock: options.clock,
      peer,
      membership,
      runner,
      instance: random.id(),
    });
    this.#targets = new Targets({ self, kind, membership, runner, storage });
    this.#view = new ProtectionView(storage, clock);
    const running = () => runner.running();
    const vmAccess = ownVmAccess(storage, this.#view);
    // Each peer counts its own attempts only.
    const onAttempts = () => {};
    this.#monitor = new Monitor({
      self,
      vmAccess,
      membership,
      isDraining: () => false,
      onAttempts,
    });
    const onSettled = () => this.#turns.schedule();
    this.#protector = new Protector({ vmAccess, clock, random, log, probe, onSettled });
    this.#protection = new ProtectionAgent(
      {
        running,
        vm: (vm) => storage.vm(vm),
        master: () => ({ host: self, name: self }),
        report: (_self, report) => this.#protector.report(self, report),
        forget: (_self, report) => this.#protector.forget(report),
        onProtected: (id, name) =>
          this.#emit('vm.protected', `VM ${name} is protected`, { id, name }),
      },
      this.#view,
    );
    this.#failover = new PeerFailover({
      self,
      storage,
      runner,
      clock,
      random,
      probe,
      targets: () => this.#targets.list(clock.now()),
      isSilent: (host) => host !== self && membership.member(host)?.condition === 'failed',
      onNote: (note) => this.#recoveries.note(note),
      emit: (type, text, id, name) => this.#emit(type, text, { id, name }),
      scheduleTurn: () => this.#turns.schedule(),
    });
    this.#listen();
  }

  get state(): HostState {
    return this.#states.get(this.#options.self);
  }

  master(): HostId | null {
    return this.#turns.isRunning && this.state === 'master' ? this.#options.self : null;
  }

  /** Always the same, because there are no elections. */
  term() {
    return noTerm;
  }

  hosts(): HaHostView[] {
    const { self, runner, clock } = this.#options;
    const running = runner.running();
    const own = { host: self, state: this.state, silentForMs: 0, running, ...runner.capacity() };
    const others = [...this.#membership.members()].map((member) =>
      viewOf(member, this.#states.get(member.host), clock.now()),
    );
    return [own, ...others].sort((a, b) => (a.host < b.host ? -1 : 1));
  }

  protectionStatus(vm: VmId) {
    return this.#view.status(vm, this.#protection.stateOf(vm));
  }

  targets() {
    return this.#targets.reported();
  }

  dryRun<Result>(vm: VmId, query: () => Result): Result {
    return this.#targets.dryRun(vm, query);
  }

  lostLinks(): [] {
    return [];
  }

  /** This strategy has no master. */
  stuckGuestOf(): null {
    return null;
  }

  failoverOf(): null {
    return null;
  }

  /** This design places VMs by their sizes alone. */
  measured(): void {}

  unplace(vm: VmId): void {
    this.#targets.unplace(vm);
  }

  place(vm: VmId, except?: readonly HostId[]): HostId | null {
    return this.#targets.place(vm, [], this.#options.clock.now(), except);
  }

  ruleObstacle(vm: VmId): string | null {
    return this.#targets.obstacle(vm, [], this.#options.clock.now());
  }

  ruleRefusal(vm: VmId): string | null {
    return this.#targets.refusalHere(vm, false, this.#options.clock.now());
  }

  hasStalledSince(): boolean {
    return false;
  }

  waiting() {
    return this.#failover.waiting();
  }

  recoveries() {
    return this.#recoveries.list();
  }

  start(): void {
    this.#turns.isRunning = true;
    this.#lastTurnMs = this.#options.clock.now();
    this.#states.set(this.#options.self, 'election', 'started: waiting for heartbeats');
    this.#runningChanged();
    this.#turns.run();
  }

  stop(): void {
    this.#turns.stop();
    this.#protector.close();
    this.#failover.close();
  }

  #listen(): void {
    const { storage, runner } = this.#options;
    const peer = this.#peer;
    peer.on('ha.heartbeat', (from, body) => this.#onHeartbeat(from, body));
    peer.on('ha.vms', (from, list) => {
      if (this.#turns.isRunning && this.#membership.receiveList(from, list, this.#now()))
        this.#turns.schedule();
    });
    peer.on('ha.wantVms', (from) => {
      if (this.#turns.isRunning) this.#heartbeats.sendList([from], this.#now());
    });
    peer.onSession((host, isUp) => {
      if (!isUp || !this.#turns.isRunning) return;
      this.#heartbeats.sendList([host], this.#now());
      this.#beat(host);
    });
    runner.onChange(() => {
      if (this.#turns.isRunning) this.#runningChanged();
    });
    runner.onPoweredOn((vm, epoch) => {
      this.#protection.poweredOn(vm, epoch);
      this.#turns.schedule();
    });
    runner.onPoweredOff((vm, epoch) => this.#protection.poweredOff(vm, epoch));
    storage.watchAccessibility((vms) => {
      this.#protector.storageChanged(vms);
      this.#failover.storageChanged();
      this.#targets.rulesChanged(vms);
      this.#protectionChanged();
    });
    storage.watchMetadata(haService, (vms) => {
      this.#failover.metadataChanged(vms);
      this.#targets.rulesChanged(vms);
      this.#protectionChanged();
    });
  }

  #onHeartbeat(from: HostId, beat: Heartbeat): void {
    if (!this.#turns.isRunning) return;
    const before = this.#membership.member(from)?.condition;
    const heard = this.#membership.receiveHeartbeat(from, beat, this.#now());
    if (heard.answer) this.#beat(from);
    if (heard.wantsList) this.#peer.send(from, 'ha.wantVms', null);
    if (before !== 'linked' && this.#membership.member(from)?.condition === 'linked') {
      this.#emit('host.up', `${from} is online on the HA network`);
    }
    if (heard.changed) this.#turns.schedule();
  }

  #protectionChanged(): void {
    this.#view.changed();
    this.#isReadDue = true;
    this.#turns.schedule();
  }

  #runningChanged(): void {
    const { self, runner } = this.#options;
    this.#heartbeats.listChanged();
    this.#membership.vms.update(self, runner.running(), this.#now());
    this.#failover.capacityChanged();
    this.#turns.schedule();
  }

  #turn(nowMs: number): number {
    const { timings } = this.#options;
    if (nowMs - this.#lastTurnMs > timings.suspectAfterMs) this.#membership.restartTimeouts(nowMs);
    this.#lastTurnMs = nowMs;
    this.#updateMembers(nowMs);
    this.#heartbeats.broadcastList(nowMs);
    if (nowMs >= this.#nextBeatMs) {
      this.#nextBeatMs = nowMs + timings.heartbeatIntervalMs;
      for (const member of this.#membership.members()) this.#beat(member.host);
    }
    this.#protection.review(nowMs);
    this.#protector.advance(nowMs);
    if (this.master() !== null) this.#compare(nowMs);
    this.#checkGuestsReady(nowMs);
    const dueMs = Math.min(
      this.#nextBeatMs,
      this.#membership.nextExpiryMs(),
      this.#heartbeats.nextListMs(),
      this.#protection.nextWakeMs(),
      this.#protector.nextWakeMs(),
      this.#failover.nextWakeMs(),
    );
    return Math.max(1, dueMs - nowMs);
  }

  /** Updates who belongs to the cluster, who is silent, and the state of each host that follows from this. */
  #updateMembers(nowMs: number): void {
    const { self, members, storage } = this.#options;
    for (const host of this.#membership.setMembers(members(), nowMs)) this.#states.forget(host);
    for (const { member } of this.#membership.expire(nowMs)) {
      if (member.lastHeartbeatAtMs === null || member.condition === 'linked') continue;
      const type = member.condition === 'failed' ? 'host.failed' : 'host.suspected';
      this.#emit(type, `${member.host} is silent on the HA network: it is ${member.condition}`);
    }
    const reachable = new Set(storage.reachableHosts());
    for (const member of this.#membership.members()) {
      const before = this.#states.get(member.host);
      const state = stateOf(member, before, null, reachable.has(member.host));
      this.#states.set(member.host, state, describe(member));
    }
    if (this.state === 'election' && this.#membership.isComplete()) {
      this.#states.set(self, 'master', 'all members have reported; it is its own master');
    }
  }

  #compare(nowMs: number): void {
    if (this.#options.kind === 'witness') return; // it runs nothing
    if (this.#isReadDue) {
      const values = this.#monitor.readStates();
      this.#options.probe.reached({ at: 'ha.metadataGet', values });
    }
    this.#isReadDue = false;
    const candidates = this.#monitor.compare(nowMs);
    this.#failover.advance(candidates, nowMs);
  }

  #checkGuestsReady(nowMs: number): void {
    const { self, runner } = this.#options;
    const ready = new Set(runner.running().flatMap((one) => (one.ready ? [one.vm] : [])));
    for (const vm of this.#recoveries.awaited(nowMs).keys()) {
      const name = ready.has(vm) ? this.#recoveries.ready(vm, self, nowMs) : null;
      if (name === null) continue;
      this.#emit('failover.guestReady', `The guest of VM ${name} is ready on ${self}`, {
        id: vm,
        name,
      });
    }
  }

  #beat(to: HostId): void {
    const { self, kind, storage } = this.#options;
    const reachable = storage.reachableHosts().length;
    const role = this.state === 'master' ? 'master' : 'election';
    const claim = { host: self, kind, role, term: noTerm, reachable } as const;
    this.#heartbeats.beat([to], claim, this.master(), this.#now());
  }

  #now(): number {
    return this.#options.clock.now();
  }
}
