// The HA module of one host, as the other modules see it. parts.ts wires it up, listeners.ts takes its events, and turn.ts
// does its work.

import type { HostId, Term, VmId } from '../model/ids.ts';
import { timingsProblem } from '../model/limits.ts';
import type { VmView } from '../storage/api/storage.ts';
import type { Ha, HaHostView, HostState } from './api.ts';
import type { OrderedStart } from './failover/io.ts';
import { listen } from './listeners.ts';
import { viewOf } from './membership/host-view.ts';
import { newMember } from './membership/membership.ts';
import type { MigrationModule } from './migration/module.ts';
import type { HaOptions } from './options.ts';
import { HaParts } from './parts.ts';
import type { Measurement } from './placement/measured-load.ts';
import { turnSafely } from './turn.ts';

export function createHa(options: HaOptions): Ha & { start(): void; stop(): void } {
  return new HaModule(options);
}

class HaModule implements Ha {
  readonly migrations: MigrationModule;
  readonly #parts: HaParts;

  constructor(options: HaOptions) {
    this.#parts = new HaParts(options, (nowMs) => turnSafely(this.#parts, nowMs));
    this.migrations = this.#parts.migrations;
    listen(this.#parts);
  }

  get state(): HostState {
    return this.#parts.states.get(this.#parts.self);
  }

  master(): HostId | null {
    return this.#parts.election.master();
  }

  term(): Term {
    return this.#parts.election.term;
  }

  hosts(): HaHostView[] {
    const ha = this.#parts;
    const { runner, storage } = ha.options;
    const { cpus, memoryBytes } = runner.capacity();
    const running = runner.running();
    const own = {
      host: ha.self,
      state: this.state,
      silentForMs: 0,
      running,
      offer: runner.offer(),
      cpus,
      memoryBytes,
      link: storage.linkHealth(),
      drain: runner.drain() ?? undefined,
      clockOffsetMs: ha.clock.offsetMs(),
    };
    const nowMs = ha.clock.now();
    // A host that has just joined enters `ha.membership` only at the next tick, so it is added here.
    const joined = ha.options
      .members()
      .filter((host) => !ha.membership.has(host))
      .map((host) => newMember(host, nowMs));
    const others = [...ha.membership.members(), ...joined].map((member) => ({
      ...viewOf(member, ha.states.get(member.host), nowMs),
      clockOffsetMs: ha.clock.offsetMs(member.host),
      ...(ha.links.isBeyond(member.host) && { isBeyondLostLink: true as const }),
    }));
    return [own, ...others].sort((a, b) => (a.host < b.host ? -1 : 1));
  }

  lostLinks() {
    return this.#parts.links.lost();
  }

  protectionStatus(vm: VmId) {
    return this.#parts.protectionStatus(vm);
  }

  targets() {
    return this.#parts.targets.reported();
  }

  measured(measurement: Measurement): void {
    const ha = this.#parts;
    if (!ha.load.update(measurement)) return;
    ha.heartbeats.loadChanged();
    ha.turns.schedule();
  }

  unplace(vm: VmId): void {
    this.#parts.targets.unplace(vm);
  }

  dryRun<Result>(vm: VmId, query: () => Result): Result {
    return this.#parts.targets.dryRun(vm, query);
  }

  place(vm: VmId, except?: readonly HostId[]): HostId | null {
    return this.#parts.targets.place(vm, this.#reserved(), this.#parts.clock.now(), except);
  }

  ruleObstacle(vm: VmId): string | null {
    return this.#parts.targets.obstacle(vm, this.#reserved(), this.#parts.clock.now());
  }

  ruleRefusal(vm: VmId): string | null {
    return this.#parts.targets.refusalHere(vm, false, this.#parts.clock.now());
  }

  hasStalledSince(atMs: number): boolean {
    return this.#parts.hasStalledSince(atMs);
  }

  waiting() {
    return (
      this.#parts.master?.waiting() ??
      this.#parts.waitList.of(this.master(), this.#parts.clock.now())
    );
  }

  failoverOf(vm: VmId) {
    return this.#parts.master?.failoverOf(vm, this.#parts.clock.now()) ?? null;
  }

  stuckGuestOf({ vm, lock }: VmView) {
    return this.#parts.handovers.stuck.of(vm, lock);
  }

  recoveries() {
    return this.#parts.recoveries.list();
  }

  start(): void {
    const ha = this.#parts;
    const problem = timingsProblem(ha.options.timings);
    if (problem !== null) {
      ha.states.set(ha.self, 'initializationError', problem);
      return;
    }
    const nowMs = ha.clock.now();
    ha.turns.isRunning = true;
    ha.stalls.start(nowMs);
    ha.election.start(nowMs, ha.options.timings.failAfterMs); // there may be a master: listen first
    ha.runningChanged();
    ha.turns.run();
  }

  stop(): void {
    const ha = this.#parts;
    ha.turns.stop();
    ha.master?.close();
    ha.master = null;
    this.migrations.abdicated();
    ha.election.stop();
  }

  /** The restarts and migrations that a user's start must leave room for. */
  #reserved(): OrderedStart[] {
    return [...(this.#parts.master?.ordered() ?? []), ...this.migrations.reservations()];
  }
}
