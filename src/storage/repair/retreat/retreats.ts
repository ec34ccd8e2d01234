// Moves the votes of this host's VMs away from hosts that are absent or about to stop, and back. Each move is an ordinary
// change of voters. The record names the home voters, so any host can continue (docs/internals/protocols/vote-retreat.md).

import { asHoldfastError } from '../../../model/errors.ts';
import type { HostId, ObjectId, VmId } from '../../../model/ids.ts';
import { mapInPool } from '../../../model/primitives/pool.ts';
import {
  homeVoters,
  type NamespaceRecord,
  nextJoined,
  type ObjectRecord,
  type Seat,
  type Voter,
} from '../../../model/record.ts';
import { storedDisks } from '../../../model/storage/kept-spares.ts';
import { isKept } from '../../../model/storage/recycle-bin.ts';
import { pause } from '../../../ports/clock.ts';
import { isBug } from '../../../ports/job-failures.ts';
import type { Job, Jobs } from '../../../ports/jobs.ts';
import type { Log } from '../../../ports/log.ts';
import { filterOf, someOf, type Work } from '../../../ports/slices.ts';
import { devicesOf } from '../../devices/report.ts';
import { isSupported, withDisks } from '../../directory/needs.ts';
import type { LeaseHolder } from '../../lock/holder.ts';
import { firstReachableVoter } from '../idle-vms.ts';
import { hasReachableQuorum } from '../plan.ts';
import { objectName, type StepContext } from '../steps.ts';
import { type ClusterView, hostsOf, isVoter, type RepairableRecord } from '../targets.ts';
import type { VoterChange } from '../voter-change.ts';
import { type Move, planMove, type RetreatView, renewedSeat } from './plan.ts';
import { Presence, type PresenceOptions } from './presence.ts';

/** How many VMs one host moves at once. */
const maxRunning = 16;
/** A VM may retreat this often in a row, and then once in each interval. A flapping host thus causes few changes. */
const allowance = { inARow: 6, intervalMs: 600_000 };
/** How often, and how many times, to ask whether the new voters protect the lease. */
const settling = { pollMs: 50, polls: 20 };

interface RetreatsOptions extends PresenceOptions, ClusterView, Pick<StepContext, 'emit'> {
  readonly jobs: Jobs;
  readonly log: Log;
  readonly holder: Pick<LeaseHolder, 'deadline'>;
  readonly voterChange: VoterChange;
  readonly witnesses: () => readonly HostId[];
  /** False: votes only return. */
  readonly isOn: () => boolean;
  /** See `RetreatView`. */
  readonly isPaused: () => boolean;
}

type Step = Extract<Move, { kind: 'return' | 'retreat' }>;

export class Retreats {
  readonly job: Job;
  readonly #options: RetreatsOptions;
  readonly #presence: Presence;
  /** The objects whose votes have retreated, with their VMs. */
  readonly #retreated = new Map<ObjectId, VmId>();
  /** When each VM has its whole allowance again. */
  readonly #restedAtMs = new Map<VmId, number>();

  constructor(options: RetreatsOptions) {
    const { directory, jobs, timings } = options;
    this.#options = options;
    this.#presence = new Presence(options);
    for (const { record } of directory.entries()) this.#track(record);
    directory.onChange((record) => this.#track(record));
    const pace = { intervalMs: timings.repairIntervalMs, atTick: true };
    this.job = jobs.add('vote-retreat', { ...pace, run: () => this.#round() });
  }

  /** For the status: the time until the votes of an absent host retreat. Infinity: they do not, or their time has passed. */
  dueInMs(host: HostId): number {
    const { isOn, isPaused, timings } = this.#options;
    const ms = this.#presence.awayInMs(host);
    return isOn() && !isPaused() && ms > -timings.retreatDelayMs ? Math.max(0, ms) : Infinity;
  }

  /** For a host that is about to stop: whether an object on which it votes is moving its votes, or has yet to. */
  *isRetreatDue(): Work<boolean> {
    const { self, directory, heartbeats, isOn, isPaused } = this.#options;
    if (!isOn() || isPaused()) return false;
    this.#presence.refresh();
    // The heartbeat that announces the stop may not have been sent yet. A host that has just returned is waited for.
    const soon = (host: HostId) => {
      const state = this.#presence.of(host);
      return state === 'unsettled' && heartbeats.isReachable(host) ? 'present' : state;
    };
    const view = this.#view({
      of: (host) => (host === self ? 'away' : soon(host)),
      isStillUp: (host) => host === self || this.#presence.isStillUp(host),
    });
    const isDue = (record: RepairableRecord, vm: NamespaceRecord): boolean => {
      if (!isVoter(record, self) || !isSupported(record)) return false;
      if (!hasReachableQuorum(this.#options, record)) return false;
      if (record.nextVoters !== undefined) return record.retreat !== undefined;
      const { kind } = planMove(view, record, vm);
      return kind === 'retreat' || kind === 'return';
    };
    return yield* someOf(directory.vmIds(), (id) => {
      const vm = directory.namespace(id);
      const hasMover = vm?.lifecycle === 'ready' && heartbeats.isReachable(vm.lock.holder ?? self);
      return hasMover && this.#objectsOf(vm).some((record) => isDue(record, vm));
    });
  }

  #objectsOf(vm: NamespaceRecord): RepairableRecord[] {
    const { directory } = this.#options;
    return [vm, ...storedDisks(vm).flatMap((disk) => directory.disk(disk) ?? [])];
  }

  #track(record: ObjectRecord): void {
    if (record.retreat === undefined) this.#retreated.delete(record.id);
    else this.#retreated.set(record.id, record.vm);
  }

  #round(): Promise<void> | undefined {
    const { clock, directory, isOn } = this.#options;
    this.#presence.refresh();
    for (const [vm, atMs] of this.#restedAtMs) if (atMs <= clock.now()) this.#restedAtMs.delete(vm);
    if (isOn() && this.#presence.isAnyAway()) return this.#moveAll(directory.vmIds());
    const vms = [...new Set(this.#retreated.values())];
    return vms.length === 0 ? undefined : this.#moveAll(vms);
  }

  async #moveAll(vms: readonly VmId[]): Promise<void> {
    const { job } = this;
    const view = this.#view();
    const isDue = (vm: VmId) => job.contain(vm, () => this.#next(view, vm) !== null) === true;
    const due = (await job.inSlices(filterOf(vms, isDue))) ?? [];
    await mapInPool(due, maxRunning, async (vm) => job.contain(vm, () => this.#move(vm)));
  }

  #view(presence: RetreatView['presence'] = this.#presence): RetreatView {
    const { members, heartbeats, placementHosts, isStoreReachable, isOn } = this.#options;
    const witnesses = new Set(this.#options.witnesses());
    const reportOf = (host: HostId) => heartbeats.lastFrom(host)?.store;
    const hasDevice = (host: HostId): boolean => {
      const report = reportOf(host);
      const devices = report === undefined ? [] : devicesOf(report);
      return devices.some(({ id }) => id !== null && isStoreReachable(host, id));
    };
    return {
      ...this.#options,
      presence,
      isOn: isOn(),
      isPaused: this.#options.isPaused(),
      spares: placementHosts()
        .filter(({ host, maintenance }) => presence.of(host) === 'present' && !maintenance)
        .filter(({ host }) => reportOf(host)?.isFull !== true)
        .map(({ host, store }) => ({ host, store })),
      dataHosts: members().filter((host) => !witnesses.has(host) && hasDevice(host)),
      isWitness: (host) => witnesses.has(host),
    };
  }

  /** The VM's next move. The namespace object goes first: whichever side has its votes is the only one that can go on. */
  #next(view: RetreatView, id: VmId, mayRetreat = this.#hasAllowance(id)) {
    const { directory } = this.#options;
    const vm = directory.namespace(id);
    if (vm === null || !isKept(vm) || !this.#isResponsible(vm)) return null;
    if (!withDisks(directory, vm).every(isSupported)) return null;
    for (const record of this.#objectsOf(vm)) {
      const isBusy = record.nextVoters !== undefined || !hasReachableQuorum(this.#options, record);
      const move: Move = isBusy ? { kind: 'wait' } : planMove(view, record, vm);
      const isHeldBack = move.kind === 'retreat' && move.isOptional && !mayRetreat;
      if (move.kind === 'return' || (move.kind === 'retreat' && !isHeldBack))
        return { vm, record, move };
      if (record === vm && isBusy) return null;
      if (record === vm && move.kind !== 'stay') mayRetreat = false;
    }
    return null;
  }

  #isResponsible(vm: NamespaceRecord): boolean {
    const { self, holder, isStoreReachable } = this.#options;
    if (vm.lock.holder !== null) return vm.lock.holder === self && holder.deadline(vm.vm) !== null;
    return firstReachableVoter(vm, isStoreReachable) === self;
  }

  #hasAllowance(vm: VmId): boolean {
    const usedMs = (this.#restedAtMs.get(vm) ?? 0) - this.#options.clock.now();
    return usedMs <= (allowance.inARow - 1) * allowance.intervalMs;
  }

  /** Moves each of the VM's objects at most once. The next round tries again what fails. */
  async #move(id: VmId): Promise<void> {
    const { clock, log } = this.#options;
    const mayRetreat = this.#hasAllowance(id);
    const moved = new Set<ObjectId>();
    const told = new Set<Step['kind']>();
    try {
      while (!this.job.isStopped) {
        this.#presence.refresh();
        const next = this.#next(this.#view(), id, mayRetreat);
        if (next === null || moved.has(next.record.id)) return;
        const { vm, record, move } = next;
        moved.add(record.id);
        await this.#begin(record, move);
        if (!told.has(move.kind)) this.#tell(record, vm, move);
        told.add(move.kind);
        await this.#finish(record.id);
      }
    } catch (error) {
      if (isBug(error)) throw error;
      log.debug(`the votes of ${id} have not moved yet: ${asHoldfastError(error).message}`);
    } finally {
      const sinceMs = Math.max(clock.now(), this.#restedAtMs.get(id) ?? 0);
      if (told.has('retreat')) this.#restedAtMs.set(id, sinceMs + allowance.intervalMs);
    }
  }

  #begin(record: RepairableRecord, move: Step): Promise<void> {
    const home = homeVoters(record);
    const joined = nextJoined(record);
    const seats = move.kind === 'retreat' ? move.seats : home;
    const renewed = renewedSeat(this.#options, record, seats);
    const staying = record.voters.filter(({ host }) => host !== renewed?.host);
    // A host that votes now stays the voter that it is. Any other joins anew, also if it has voted before.
    const seated = ({ host, store }: Seat): Voter =>
      staying.find((voter) => voter.host === host) ?? { host, store, joined };
    const isOneSided = move.kind === 'retreat' ? move.isOneSided : record.retreat?.isOneSided;
    const next = seats.map(seated);
    const retreat = isOneSided ? { home, isOneSided } : { home };
    return this.#options.voterChange.begin(record, next, retreat);
  }

  /** Repair finishes the change if the lease does not allow that soon. */
  async #finish(object: ObjectId): Promise<void> {
    const { clock, directory, voterChange } = this.#options;
    for (let polls = 0; polls < settling.polls && !this.job.isStopped; polls += 1) {
      const record = directory.get(object)?.record;
      if (record?.nextVoters === undefined || (await voterChange.end(record))) return;
      await pause(clock, settling.pollMs);
    }
  }

  #tell(record: RepairableRecord, vm: NamespaceRecord, move: Step): void {
    const { emit } = this.#options;
    const votes = `The votes of ${objectName(record, vm)}`;
    const home = hostsOf(homeVoters(record)).join(', ');
    if (move.kind === 'return') emit('storage.votesReturn', `${votes} return to ${home}`, vm);
    else {
      const to = hostsOf(move.seats).join(', ');
      emit('storage.votesRetreat', `${votes} retreat from ${home} to ${to}`, vm);
    }
  }
}
