// The restart list: VMs whose locks are free and whose objects are accessible. In restart order, each VM is placed on a
// host that has the capacity and has just confirmed that it reaches the VM's objects. A VM for which there is no such
// host moves to the wait list.

import type { HostId, VmId } from '../../model/ids.ts';
import type { LockStatus } from '../../storage/api/storage.ts';
import { haLimits } from '../limits.ts';
import {
  CapacityReservations,
  capacitiesOf,
  type HostCapacity,
  isBusy,
  isWorthTrying,
  recordNoCapacity,
  takeCapacity,
} from './capacity.ts';
import type { FailoverContext } from './context.ts';
import type { Entry, Reach } from './entry.ts';
import type { OrderedStart } from './io.ts';
import type { StartThrottle } from './start-throttle.ts';
import type { WaitList } from './wait-list.ts';

/** A VM on the restart list, with the voters' answer that put it there. */
interface Listed {
  readonly entry: Entry;
  readonly freeLock: LockStatus;
}

export class RestartList {
  readonly #context: FailoverContext;
  readonly #waitList: WaitList;
  readonly #throttle: StartThrottle;
  #nextQuestion = 1;

  constructor(context: FailoverContext, waitList: WaitList, throttle: StartThrottle) {
    this.#context = context;
    this.#waitList = waitList;
    this.#throttle = throttle;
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
    entry.enter({ name: 'restart', freeLock }, returnReason ?? 'storage accessible');
  }

  /** The capacity of each target, less the starts that have been ordered there. */
  capacities(): HostCapacity[] {
    const { world, entries } = this.#context;
    return capacitiesOf(world.targets(), entries.all(), this.#throttle);
  }

  ordered(): OrderedStart[] {
    return [...this.#context.entries.all()].flatMap(({ vm, target, presence, candidate }) =>
      target !== null && presence.isMissing
        ? [{ host: target, memoryBytes: candidate.memoryBytes, vm }]
        : [],
    );
  }

  placeAll(nowMs: number): void {
    const { entries } = this.#context;
    if (!entries.inOrder().some(({ stage }) => stage.name === 'restart')) return;
    const capacities = this.capacities();
    const reservations = new CapacityReservations(capacities);
    const toAsk: Listed[] = [];
    entries.forEachInOrder((entry) => {
      reservations.advanceTo(entry);
      if (this.#isDueSoon(entry, nowMs)) reservations.reserve(entry);
      if (entry.stage.name !== 'restart') return;
      const listed = { entry, freeLock: entry.stage.freeLock };
      const { reach } = entry.placement;
      const worthTrying = capacities.filter((host) => isWorthTrying(entry, host));
      if (worthTrying.length === 0) this.#noCapacity(listed, capacities, nowMs);
      else if (worthTrying.every((host) => isBusy(host, entry))) return;
      else if (reach === null || nowMs - reach.atMs > haLimits.reachFreshMs) {
        toAsk.push(listed);
        reservations.reserve(entry);
      } else this.#place(listed, reach, worthTrying, capacities, nowMs);
    });
    if (toAsk.length > 0) this.#askReach(toAsk, capacities);
  }

  reachAnswered(
    question: number,
    answers: ReadonlyMap<HostId, ReadonlySet<VmId>>,
    nowMs: number,
  ): void {
    for (const entry of this.#context.entries.all()) {
      const { stage } = entry;
      if (stage.name !== 'reaching' || stage.question !== question) continue;
      const hosts = [...answers].filter(([, vms]) => vms.has(entry.vm)).map(([host]) => host);
      const answered = new Set(answers.keys());
      entry.placement.reach = { atMs: nowMs, hosts: new Set(hosts), answered };
      const why = `${hosts.join(', ') || 'no host'} can reach it`;
      entry.enter({ name: 'restart', freeLock: stage.freeLock }, why);
    }
  }

  /** Asks all targets, in one question, which of these VMs they can reach. */
  #askReach(toAsk: readonly Listed[], capacities: readonly HostCapacity[]): void {
    const question = this.#nextQuestion++;
    for (const { entry, freeLock } of toAsk) {
      entry.enter({ name: 'reaching', freeLock, question }, 'asking the targets');
    }
    const vms = toAsk.map(({ entry }) => entry.vm);
    const hosts = capacities.map(({ host }) => host);
    const timeouts = Math.max(...toAsk.map(({ entry }) => entry.placement.reachTimeouts));
    const timeoutMs = Math.min(haLimits.reachTimeoutMaxMs, haLimits.reachTimeoutMs * 2 ** timeouts);
    this.#context.outbox.push({ kind: 'askReach', question, vms, hosts, timeoutMs });
  }

  /** True if the VM is about to be on the restart list. Listed VMs that rank after it must leave it capacity. */
  #isDueSoon({ stage, lock, createdMs }: Entry, nowMs: number): boolean {
    if (lock.isHeldElsewhere) return false;
    if (stage.name !== 'waiting') {
      return stage.name === 'candidate' || stage.name === 'asking' || stage.name === 'reaching';
    }
    const isRecent = nowMs - createdMs < 2 * this.#context.leaseDurationMs; // its lease must expire within this time
    return stage.wait.reason === 'lock' && isRecent;
  }

  #place(
    listed: Listed,
    reach: Reach,
    worthTrying: readonly HostCapacity[],
    capacities: readonly HostCapacity[],
    nowMs: number,
  ): void {
    const { entry, freeLock } = listed;
    const able = worthTrying.filter(({ host }) => reach.hosts.has(host));
    if (able.length > 0 && able.every((host) => isBusy(host, entry))) return; // it keeps its turn and its `reach`
    entry.placement.reach = null; // an answer serves only one placement
    if (able.length > 0) return this.#orderStart(listed, able, nowMs);
    const silent = worthTrying.map(({ host }) => host).filter((host) => !reach.answered.has(host));
    if (silent.length > 0) entry.placement.reachTimeouts += 1;
    const notBeforeMs = nowMs + haLimits.retryMinMs;
    if (reach.hosts.size === 0) {
      const text = `none of ${capacities.map(({ host }) => host).join(', ')} can reach all its objects`;
      return this.#waitList.add(entry, { reason: 'storage', text, notBeforeMs }, nowMs);
    }
    if (silent.length === 0) return this.#noCapacity(listed, capacities, nowMs);
    const text = `${silent.join(', ')} did not confirm in time that its objects are reachable`;
    entry.placement.tried.clear(); // try the others again: a silent host may never answer
    this.#waitList.add(entry, { reason: 'retry', text, freeLock, notBeforeMs }, nowMs);
  }

  #orderStart({ entry, freeLock }: Listed, able: readonly HostCapacity[], nowMs: number): void {
    const { world, attempts, outbox } = this.#context;
    const { vm, name, candidate } = entry;
    const target = takeCapacity(entry, able, {
      dataHosts: world.dataHosts(vm),
      failedHosts: attempts.failedHosts(vm),
      antiAffinityCounts: this.#antiAffinityCounts(entry),
    });
    if (target === null) return; // all of them are busy; the VM keeps its turn
    entry.enter({ name: 'starting', freeLock, target, orderedAtMs: nowMs }, `ordered on ${target}`);
    outbox.note(entry, 'placed', nowMs, `VM ${name} is placed on ${target}`);
    outbox.push({ kind: 'start', vm, host: target, candidate, lock: freeLock });
  }

  /** How many other VMs with the same `separate` label each host has, including those that it was ordered to start and
   * has not reported yet. */
  #antiAffinityCounts({ vm, candidate }: Entry): ReadonlyMap<HostId, number> {
    const { world, entries } = this.#context;
    if (candidate.separate === undefined) return new Map();
    const counts = new Map(world.antiAffinityCounts(candidate));
    for (const { host, vm: other } of this.ordered()) {
      const isInGroup = entries.get(other)?.candidate.separate === candidate.separate;
      if (other !== vm && isInGroup) counts.set(host, (counts.get(host) ?? 0) + 1);
    }
    return counts;
  }

  /** No target is left for the VM. If one of them refused it for an unusable path, this counts as a failed start. */
  #noCapacity(
    { entry, freeLock }: Listed,
    capacities: readonly HostCapacity[],
    nowMs: number,
  ): void {
    const { pathError } = entry.placement;
    if (pathError !== null) {
      return this.#waitList.retryStart(entry, null, { text: pathError, freeLock }, nowMs);
    }
    const text = recordNoCapacity(entry, capacities);
    this.#waitList.add(entry, { reason: 'capacity', text, freeLock }, nowMs);
  }
}
