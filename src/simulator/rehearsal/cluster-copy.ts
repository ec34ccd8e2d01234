// A simulated copy of a real cluster. It applies steps, waits until HA has done what it can, and knows which VMs work.

import { isBroken } from '../../ha/capacity/failure-model.ts';
import { haLimits } from '../../ha/limits.ts';
import { isError } from '../../model/errors.ts';
import { fenceTimings } from '../../model/ha/fence-agent.ts';
import type { HostId } from '../../model/ids.ts';
import { majority } from '../../model/record.ts';
import type { Scenario, Step, StepKind } from '../../scenario/scenario.ts';
import type { ClusterModel, ModelVm } from '../../schema/cluster/model.ts';
import { Invariants } from '../checkers/invariants.ts';
import { advance, advanceUntil, fulfilled, type Script } from '../run/script.ts';
import { createWorld, type SetUpOptions, setUp } from '../run/set-up.ts';
import { apply } from '../run/steps.ts';
import type { VirtualGuest } from '../world/guest/guest.ts';
import { type Machine, type Observer } from '../world/machine.ts';
import type { World } from '../world/world.ts';
import type { Fault } from './case.ts';
import { scenarioOf } from './model-scenario.ts';

export type Engine = Pick<SetUpOptions, 'settle' | 'crc32'>;

/** The guest that last ran for a VM. */
interface Instance {
  readonly host: HostId;
  readonly guest: VirtualGuest;
  readonly sinceMs: number;
  readonly how: 'restarted' | 'resumed' | 'migrated';
}

/** Guests leave their disks alone, which would take most of the time. Their heartbeats go on. */
const idle = { intervalMs: 1000, blocks: 0 };
/** Between two failures they write, so that a replica that is away becomes stale. */
const writing = { intervalMs: 5000, blocks: 1 };
const pollMs = 1000;
/** Longer than HA's slowest poll: a VM that is still down after so long without any change stays down. */
const quietMs = 2 * haLimits.slowPollMs;
const limitMs = 3_600_000;

/** Then its simulated objects are like the real ones. */
function meetsPolicy({ objects, quorums }: ModelVm): boolean {
  return objects.every(({ disk, failuresToTolerate }) =>
    quorums.every((quorum) => quorum.disk !== disk || quorum.spare >= failuresToTolerate),
  );
}

/** An object lists its home voters, and its quorum the voters that decide now. */
function hasRetreated({ objects, quorums }: ModelVm): boolean {
  return objects.some(({ disk, voters }) =>
    quorums.some(
      ({ disk: other, of, hosts, spare }) =>
        other === disk &&
        of === 'voters' &&
        (hosts.length - spare !== majority(voters.length) ||
          hosts.some((host) => !voters.includes(host))),
    ),
  );
}

export class ClusterCopy implements Observer {
  readonly model: ClusterModel;
  readonly engine: Engine;
  /** It is for a case with two failures in a row. */
  readonly isForPair: boolean;
  readonly scenario: Scenario;
  readonly world: World;
  /** The VMs that run before the first fault. */
  vms: readonly ModelVm[] = [];
  readonly steps: Step[] = [];
  readonly instances = new Map<string, Instance>();
  readonly #invariants: Invariants;
  readonly #stopped = new Set<VirtualGuest>();
  #problems: readonly string[] = [];
  #changedAtMs = 0;

  constructor(model: ClusterModel, engine: Engine, isForPair: boolean) {
    this.model = model;
    this.engine = engine;
    this.isForPair = isForPair;
    this.scenario = scenarioOf(model);
    const workload = isForPair ? writing : idle;
    this.world = createWorld(this.scenario, { ...engine, workload, log: null });
    this.#invariants = new Invariants(this.world);
    this.world.observe(this);
  }

  *setUp(): Script<void> {
    const { world, scenario } = this;
    this.#problems = yield* setUp(world, scenario);
    this.vms = this.model.vms.filter(({ name }) => this.instances.has(name));
    // The copy begins with all votes at home. They get the time to retreat as the real ones have.
    const { retreatDelayMs } = world.options.timings;
    const forMs = this.model.vms.some(hasRetreated) ? 1.5 * retreatDelayMs : 0;
    if (scenario.steps.length > 0) yield* this.run(scenario.steps, forMs);
    yield* advance(world.time, haLimits.placementKeptMs);
    // A daemon that has just started agrees to no fence.
    const usesAgents =
      this.model.hosts.some((it) => it.hasFenceAgent) && this.vms.some((it) => it.fencedPath);
    if (usesAgents) yield* advance(world.time, fenceTimings.promiseMs);
  }

  get problems(): string[] {
    const violations = this.#invariants.violations.map((it) => `${it.invariant}: ${it.text}`);
    return [...this.#problems, ...violations];
  }

  /** Begins the fault, and waits as `run` does. `beforeSecond` is called just before a second failure. */
  *inflict({ steps, second, forMs }: Fault, beforeSecond = () => {}): Script<void> {
    if (second === undefined) return yield* this.run(steps, forMs);
    this.#apply(steps);
    if (second.afterMs > 0) yield* advance(this.world.time, second.afterMs);
    beforeSecond();
    yield* this.run(second.steps, forMs);
  }

  /** Applies the steps, and waits until all VMs work or nothing changes any more. */
  *run(steps: readonly StepKind[], forMs = 0): Script<void> {
    const { world } = this;
    const { leaseDurationMs, failAfterMs } = world.options.timings;
    this.#apply(steps);
    const isDrained = () => world.machines.every((it) => !it.isShuttingDown);
    yield* advanceUntil(world.time, isDrained, limitMs, pollMs);
    yield* advance(world.time, Math.max(forMs, leaseDurationMs + failAfterMs + haLimits.settleMs));
    this.#changedAtMs = world.time.now();
    yield* advanceUntil(world.time, () => this.#isSettled(), limitMs, pollMs);
  }

  /** Null if the request is refused. */
  *answer<Reply>(request: Promise<Reply> | undefined): Script<Reply | null> {
    let reply: Reply | null = null;
    const done = request?.then(
      (value) => (reply = value),
      () => null,
    );
    if (done !== undefined) yield* fulfilled(this.world.time, done, limitMs);
    return reply;
  }

  /** The host on which the VM's guest runs and reaches its disks. */
  hostOf(vm: ModelVm): HostId | null {
    const instance = this.instances.get(vm.name);
    if (instance?.guest.state !== 'running') return null;
    return this.reaches(instance.host, vm) ? instance.host : null;
  }

  stuck(): ModelVm[] {
    return this.vms.filter((vm) => this.hostOf(vm) === null);
  }

  /** The hosts whose storage is out of reach of this one; with null, of all. */
  unreachable(from: HostId | null): Set<HostId> {
    const { world } = this;
    const isCut = (to: HostId) => from !== null && !world.areLinked('storage', from, to);
    return new Set(
      world.machines.filter((it) => !it.isPowered || isCut(it.name)).map((it) => it.name),
    );
  }

  /**
   * Whether the host can use the VM's objects. The real quorums decide: unlike their simulated copies, real objects may
   * have stale or missing replicas. But a first failure changes the quorums, so after two the simulated host is asked.
   */
  reaches(host: HostId, vm: ModelVm): boolean {
    const gone = this.unreachable(host);
    const holds = !vm.quorums.some((quorum) => isBroken(quorum, gone));
    if (!this.isForPair) return holds;
    if (!holds && !meetsPolicy(vm)) return false;
    try {
      return this.world.machine(host).host?.manager.vm(vm.name).accessible === true;
    } catch (error) {
      if (isError(error, 'unknown-vm')) return false;
      throw error;
    }
  }

  guestChanged({ name: host }: Machine, guest: VirtualGuest): void {
    const sinceMs = this.world.time.now();
    this.#changedAtMs = sinceMs;
    if (guest.state !== 'running') return void this.#stopped.add(guest);
    const isSame = this.instances.get(guest.name)?.guest === guest;
    if (!this.#stopped.delete(guest) && isSame) return;
    const how = isSame ? 'resumed' : guest.hasMigratedIn ? 'migrated' : 'restarted';
    this.instances.set(guest.name, { host, guest, sinceMs, how });
  }

  #apply(steps: readonly StepKind[]): void {
    for (const step of steps) {
      this.steps.push({ ...step, atMs: Math.round(this.world.nowMs()) });
      void apply(this.world, step, this.scenario.vms);
    }
  }

  #isSettled(): boolean {
    const { time, machines } = this.world;
    const isMigrating = machines.some(({ incoming }) => incoming.size > 0);
    if (this.stuck().length === 0 && !isMigrating) return true;
    const fenceMs = this.stuck().some(({ fencedPath }) => fencedPath) ? haLimits.nfsLockWaitMs : 0;
    if (time.now() - this.#changedAtMs < quietMs + fenceMs) return false;
    // The wait for a VM that stays down has a time limit.
    const waiting = machines.flatMap(({ host }) => host?.manager.status().waiting ?? []);
    if (waiting.every(({ reason }) => reason !== 'dependency')) return true;
    this.#changedAtMs = time.now();
    return false;
  }
}
