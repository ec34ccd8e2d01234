// The HA module of one host, as the other modules see it. parts.ts wires it up, listeners.ts takes its events, and turn.ts
// does its work.

import { timingsProblem } from '../model/limits.ts';
import type { Ha, HaHostView } from './api.ts';
import { listen } from './listeners.ts';
import { viewOf } from './membership/host-view.ts';
import { newMember } from './membership/membership.ts';
import type { HaOptions } from './options.ts';
import { HaParts } from './parts.ts';
import { turnSafely } from './turn.ts';

export function createHa(options: HaOptions): Ha & { start(): void; stop(): void } {
  const ha: HaParts = new HaParts(options, (nowMs) => turnSafely(ha, nowMs));
  const { clock, election, targets, migrations } = ha;
  /** The restarts and migrations that a user's start must leave room for. */
  const reserved = () => [...(ha.master?.ordered() ?? []), ...migrations.reservations()];
  listen(ha);

  return {
    migrations,
    get state() {
      return ha.states.get(ha.self);
    },
    master: () => election.master(),
    term: () => election.term,
    hosts: () => hostViews(ha),
    lostLinks: () => ha.links.lost(),
    protectionStatus: (vm) => ha.protectionStatus(vm),
    hasStalledSince: (atMs) => ha.hasStalledSince(atMs),

    targets: () => targets.reported(),
    measured(measurement) {
      if (!ha.load.update(measurement)) return;
      ha.heartbeats.loadChanged();
      ha.turns.schedule();
    },
    place: (vm, except) => targets.place(vm, reserved(), clock.now(), except),
    unplace: (vm) => targets.unplace(vm),
    dryRun: (vm, query) => targets.dryRun(vm, query),
    ruleObstacle: (vm) => targets.obstacle(vm, reserved(), clock.now()),
    ruleRefusal: (vm) => targets.refusalHere(vm, false, clock.now()),

    waiting: () => ha.master?.waiting() ?? ha.waitList.of(election.master(), clock.now()),
    failoverOf: (vm) => ha.master?.failoverOf(vm, clock.now()) ?? null,
    stuckGuestOf: ({ vm, lock }) => ha.handovers.stuck.of(vm, lock),
    recoveries: () => ha.recoveries.list(),

    start: () => start(ha),
    stop() {
      ha.turns.stop();
      ha.master?.close();
      ha.master = null;
      migrations.abdicated();
      election.stop();
    },
  };
}

function start(ha: HaParts): void {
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

function hostViews(ha: HaParts): HaHostView[] {
  const { runner, storage } = ha.options;
  const { cpus, memoryBytes } = runner.capacity();
  const running = runner.running();
  const own = {
    host: ha.self,
    state: ha.states.get(ha.self),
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
