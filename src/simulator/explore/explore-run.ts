// Runs one seed, from its plan to its verdict. In the fault phase every fault that the budget admits happens, while the
// invariants are checked. In the recovery phase all faults stop, everything not permanently lost is healed, and the
// cluster must reach its expected state within a time limit. Without that phase, a protocol that did nothing would
// pass.

import type { VmId } from '../../model/ids.ts';
import { specOf } from '../../model/vm/vm.ts';
import { Invariants, type Violation } from '../checkers/invariants.ts';
import { liveness } from '../checkers/liveness.ts';
import { canUseCeph } from '../checkers/reachability.ts';
import { layoutProblems } from '../checkers/storage/layouts.ts';
import { play } from '../run/script.ts';
import { createWorld, setUp } from '../run/set-up.ts';
import { applyUnannounced } from '../run/steps.ts';
import type { Machine } from '../world/machine.ts';
import { type World, type WorldOptions } from '../world/world.ts';
import { hasLostData, hasRot } from './budget.ts';
import { cephEnds } from './ending/ceph.ts';
import { ClockAudit } from './ending/clock-audit.ts';
import {
  diskChangeProblems,
  expectedVms,
  orphanProblems,
  reachable,
  snapshotProblems,
} from './ending/expected-state.ts';
import { mendGuestSystems } from './ending/guest-systems.ts';
import { endOperations, MigrationLeftovers } from './ending/maintenance.ts';
import { MemoryAudit } from './ending/memory-audit.ts';
import { NetworkAudit } from './ending/network-audit.ts';
import { OperationAudit } from './ending/operation-audit.ts';
import { qualificationProblems } from './ending/qualification.ts';
import { siteProblems } from './ending/site-audit.ts';
import { SnapshotAudit } from './ending/snapshot-audit.ts';
import { SurvivorAudit } from './ending/survivor-audit.ts';
import { UpdateAudit } from './ending/update-audit.ts';
import { keepsUplinksCut, UplinkAudit } from './ending/uplink-audit.ts';
import type { CopyHits } from './fault-points/copies.ts';
import { type Done, Faults } from './faults.ts';
import type { ListedSequence } from './outages/listed-sequences.ts';
import { type Look, Looks, type Shortfall } from './outages/looks.ts';
import { type OutageState, OutageStates } from './outages/states.ts';
import type { Plan } from './plan.ts';

export interface ExploreOptions extends Pick<WorldOptions, 'settle' | 'crc32' | 'log'> {
  /** Runs only the fault phase, and does not check that the cluster recovers. */
  readonly skipsRecovery?: boolean;
}

export interface Exploration {
  readonly seed: number;
  readonly violations: readonly Violation[];
  /** What was still wrong when the time to recover was over; empty if nothing was, or if there was a violation
   * before. */
  readonly livenessProblems: readonly string[];
  /** Since the world's beginning, including the set-up. */
  readonly simulatedMs: number;
  readonly events: number;
  /** The faults that really happened. */
  readonly done: readonly Done[];
  readonly midCopy: CopyHits;
  readonly reached: readonly OutageState[];
  readonly looks: readonly Look[];
  /** What was wrong at a look. */
  readonly shortfalls: readonly Shortfall[];
  /** The sequences that a differential run has excused. */
  readonly listed: readonly ListedSequence[];
}

/** See `NetworkProfile`. */
const redialMs = 400;
/** Time to recover after the faults have stopped. */
const recoverWithinMs = 120_000;
/** The longest time for which HA waits before it starts a guest again that has ended soon after each of its starts. */
const longestPauseMs = 300_000;
/** Beyond the policy, where plans have a short `repairDelay`. */
const repairWithinMs = 20_000;
const lookEachMs = 1000;

/** Runs the plan; must be called outside of all promises. */
export function explore(plan: Plan, options: ExploreOptions): Exploration {
  const { scenario } = plan;
  const leftovers = new MigrationLeftovers();
  const { workload, turnMs } = plan;
  const world = createWorld(scenario, { ...options, workload, turnMs, parts: leftovers.parts });
  // Plans with outages keep to what a scenario file can repeat.
  if (plan.outages === undefined)
    for (const network of world.networks('both')) network.manners.redialMs = redialMs;
  const invariants = new Invariants(world);
  const operations = new OperationAudit(world, invariants.ledger);
  const update = new UpdateAudit(world);
  const networks = new NetworkAudit(world);
  const memory = new MemoryAudit();
  world.observe(memory);
  const faults = new Faults(world, plan, invariants.ledger);
  const states = new OutageStates(world, invariants.ledger);
  const looks = new Looks(world, invariants, states);
  if (plan.faultBound === 'beyond' || plan.outages) invariants.watchLastCopies(world);
  invariants.watchUndo();
  if (scenario.cluster.keepers) invariants.watchKeepers(world);
  const violations = () => relevant(plan, invariants.violations);
  const isBroken = () => violations().length + looks.shortfalls.length > 0;
  let livenessProblems = play(setUp(world, scenario));
  if (livenessProblems.length === 0 && !isBroken()) {
    tellStory(world, plan, faults, looks, isBroken);
    if (options.skipsRecovery !== true)
      livenessProblems = (plan.faultBound === 'beyond' ? salvage : recover)(
        { world, plan, invariants, leftovers, operations, update, networks, isBroken },
        faults,
      );
  }
  invariants.finish();
  return {
    seed: scenario.seed,
    violations: violations(),
    livenessProblems: isBroken()
      ? []
      : [...memory.problems, ...networks.findings, ...livenessProblems],
    simulatedMs: world.time.now(),
    events: world.time.events,
    done: faults.done,
    midCopy: faults.midCopy,
    reached: [...states.seen],
    looks: looks.taken,
    shortfalls: looks.shortfalls,
    listed: [],
  };
}

function tellStory(
  world: World,
  plan: Plan,
  faults: Faults,
  looks: Looks,
  isBroken: () => boolean,
): void {
  const { steps, durationMs } = plan.scenario;
  const looksMs = plan.outages?.looksMs.filter((atMs) => atMs <= durationMs) ?? [];
  const moments = [
    ...looksMs.map((atMs) => ({ atMs, act: () => looks.take(atMs) })),
    ...steps.map((step) => ({ atMs: step.atMs, act: () => faults.apply(step) })),
  ];
  faults.begin();
  for (const { atMs, act } of moments.sort((a, b) => a.atMs - b.atMs)) {
    advance(world, atMs, isBroken);
    if (isBroken()) return;
    act();
  }
  advance(world, durationMs, isBroken);
  faults.end();
}

/** Advances in pieces, so that a violation ends the run soon. */
function advance(world: World, untilMs: number, isOver: () => boolean): void {
  let atMs = world.nowMs();
  while (atMs < untilMs && !isOver()) {
    atMs = Math.min(untilMs, atMs + lookEachMs);
    world.advanceTo(atMs);
  }
}

/** Where the loss of disks is not bounded, data may be lost, and only the invariants that do not depend on it count. */
function relevant(plan: Plan, violations: readonly Violation[]): readonly Violation[] {
  if (plan.faultBound !== 'none') return violations;
  const unconditional = [
    'single-instance',
    'started-with-lock',
    'no-stale-write',
    'no-stale-memory',
  ];
  return violations.filter((one) => unconditional.includes(one.invariant));
}

interface Run {
  readonly world: World;
  readonly plan: Plan;
  readonly invariants: Invariants;
  readonly leftovers: MigrationLeftovers;
  readonly operations: OperationAudit;
  readonly update: UpdateAudit;
  readonly networks: NetworkAudit;
  isBroken(): boolean;
}

/** Heals what is not abandoned, and returns what is still wrong when the time to recover is over. */
function recover(
  { world, plan, invariants, leftovers, operations, update, networks, isBroken }: Run,
  faults: Faults,
): string[] {
  const lost = faults.lostDisks;
  if (isBroken() || plan.faultBound === 'none') return [];
  world.tell('the faults stop');
  // A host with a damaged journal needs all other hosts to relearn its votes.
  const mayRelearn = faults.done.some(({ step }) => step.kind === 'damageVotes');
  const abandoned = hasRot(world) || mayRelearn ? [] : plan.abandoned;
  invariants.stepApplied(null);
  healAll(world, plan, abandoned);
  if (!keepsUplinksCut(plan)) for (const one of world.machines) one.uplinks.repair();
  let cut = plan.cutFromCeph;
  const audit = new SnapshotAudit();
  const uplinks = new UplinkAudit(world, invariants);
  const isWhole = abandoned.length === 0 && lost.size === 0;
  const rollouts = [update, networks];
  const clocks = new ClockAudit(world, plan);
  const writesSinceMs = world.nowMs();
  const problems = () => {
    const { ledger, rules } = invariants;
    const isReachable = reachable(world, ledger, lost);
    const targets = world.machines.filter(
      ({ host, member }) => host !== null && member.kind === 'full',
    );
    const hasPlace = (vm: VmId) =>
      targets.some(
        ({ name, guests }) =>
          canUseCeph(world, name, specOf(ledger.namespace(vm) ?? { files: {} })) &&
          (guests.get(vm)?.state === 'running' || rules.allows(vm, name)),
      );
    const due = expectedVms(ledger, isReachable, hasPlace);
    const isSettled = isWhole && cut === undefined;
    const urgent = [
      ...mendGuestSystems(world),
      ...endOperations(world, (host) => isSettled && rollouts.some((it) => it.mustRelease(host))),
      ...liveness(
        world,
        due.map((it) => ({ ...it, writesSinceMs })),
        invariants,
      ),
    ];
    if (cut !== undefined) return urgent;
    return [
      ...world.machines.flatMap((one) =>
        one.isShuttingDown ? [`${one.name} does not finish its shutdown`] : [],
      ),
      ...rollouts.flatMap((it) => it.problems(isWhole)),
      ...urgent,
      ...leftovers.problems((vm) =>
        ledger.namespaces().some((it) => it.vm === vm && !isReachable(it)),
      ),
      ...qualificationProblems(world, ledger, isWhole),
      ...(isWhole ? rules.splitGroups() : []),
      ...(isWhole ? uplinks.problems() : []),
      ...orphanProblems(ledger, isReachable),
      ...(isWhole ? diskChangeProblems(world, ledger) : []),
      ...(isWhole ? snapshotProblems(world, ledger) : []),
      ...(isWhole ? operations.problems(hasPlace) : []),
      ...world.imports.problems(isWhole),
      ...(isWhole ? invariants.services.problems() : []),
      ...(isWhole ? invariants.portRules.problems() : []),
      // A VM that has lost its voters is removed without its images.
      ...(isWhole ? invariants.images.orphans().map((name) => `image ${name} has no VM`) : []),
      ...(isWhole ? clocks.problems() : []),
      ...(isWhole ? [...layoutProblems(ledger, due), ...siteProblems(world, ledger)] : []),
    ];
  };
  let latestMs = world.nowMs() + longestPauseMs + recoverWithinMs;
  let endMs = world.nowMs() + recoverWithinMs;
  while (world.nowMs() < endMs) {
    advance(world, world.nowMs() + lookEachMs, isBroken);
    switchOffRemoved(world);
    confirmOff(world, plan);
    endUnheardHangs(world, plan.scenario);
    if (isBroken()) return [];
    if (problems().length === 0) {
      if (cut !== undefined) {
        world.tell(`${cut} reaches Ceph again`);
        world.ceph.rados.reconnect(cut);
        cut = undefined;
      } else if (!audit.revertNext(world, invariants.ledger) && !(isWhole && uplinks.cutNext()))
        return [];
      endMs = world.nowMs() + recoverWithinMs;
    }
    // The time limit for the recovery restarts at the end of the pause, of a host's shutdown, and of a rollout.
    const isRolling = rollouts.some((it) => it.mayStillWait);
    if (isRolling) latestMs = world.nowMs() + longestPauseMs + recoverWithinMs;
    const mayWait = isRolling || (isWhole && uplinks.stranded().length > 0);
    if (mayWait || hasPause(world) || world.machines.some((one) => one.isShuttingDown))
      endMs = Math.min(latestMs, world.nowMs() + recoverWithinMs);
  }
  return problems();
}

/** Heals all hosts, gives repair its time, and returns what has survived but cannot be had. */
function salvage({ world, plan, invariants, isBroken }: Run, faults: Faults): string[] {
  if (isBroken()) return [];
  world.tell('the faults stop');
  healAll(world, plan, []);
  advance(world, world.nowMs() + repairWithinMs, isBroken);
  if (emptyLostStores(world, faults)) advance(world, world.nowMs() + repairWithinMs, isBroken);
  if (isBroken()) return [];
  return invariants.ledger
    .disks()
    .flatMap((disk) => play(new SurvivorAudit(world, invariants, disk).problems()));
}

/** Empties each store whose damaged votes have made it fail, as the manual advises before a recovery: a vote that no
 * other host holds cannot be relearned. Returns whether there was such a store. */
function emptyLostStores(world: World, { done }: Faults): boolean {
  const lost = world.machines.filter(
    ({ name, host }) =>
      done.some(({ step }) => step.kind === 'damageVotes' && step.host === name) &&
      host?.manager.hosts().some((one) => one.name === name && one.storage === 'failed'),
  );
  for (const machine of lost) {
    world.tell(`an administrator empties the store of ${machine.name}`);
    machine.cutPower();
    machine.replaceDisk();
    machine.powerOn();
  }
  return lost.length > 0;
}

/** Whether some master pauses before it starts a VM again, although nothing is missing. */
function hasPause(world: World): boolean {
  return world.machines.some((machine) =>
    machine.host?.manager.ha.status().waiting.some((entry) => entry.reason === 'retry'),
  );
}

/** An administrator switches off hosts that were removed; the last removal may end after the faults have stopped. */
function switchOffRemoved(world: World): void {
  for (const machine of world.machines) if (isRemoved(world, machine)) machine.cutPower();
}

/** The VMs on shared storage would otherwise wait for hosts that never return. */
function confirmOff(world: World, { scenario }: Plan): void {
  if (scenario.vms.every(({ storage }) => storage !== 'shared')) return;
  const off = world.machines.filter(({ isPowered }) => !isPowered);
  for (const { name: host } of off)
    void applyUnannounced(world, { kind: 'confirmOff', host, via: null });
}

function isRemoved({ machines }: World, { name }: Machine): boolean {
  return machines.some((one) => one.config.removed.has(name));
}

function healAll(
  world: World,
  { scenario, cutFromCeph }: Plan,
  abandoned: readonly string[],
): void {
  world.heal('both');
  for (const step of cephEnds(scenario, cutFromCeph)) void applyUnannounced(world, step);
  for (const machine of world.machines) {
    const { disk, devices } = machine;
    for (const one of machine.disks) {
      one.isFull = false;
      one.slowerByMs = 0;
      one.errorChance = 0;
    }
    machine.thawDaemon();
    machine.startsFailUntilMs.clear();
    if (isRemoved(world, machine) || abandoned.includes(machine.name)) {
      machine.cutPower();
      continue;
    }
    for (const device of devices) {
      if (hasLostData(device.disk)) device.install();
      device.disk.isPulled = false;
    }
    if (hasLostData(disk)) machine.replaceDisk();
    machine.powerOn();
    machine.startDaemon();
  }
  endUnheardHangs(world, scenario);
}

/** No daemon has received a heartbeat from such a guest, so none knows that it sends any, and none considers it hung. It
 * may also come back from saved memory after the faults have stopped. */
function endUnheardHangs({ machines }: World, { vms }: Plan['scenario']): void {
  for (const guest of machines.flatMap((one) => vms.flatMap(({ name }) => one.guest(name) ?? []))) {
    if (guest.doesNothing && !guest.wasHeard) guest.exit(false, 'it hung');
  }
}
