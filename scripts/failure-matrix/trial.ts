// Runs one pair of failures in the simulator, and looks at the VMs after the second failure, after the return of the
// first, and after the return of the second.

import { crc32 } from 'node:zlib';
import { settlePromises } from '../../src/platform/promises.ts';
import type { Scenario, Step, StepKind } from '../../src/scenario/scenario.ts';
import { Invariants } from '../../src/simulator/checkers/invariants.ts';
import { guestsOf } from '../../src/simulator/checkers/liveness.ts';
import { currentCopies } from '../../src/simulator/checkers/storage/current-copies.ts';
import { cutsBetween } from '../../src/simulator/explore/outages/layouts.ts';
import { advance, advanceUntil, play, type Script } from '../../src/simulator/run/script.ts';
import { createWorld, setUp } from '../../src/simulator/run/set-up.ts';
import { apply } from '../../src/simulator/run/steps.ts';
import type { VirtualGuest } from '../../src/simulator/world/guest/guest.ts';
import type { DiskWriter } from '../../src/simulator/world/guest/program.ts';
import type { Machine, Observer } from '../../src/simulator/world/machine.ts';
import type { World } from '../../src/simulator/world/world.ts';
import { type Kind, type Pair, replicaDrive, runningVms, scenarioOf, stoppedVms } from './pairs.ts';
import { isDown, type Outcome, type Result } from './results.ts';

export interface TrialReport {
  readonly result: Result;
  /** Violated invariants, and what went wrong in the set-up. */
  readonly problems: readonly string[];
  /** Repeats the steps. */
  readonly scenario: Scenario;
}

/** Half of the blocks are written only before the first failure, so no partial replica has them. */
const workload = { intervalMs: 5000, blocks: 8, hotBlocks: 4 };
/** Once the cluster has reacted to the first failure, guests write this seldom. They do not yet count as silent. */
const quietIntervalMs = 14_000;
/** The time in which the cluster has reacted to a failure. */
const reactionMs = 60_000;
/** The limit for a drain, and for the start of a VM that can start. */
const patienceMs = 30_000;
const pollMs = 1000;

interface Failure {
  readonly kind: Kind;
  /** The hosts that it hits. */
  readonly hosts: readonly string[];
}

function failureOf({ layout }: Pair, kind: Kind, side: 0 | 1): Failure {
  if (kind === 'witness') return { kind, hosts: [layout.witness] };
  const hosts = layout.sides[side];
  return { kind, hosts: kind === 'room' || kind === 'link' ? hosts : hosts.slice(0, 1) };
}

const cutsPower = ({ kind }: Failure): boolean => ['host', 'witness', 'room'].includes(kind);

export function runTrial(
  pair: Pair,
  isPrepared: boolean,
  log: ((line: string) => void) | null = null,
): TrialReport {
  return play(new Trial(pair, scenarioOf(pair, isPrepared), log).run());
}

class Trial implements Observer {
  readonly #pair: Pair;
  readonly #scenario: Scenario;
  readonly #world: World;
  readonly #invariants: Invariants;
  readonly #workload = { ...workload };
  readonly #steps: Step[] = [];
  /** The failures that have begun and not ended. */
  readonly #standing = new Set<Failure>();
  readonly #wroteAtMs = new WeakMap<DiskWriter, number>();
  readonly #seen = new WeakSet<VirtualGuest>();
  readonly #restarted = new Set<string>();
  readonly #paused = new Set<string>();
  /** By VM, the number of blocks with a flushed write. */
  readonly #blocks = new Map<string, number>();
  #isRefused = false;

  constructor(pair: Pair, scenario: Scenario, log: ((line: string) => void) | null) {
    this.#pair = pair;
    this.#scenario = scenario;
    this.#world = createWorld(scenario, {
      settle: settlePromises(),
      crc32,
      workload: this.#workload,
      log,
    });
    this.#invariants = new Invariants(this.#world);
    this.#invariants.watchLastCopies(this.#world);
    this.#world.observe(this);
  }

  *run(): Script<TrialReport> {
    const pair = this.#pair;
    const { time } = this.#world;
    const problems = yield* this.#setUp();
    const [first, second] = [failureOf(pair, pair.first, 0), failureOf(pair, pair.second, 1)];
    yield* this.#begin(first);
    if (pair.gap.ms > 0) yield* this.#pause(pair.gap.ms);
    yield* this.#begin(second);
    yield* advance(time, reactionMs - patienceMs);
    const without = yield* this.#outcomes([...runningVms, stoppedVms[0]], patienceMs);
    yield* this.#end(first);
    const vms = [...runningVms, stoppedVms[1]];
    const returned = yield* this.#outcomes(vms);
    yield* this.#end(second);
    for (const [index, last] of (yield* this.#outcomes(vms)).entries()) {
      if (!isDown(last)) continue;
      if (!isDown(returned[index])) problems.push(`${vms[index]} is down after both have returned`);
      for (const list of [without, returned]) if (list[index] === 'waits') list[index] = 'stuck';
    }
    this.#invariants.finish();
    problems.push(...this.#invariants.violations.map((it) => `${it.invariant}: ${it.text}`));
    const durationMs = Math.round(this.#world.nowMs());
    return {
      result: { outcomes: [...without, ...returned], isRefused: this.#isRefused },
      problems,
      scenario: { ...this.#scenario, durationMs, steps: this.#steps },
    };
  }

  acknowledged(_machine: Machine, writer: DiskWriter): void {
    this.#wroteAtMs.set(writer, this.#world.time.now());
  }

  guestChanged(_machine: Machine, guest: VirtualGuest): void {
    if (guest.state === 'paused') this.#paused.add(guest.name);
    if (guest.state !== 'running' || this.#seen.has(guest)) return;
    this.#seen.add(guest);
    if (!guest.hasMigratedIn) this.#restarted.add(guest.name);
  }

  *#setUp(): Script<string[]> {
    const world = this.#world;
    const problems = yield* setUp(world, this.#scenario);
    this.#apply(...stoppedVms.map((vm): StepKind => ({ kind: 'powerOff', vm, via: null })));
    const areOff = () => stoppedVms.every((vm) => guestsOf(world, vm).length === 0);
    if (!(yield* advanceUntil(world.time, areOff, patienceMs, pollMs)))
      problems.push('the VMs do not stop');
    yield* advance(world.time, workload.intervalMs);
    for (const { name } of this.#scenario.vms) {
      const copies = this.#copiesOf(name);
      this.#blocks.set(name, new Set(copies.map(({ block }) => block)).size);
      const isAimedAt = copies.every(({ machine, file }) =>
        machine.device(replicaDrive).disk.has(file),
      );
      if (copies.length === 0 || !isAimedAt)
        problems.push(`the replicas of ${name} are not on ${replicaDrive}`);
    }
    this.#restarted.clear();
    this.#paused.clear();
    return problems;
  }

  *#pause(forMs: number): Script<void> {
    const { time } = this.#world;
    const lastMs = 2 * quietIntervalMs;
    yield* advance(time, reactionMs);
    this.#workload.intervalMs = quietIntervalMs;
    yield* advance(time, forMs - reactionMs - lastMs);
    this.#workload.intervalMs = workload.intervalMs;
    yield* advance(time, lastMs);
  }

  #apply(...steps: StepKind[]): void {
    for (const step of steps) void this.#take(step);
  }

  #take(step: StepKind): ReturnType<typeof apply> {
    this.#steps.push({ ...step, atMs: Math.round(this.#world.nowMs()) });
    return apply(this.#world, step, this.#scenario.vms);
  }

  /** Returns whether the request was carried out. */
  *#request(step: StepKind): Script<boolean> {
    const request = this.#take(step);
    let isDone: boolean | null = null;
    void request?.then(({ isError }) => (isDone = !isError));
    if (request) yield* advanceUntil(this.#world.time, () => isDone !== null, patienceMs, 100);
    return isDone === true;
  }

  *#begin(failure: Failure): Script<void> {
    this.#standing.add(failure);
    const [host = ''] = failure.hosts;
    if (failure.kind === 'maintenance') return yield* this.#maintain(host);
    if (failure.kind === 'drive') this.#apply({ kind: 'failDisk', host, device: replicaDrive });
    if (cutsPower(failure))
      this.#apply(...failure.hosts.map((host): StepKind => ({ kind: 'crash', host })));
    this.#apply(...this.#cuts(failure));
  }

  *#end(failure: Failure): Script<void> {
    this.#standing.delete(failure);
    const { kind, hosts } = failure;
    const [host = ''] = hosts;
    if (kind === 'drive') this.#apply({ kind: 'repairDisk', host, device: replicaDrive });
    if (kind === 'link' || kind === 'interlink') {
      const others = [...this.#standing].flatMap((other) => this.#cuts(other));
      this.#apply({ kind: 'heal', network: 'both' }, ...others);
    }
    if (cutsPower(failure) || kind === 'maintenance') {
      const off = hosts.filter((name) => !this.#world.machine(name).isPowered);
      this.#apply(...off.map((host): StepKind => ({ kind: 'boot', host })));
    }
    yield* advance(this.#world.time, 5000);
    if (kind === 'maintenance') this.#apply({ kind: 'maintenance', host, on: false, via: host });
  }

  #cuts({ kind, hosts }: Failure): StepKind[] {
    if (kind === 'interlink') return cutsBetween(...this.#pair.layout.sides);
    const others = this.#world.machines.map(({ name }) => name).filter((it) => !hosts.includes(it));
    return kind === 'link' ? cutsBetween(hosts, others) : [];
  }

  /** Like a careful administrator, it shuts the host down only if maintenance has begun and all guests have left. */
  *#maintain(host: string): Script<void> {
    const { time } = this.#world;
    const machine = this.#world.machine(host);
    const isEmpty = () => [...machine.guests.values()].every(({ state }) => state === 'exited');
    const isReady =
      (yield* this.#request({ kind: 'maintenance', host, on: true, via: host })) &&
      (yield* advanceUntil(time, isEmpty, patienceMs, pollMs));
    this.#isRefused ||= !isReady;
    if (!isReady) return;
    this.#apply({ kind: 'shutdown', host });
    yield* advanceUntil(time, () => !machine.isPowered, 10 * reactionMs, 100);
  }

  /** Starts the last of `vms`, and waits for all of them to write. Each guest first reads its whole disk. */
  *#outcomes(vms: readonly string[], atLeastMs = 10_000): Script<Outcome[]> {
    const world = this.#world;
    const { time } = world;
    yield* advance(time, atLeastMs);
    const stopped = vms.at(-1) as string;
    const sinceMs = time.now();
    for (const vm of vms) for (const { guest } of guestsOf(world, vm)) guest.reread();
    const writes = (vm: string) =>
      guestsOf(world, vm).some(
        ({ guest }) => guest.state === 'running' && (this.#wroteAtMs.get(guest) ?? 0) > sinceMs,
      );
    if (!this.#isLost(stopped)) yield* this.#start(stopped);
    const isSettled = () => vms.every((vm) => writes(vm) || this.#isLost(vm));
    const leftMs = Math.max(sinceMs + patienceMs - time.now(), 3 * workload.intervalMs);
    yield* advanceUntil(time, isSettled, leftMs, pollMs);
    return vms.map((vm): Outcome => {
      if (!writes(vm)) {
        this.#paused.add(vm);
        return this.#isLost(vm) ? 'lost' : 'waits';
      }
      if (vm === stopped) return 'starts';
      if (this.#restarted.has(vm)) return 'restarted';
      return this.#paused.has(vm) ? 'resumed' : 'runs';
    });
  }

  /** Asks each host that considers the VM accessible, until one starts it. */
  *#start(vm: string): Script<void> {
    for (const { name: via, host } of this.#world.machines) {
      if (guestsOf(this.#world, vm).length > 0) return;
      const isAccessible = host?.manager.vms().some((it) => it.name === vm && it.accessible);
      if (isAccessible === true && (yield* this.#request({ kind: 'powerOn', vm, via }))) return;
    }
  }

  #copiesOf(vm: string) {
    const { ledger } = this.#invariants;
    return ledger
      .disks()
      .filter((disk) => ledger.namespace(disk.vm)?.name === vm)
      .flatMap((disk) => currentCopies(this.#world, disk));
  }

  /** Whether a flushed write is only on failed drives, and on hosts that are dead. */
  #isLost(vm: string): boolean {
    const dead = [...this.#standing].filter(cutsPower).flatMap(({ hosts }) => hosts);
    const kept = this.#copiesOf(vm).filter(({ machine }) => !dead.includes(machine.name));
    return new Set(kept.map(({ block }) => block)).size < (this.#blocks.get(vm) ?? 0);
  }
}
