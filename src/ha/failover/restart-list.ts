// The restart list: VMs whose locks are free and whose objects are accessible. In restart order, each VM is started on
// the host that the plan has for it, once that host has confirmed that it reaches the VM's objects and the throttle
// allows another start there. A VM for which there is no host moves to the wait list.

import { sizingOf } from '../../model/ha/footprint.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { asksForDevices } from '../../model/passthrough/counts.ts';
import { backoffMs } from '../../model/primitives/backoff.ts';
import { append } from '../../model/primitives/multimap.ts';
import { noAccessText } from '../../model/storage-problem.ts';
import type { LockStatus } from '../../storage/api/storage.ts';
import { haLimits } from '../limits.ts';
import { noHostText } from '../placement/no-host.ts';
import type { Target } from '../placement/placement.ts';
import type { Plan } from '../placement/plan.ts';
import {
  capacitiesOf,
  type HostCapacity,
  isWorthTrying,
  recordUnreached,
  takeCapacity,
} from './capacity.ts';
import type { FailoverContext } from './context.ts';
import { displacedWait, type Entry, type Reach } from './entry.ts';
import type { OrderedStart } from './io.ts';
import { RestartPlan, reservationsFor } from './restart-plan.ts';
import type { StartThrottle } from './start-throttle.ts';
import type { WaitList } from './wait-list.ts';

/** A VM on the restart list, with the voters' answer that put it there. */
interface Listed {
  readonly entry: Entry;
  readonly freeLock: LockStatus;
}

/** The state of one call of `placeAll`. */
interface Round {
  readonly nowMs: number;
  readonly plan: Plan;
  readonly capacities: readonly HostCapacity[];
  /** The targets on which the throttle allows another start. */
  readonly open: Set<HostId>;
  readonly toAsk: Listed[];
}

export class RestartList {
  readonly #context: FailoverContext;
  readonly #waitList: WaitList;
  readonly #throttle: StartThrottle;
  readonly #plan: RestartPlan;
  #nextQuestion = 1;

  constructor(context: FailoverContext, waitList: WaitList, throttle: StartThrottle) {
    this.#context = context;
    this.#waitList = waitList;
    this.#throttle = throttle;
    this.#plan = new RestartPlan(context);
  }

  /** Puts the VM on the restart list, unless it must wait for VMs that it starts after. `returnReason` is given for a
   * VM that was on the list before, so that its objects are not reported as accessible again. */
  add(entry: Entry, freeLock: LockStatus, nowMs: number, returnReason?: string): void {
    const { world, outbox } = this.#context;
    const unmet = world.unmetDependency(entry.candidate);
    const blockedSinceMs = entry.placement.blockedSinceMs ?? nowMs;
    entry.placement.blockedSinceMs = unmet === null ? null : blockedSinceMs;
    if (unmet !== null && nowMs - blockedSinceMs < haLimits.dependencyMs) {
      return this.#waitList.add(entry, { reason: 'dependency', text: unmet, freeLock }, nowMs);
    }
    if (returnReason === undefined) {
      outbox.note(entry, 'accessible', nowMs, `All objects of VM ${entry.name} are accessible`);
    }
    this.#throttle.allowFor(freeLock.roundTripMs ?? 0);
    entry.enter({ name: 'restart', freeLock }, returnReason ?? 'storage accessible');
  }

  /** The capacity of each target, less the starts that have been ordered there. */
  capacities(): HostCapacity[] {
    const { world, entries } = this.#context;
    return capacitiesOf(world.targets(), entries.inOrder(), this.#throttle);
  }

  ordered(): OrderedStart[] {
    return [...this.#context.entries.all()].flatMap(({ vm, target, presence, candidate }) =>
      target !== null && presence.isMissing ? [{ host: target, ...sizingOf(candidate), vm }] : [],
    );
  }

  placeAll(nowMs: number): void {
    const { entries } = this.#context;
    const all = entries.inOrder();
    if (!all.some(({ stage }) => stage.name === 'restart' || displacedWait(stage) !== null)) {
      if (!all.some(({ stage }) => stage.name === 'reaching')) this.#plan.discard();
      return;
    }
    const capacities = this.capacities();
    const plan = this.#plan.current(capacities, nowMs);
    const slow = slowStarts(all, nowMs);
    const hasRoom = ({ host, freeStarts }: HostCapacity) =>
      freeStarts >= this.#throttle.batchSize(host, slow.get(host));
    const open = new Set(capacities.filter(hasRoom).map(({ host }) => host));
    const round: Round = { nowMs, plan, capacities, open, toAsk: [] };
    entries.forEachInOrder((entry) => this.#startIfPlanned(entry, round));
    // Memory that is reserved for a VM which waits for another one may stay unused for minutes.
    const isReservedLong = all.some(
      ({ vm, stage }) =>
        stage.name === 'waiting' && stage.wait.reason === 'dependency' && plan.hostOf(vm) !== null,
    );
    entries.forEachInOrder((entry) => {
      if (plan.hostOf(entry.vm) === null) this.#notPlanned(entry, isReservedLong, round);
    });
    if (round.toAsk.length > 0) this.#askReach(round.toAsk, capacities);
  }

  reachAnswered(
    question: number,
    answers: ReadonlyMap<HostId, ReadonlySet<VmId>>,
    nowMs: number,
  ): void {
    const targets = this.#context.world.targets();
    const groups = this.#groups();
    const isReached = (vm: VmId): boolean => [...answers.values()].some((vms) => vms.has(vm));
    for (const entry of this.#context.entries.all()) {
      const { stage } = entry;
      if (stage.name !== 'reaching' || stage.question !== question) continue;
      const paused = pausedOn(entry, targets);
      const own = [...answers].filter(([host, vms]) => vms.has(entry.vm) && host !== paused);
      // The first member of a group to start decides for the others, which may not have asked yet.
      const members = groups.get(entry.candidate.together)?.filter(isReached) ?? [];
      const joint = own.filter(([, vms]) => members.every((vm) => vms.has(vm)));
      const hosts = (joint.length > 0 ? joint : own).map(([host]) => host);
      const answered = new Set(answers.keys());
      entry.placement.reach = { atMs: nowMs, hosts: new Set(hosts), answered };
      entry.placement.unreached.clear();
      const why = `${hosts.join(', ') || 'no host'} can reach it`;
      entry.enter({ name: 'restart', freeLock: stage.freeLock }, why);
    }
  }

  /** The members under failover of each `together` group that has no member on a host. */
  #groups(): ReadonlyMap<string | undefined, readonly VmId[]> {
    const groups = new Map<string | undefined, VmId[]>();
    for (const { vm, candidate } of this.#context.entries.all()) {
      const { together } = candidate;
      if (together === undefined || this.#plan.hasPlacedMember(vm)) continue;
      append(groups, together, vm);
    }
    return groups;
  }

  /** Asks all targets, in one question, which of these VMs they can reach. */
  #askReach(toAsk: readonly Listed[], capacities: readonly HostCapacity[]): void {
    const question = this.#nextQuestion++;
    for (const { entry, freeLock } of toAsk) {
      entry.enter({ name: 'reaching', freeLock, question }, 'asking the targets');
    }
    const groups = this.#groups();
    const asked = toAsk.flatMap(({ entry }) => groups.get(entry.candidate.together) ?? [entry.vm]);
    const vms = [...new Set(asked)];
    const hosts = capacities.map(({ host }) => host);
    const timeouts = Math.max(...toAsk.map(({ entry }) => entry.placement.reachTimeouts));
    const timeoutMs = backoffMs(haLimits.reachTimeout, timeouts);
    this.#context.outbox.push({ kind: 'askReach', question, vms, hosts, timeoutMs });
  }

  #startIfPlanned(entry: Entry, round: Round): void {
    const { plan, open, nowMs } = round;
    const planned = plan.hostOf(entry.vm);
    if (planned === null) return;
    const displaced = displacedWait(entry.stage);
    if (displaced !== null) this.add(entry, displaced.freeLock, nowMs, 'capacity is available');
    if (entry.stage.name !== 'restart' || mayLackMembers(entry, nowMs)) return;
    const listed = { entry, freeLock: entry.stage.freeLock };
    const isFailing = this.#throttle.isFailing(planned);
    if (entry.placement.prestartedOn === planned && !open.has(planned) && !isFailing) return;
    // The throttle delays a start and does not override the VM's rules, unless the starts on that host do not succeed.
    const target = open.has(planned)
      ? planned
      : plan.alternative(entry.vm, this.#plan.allowedAmong(entry, open), !isFailing);
    if (target === null) return; // it keeps its turn and its `reach`
    if (isFresh(entry.placement.reach, nowMs)) this.#orderStart(listed, target, round);
    else round.toAsk.push(listed);
  }

  #orderStart({ entry, freeLock }: Listed, target: HostId, round: Round): void {
    const { outbox } = this.#context;
    const { vm, name, candidate } = entry;
    const { plan, capacities, open, nowMs } = round;
    const capacity = capacities.find(({ host }) => host === target) as HostCapacity;
    plan.move(vm, target);
    takeCapacity(entry, capacity);
    capacity.freeStarts -= 1;
    if (capacity.freeStarts <= 0) open.delete(target);
    entry.placement.reach = null; // an answer serves only one placement
    entry.enter({ name: 'starting', freeLock, target, orderedAtMs: nowMs }, `ordered on ${target}`);
    outbox.note(entry, 'placed', nowMs, `VM ${name} is placed on ${target}`);
    const reservations = reservationsFor(this.#context, entry, plan, target);
    const order = { vm, host: target, candidate, lock: freeLock };
    outbox.push({ kind: 'start', ...order, ...(reservations.length > 0 && { reservations }) });
  }

  /** The plan has no host for the VM. If its memory is only reserved for VMs that are about to start, it keeps its turn
   * until they have. */
  #notPlanned(entry: Entry, isReservedLong: boolean, round: Round): void {
    const { capacities, nowMs } = round;
    const { stage, placement } = entry;
    const freeLock = stage.name === 'restart' ? stage.freeLock : displacedWait(stage)?.freeLock;
    if (freeLock === undefined) return;
    const listed = { entry, freeLock };
    const worthTrying = capacities.filter((host) => isWorthTrying(entry, host));
    if (worthTrying.length === 0) return this.#noCapacity(listed, round);
    const { reach } = placement;
    // The answers for the other VMs may free capacity for this one, so it joins their question.
    const mayJoin = stage.name === 'restart' && round.toAsk.length > 0;
    if (mayJoin && !isFresh(reach, nowMs)) return void round.toAsk.push(listed);
    if (reach !== null) {
      const able = worthTrying.filter(({ host }) => reach.hosts.has(host));
      if (able.length < worthTrying.length && !isFresh(reach, nowMs))
        return void round.toAsk.push(listed);
      if (able.length === 0) return this.#notReached(listed, reach, worthTrying, round);
    }
    const room = asksForDevices(entry.candidate) ? 'memory and devices are' : 'memory is';
    const reserved = `the free ${room} reserved for VMs that come before it in the restart order`;
    const isReserved = stage.name === 'restart' && isReservedLong;
    const text = round.plan.obstacle(entry.vm, capacities) ?? (isReserved ? reserved : null);
    if (text === null || (stage.name === 'waiting' && stage.wait.text === text)) return;
    const pollMs = recordUnreached(entry, capacities);
    this.#waitList.add(
      entry,
      { reason: 'capacity', text, freeLock, pollMs, isDisplaced: true },
      nowMs,
    );
  }

  /** None of the hosts that have the capacity has confirmed that it reaches the VM's objects. */
  #notReached(
    listed: Listed,
    reach: Reach,
    worthTrying: readonly HostCapacity[],
    round: Round,
  ): void {
    const { entry, freeLock } = listed;
    const { capacities, nowMs } = round;
    const silent = worthTrying.map(({ host }) => host).filter((host) => !reach.answered.has(host));
    if (reach.hosts.size > 0 && silent.length === 0) return this.#noCapacity(listed, round);
    entry.placement.reach = null;
    if (silent.length > 0) entry.placement.reachTimeouts += 1;
    const notBeforeMs = nowMs + haLimits.retry.minMs;
    if (reach.hosts.size === 0) {
      const text = `none of ${capacities.map(({ host }) => host).join(', ')} can reach all its objects`;
      return this.#waitList.add(entry, { reason: 'storage', text, notBeforeMs }, nowMs);
    }
    const text = `${silent.join(', ')} did not confirm in time that its objects are reachable`;
    entry.reconsiderHosts(); // try the others again: a silent host may never answer
    this.#waitList.add(entry, { reason: 'retry', text, freeLock, notBeforeMs }, nowMs);
  }

  /** No target is left for the VM. If one of them refused it for an unusable path, this counts as a failed start. */
  #noCapacity({ entry, freeLock }: Listed, { capacities, nowMs }: Round): void {
    const pollMs = recordUnreached(entry, capacities);
    const { pathError, storageError } = entry.placement;
    const noAccess = noAccessText(entry.candidate.requires?.images, capacities);
    if (noAccess !== null || storageError !== null) {
      return this.#waitList.awaitStorage(entry, noAccess, nowMs);
    }
    if (pathError !== null) {
      return this.#waitList.retryStart(entry, null, { text: pathError, freeLock }, nowMs);
    }
    const text = noHostText(entry.candidate, capacities, (it) => entry.placement.unreached.has(it));
    this.#waitList.add(entry, { reason: 'capacity', text, freeLock, pollMs }, nowMs);
  }
}

/** The target that still has the VM's paused guest. It would refuse a start, and resumes the guest when it can. */
function pausedOn({ vm, candidate }: Entry, targets: readonly Target[]): HostId | null {
  const from = candidate.isCutOff ? targets.find(({ host }) => host === candidate.from) : undefined;
  return from?.running.some((it) => it.vm === vm) === true ? from.host : null;
}

/** How many of the starts in flight on each target are slow. */
function slowStarts(entries: readonly Entry[], nowMs: number): ReadonlyMap<HostId, number> {
  const counts = new Map<HostId, number>();
  for (const { stage } of entries) {
    if (stage.name === 'starting' && nowMs - stage.orderedAtMs > haLimits.slowStartMs)
      counts.set(stage.target, (counts.get(stage.target) ?? 0) + 1);
  }
  return counts;
}

function isFresh(reach: Reach | null, nowMs: number): boolean {
  return reach !== null && nowMs - reach.atMs <= haLimits.reachFreshMs;
}

/** After a power failure the master learns of the VMs one by one, and the first member of a group decides for the others. */
function mayLackMembers({ candidate, createdMs }: Entry, nowMs: number): boolean {
  const isNew = candidate.from === null && nowMs - createdMs < haLimits.groupGatherMs;
  return isNew && candidate.together !== undefined;
}
