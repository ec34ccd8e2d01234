// Sends keepalives to writers whose requests wait for a busy device. A writer evicts a replica that does not respond,
// and that timeout is meant for a device that hangs, or needs seconds for a single request. So keepalives are sent only
// while the device makes progress, and the progress must explain the wait: a dead device's page cache still answers
// quickly (docs/internals/protocols/disk.md, "Busy devices").

import { LinkedList, type ListNode } from '../../../model/primitives/linked-list.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { LocalDisk } from '../../../ports/disk.ts';
import type { FairQueue } from './fair-queue.ts';

/** The interval, as a fraction of the writer's timeout. */
const intervalPart = 1 / 4;
/** The writes that a device must complete in an interval to be writing back. A spinning disk completes 50. */
const minWrites = 10;
/** A request that took this fraction of the timeout has waited for the device. */
const delayedPart = 1 / 32;
/** The cost of the delayed requests that a device must complete in an interval to be busy. */
const minDelayedCost = 5;
/** On a busy device a request gets this many timeouts. After that it is stuck, not delayed. */
const maxTimeouts = 10;

export interface PendingRequest extends ListNode {
  readonly disk: LocalDisk;
  readonly arrivedAtMs: number;
  /** The queue in which the request waits. Null: the device has it. */
  queue: FairQueue | null;
  /** When the device got the request; until then, when it arrived. */
  startedAtMs: number;
  readonly sendKeepalive: () => void;
  /** Whether the request may be waiting for a sync, which may have gigabytes to write. */
  readonly mayAwaitSync: () => boolean;
}

export class Keepalives {
  private readonly clock: Clock;
  private readonly timeoutMs: number;
  /** In the order of arrival. */
  private readonly pending = new LinkedList<PendingRequest>();
  /** How many writes each device had completed at the last poll. */
  private writes = new Map<LocalDisk, number | null>();
  /** The cost of the delayed requests that each device has completed since the last poll. */
  private readonly delayedCosts = new Map<LocalDisk, number>();
  /** The same, since it was last taken for the other worker threads. */
  private readonly untakenCosts = new WeakMap<LocalDisk, number>();
  private isPolling = false;

  constructor(clock: Clock, timeoutMs: number) {
    this.clock = clock;
    this.timeoutMs = timeoutMs;
  }

  /** Sends keepalives for a request until `ended` is called. */
  began(disk: LocalDisk, sendKeepalive: () => void, mayAwaitSync: () => boolean): PendingRequest {
    const nowMs = this.clock.now();
    const request: PendingRequest = {
      disk,
      arrivedAtMs: nowMs,
      queue: null,
      startedAtMs: nowMs,
      sendKeepalive,
      mayAwaitSync,
      previous: null,
      next: null,
    };
    this.pending.add(request);
    if (!this.isPolling) this.schedulePoll();
    return request;
  }

  /** `cost`: the work that the device has done; 0 if the request failed. */
  ended(request: PendingRequest, cost: number): void {
    this.pending.remove(request);
    this.completed(request.disk, request.arrivedAtMs, cost);
  }

  /** Call this when the device gets work that is no request, but that requests may wait for; the returned function when it is done. */
  working(disk: LocalDisk): () => void {
    const beganAtMs = this.clock.now();
    return () => this.completed(disk, beganAtMs, minDelayedCost);
  }

  private completed(disk: LocalDisk, arrivedAtMs: number, cost: number): void {
    if (this.clock.now() - arrivedAtMs < this.timeoutMs * delayedPart) return;
    this.credit(disk, cost);
    this.untakenCosts.set(disk, (this.untakenCosts.get(disk) ?? 0) + cost);
  }

  /** Counts delayed requests that the device has completed, also for another thread: they explain a wait here too. */
  credit(disk: LocalDisk, cost: number): void {
    if (this.isPolling) this.delayedCosts.set(disk, (this.delayedCosts.get(disk) ?? 0) + cost);
  }

  /** Returns the cost of this thread's delayed requests that the device has completed since the last call. */
  takeDelayedCost(disk: LocalDisk): number {
    const cost = this.untakenCosts.get(disk) ?? 0;
    this.untakenCosts.delete(disk);
    return cost;
  }

  private schedulePoll(): void {
    this.isPolling = true;
    this.clock.after(this.timeoutMs * intervalPart, () => {
      this.isPolling = false;
      this.poll();
      this.delayedCosts.clear();
    });
  }

  private poll(): void {
    if (this.pending.first === null) return this.writes.clear();
    this.schedulePoll();
    const nowMs = this.clock.now();
    const lastPollMs = nowMs - this.timeoutMs * intervalPart;
    const writes = new Map<LocalDisk, number | null>();
    const isWritingBack = (disk: LocalDisk) => {
      if (!writes.has(disk)) writes.set(disk, disk.completedWrites());
      const [now, earlier] = [writes.get(disk) ?? null, this.writes.get(disk) ?? null];
      return now !== null && earlier !== null && now - earlier >= minWrites;
    };
    for (const request of this.pending.all()) {
      const { disk, queue } = request;
      if (request.arrivedAtMs > lastPollMs) break;
      const isBehindSync = isWritingBack(disk) && request.mayAwaitSync();
      const isInMovingQueue = queue !== null && queue.movedAtMs > lastPollMs;
      const isBehindOthers =
        (this.delayedCosts.get(disk) ?? 0) >= minDelayedCost &&
        nowMs - request.startedAtMs < this.timeoutMs * maxTimeouts;
      if (isBehindSync || isInMovingQueue || isBehindOthers) request.sendKeepalive();
    }
    this.writes = writes;
  }
}
