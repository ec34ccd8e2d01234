// Carries out planned moves: it orders each from the host that is responsible for the disk, and follows it to its end.
// Moves run at the same time unless they share a device.

import { asHoldfastError, HoldfastError } from '../../../model/errors.ts';
import type { HostId, ObjectId } from '../../../model/ids.ts';
import { components } from '../../../model/record.ts';
import { counted } from '../../../model/text/counted.ts';
import { pause } from '../../../ports/clock.ts';
import { hasPolicyLayout } from '../layout-step.ts';
import { type PlannedRelocation, Slots } from './balance-plan.ts';
import type { RelocationContext } from './context.ts';
import type { RelocationOrder } from './messages.ts';
import type { MoveHistory } from './move-history.ts';
import { responsibleFor } from './rules.ts';

/** How often the end of a move is polled for in this host's directory, after the responsible host has reported it or fallen silent. */
const lagPolls = 3;
/** As a part of `repairDelay`: how long a disk is left alone after its move has failed. By default ten minutes. */
const restShare = 1 / 6;

export class BalanceRunner {
  running: readonly PlannedRelocation[] = [];
  waiting: readonly PlannedRelocation[] = [];
  /** Why a move of the last plan has failed. */
  error: string | null = null;
  readonly #context: RelocationContext;
  readonly #history: MoveHistory;
  readonly #blocker: () => string | null;
  readonly #failedAtMs = new Map<ObjectId, number>();

  /** `blocker` says why the waiting moves are to be dropped. */
  constructor(context: RelocationContext, history: MoveHistory, blocker: () => string | null) {
    this.#context = context;
    this.#history = history;
    this.#blocker = blocker;
  }

  get moves(): PlannedRelocation[] {
    return [...this.running, ...this.waiting];
  }

  has(disk: ObjectId): boolean {
    return this.running.some(({ order }) => order.disk === disk);
  }

  hasFailedLately(disk: ObjectId): boolean {
    const { clock, timings } = this.#context;
    return (
      clock.now() - (this.#failedAtMs.get(disk) ?? -Infinity) < timings.repairDelayMs * restShare
    );
  }

  add(plan: readonly PlannedRelocation[]): void {
    if (plan.length === 0) return;
    for (const disk of this.#failedAtMs.keys())
      if (!this.hasFailedLately(disk)) this.#failedAtMs.delete(disk);
    if (this.moves.length === 0) this.error = null;
    this.waiting = [...this.waiting, ...plan];
    this.#beginWaiting();
  }

  /** A move does not overtake an earlier one with which it shares a device, because it was planned on its success. */
  #beginWaiting(): void {
    const passed: PlannedRelocation[] = [];
    for (const move of this.waiting) {
      if (new Slots([...this.running, ...passed]).admits(move)) {
        this.running = [...this.running, move];
        void this.#run(move);
      } else passed.push(move);
    }
    this.waiting = passed;
  }

  /** Never rejects. A failure drops the waiting moves. */
  async #run(move: PlannedRelocation): Promise<void> {
    const { clock, jobs, log } = this.#context;
    const { order, relocation, left } = move;
    try {
      await this.#relocate(order);
      this.#history.record(order.disk, left, clock.now());
      const { disk, from, fromDevices, to, toDevices } = relocation;
      const what = `${counted(order.from.length, 'stripe')} of ${disk}`;
      log.info(
        `moved ${what} from ${from} (${fromDevices.join(', ')}) to ${to} (${toDevices.join(', ')})`,
      );
    } catch (error) {
      this.error = `${relocation.disk} was not moved to ${relocation.to}: ${asHoldfastError(error).message}`;
      this.#failedAtMs.set(order.disk, clock.now());
      this.waiting = [];
      if (!jobs.isStopped) log.warn(this.error);
    }
    const blocker = this.waiting.length > 0 ? this.#blocker() : null;
    this.running = this.running.filter((one) => one !== move);
    if (blocker !== null && this.waiting.some(({ order }) => order.why !== 'filling')) {
      this.error = `the remaining moves were dropped: ${blocker}`;
      this.waiting = [];
    }
    this.#beginWaiting();
  }

  async #relocate(order: RelocationOrder): Promise<void> {
    const { peer, clock, timings, directory, jobs } = this.#context;
    const { disk, from } = order;
    const host = this.#responsibleFor(disk);
    await peer.ask(host, 'storage.moveReplica', order, timings.componentTimeoutMs);
    for (let endedPolls = 0; endedPolls < lagPolls;) {
      await pause(clock, timings.repairIntervalMs / 2);
      if (jobs.isStopped) throw new HoldfastError('stopped', 'the daemon is stopping');
      const record = directory.disk(disk);
      if (record === null) return;
      const hasLeft = components(record.blueprint).every(({ id }) => !from.includes(id));
      if (hasLeft && hasPolicyLayout(record)) return;
      const isMoving = await peer
        .ask(host, 'storage.isMoving', { disk }, timings.componentTimeoutMs)
        .catch((error: unknown) => {
          if (endedPolls === lagPolls - 1) throw error;
          return false;
        });
      endedPolls = isMoving ? 0 : endedPolls + 1;
    }
    const why =
      this.#responsibleFor(disk) === host
        ? `${host} has given the move up; see its log`
        : 'its VM has changed its host meanwhile';
    throw new HoldfastError('conflict', why);
  }

  #responsibleFor(disk: ObjectId): HostId {
    const { directory, isStoreReachable } = this.#context;
    const record = directory.disk(disk);
    const vm = record === null ? null : directory.namespace(record.vm);
    if (vm === null) throw new HoldfastError('unknown-vm', 'its VM was removed');
    const host = responsibleFor(vm, isStoreReachable);
    if (host === undefined) throw new HoldfastError('inaccessible', 'its VM is inaccessible');
    return host;
  }
}
