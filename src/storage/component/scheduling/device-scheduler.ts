// Schedules the writers' requests on this host's devices: queues them fairly, keeps their writers from timing out
// meanwhile, and tells writers how much they may send.

import type { Clock } from '../../../ports/clock.ts';
import type { LocalDisk } from '../../../ports/disk.ts';
import { isLarge, sliceBytes } from '../../block/stream-window.ts';
import { DeviceQueues, type RequestKind } from './device-queues.ts';
import { costOf } from './fair-queue.ts';
import { Keepalives } from './keepalives.ts';

/** Ends a request. */
export type Ended = (isDone: boolean) => void;

/** The data that all writers together may have unanswered on one device. */
const maxQueuedBytes = 256 * 1024 * 1024;
/** With this few components their clients' own bounds are enough. */
const maxUnboundedComponents = 8;
/** How long a device should have a request, as a fraction of the writer's timeout. */
const targetPart = 1 / 8;

const always = () => true;
const never = () => false;

export class DeviceScheduler {
  readonly keepalives: Keepalives;
  private readonly clock: Clock;
  private readonly threads: number;
  private readonly targetMs: number;
  private readonly queues = new WeakMap<LocalDisk, DeviceQueues>();

  /** `threads`: how many schedulers share the devices. Each assumes that the others are as busy. */
  constructor(clock: Clock, timeoutMs: number, threads = 1) {
    this.threads = threads;
    this.clock = clock;
    this.targetMs = timeoutMs * targetPart;
    this.keepalives = new Keepalives(clock, timeoutMs);
  }

  /** Calls `start` when it is the request's turn, at once if the device is not busy. Flows take turns; each
   * component is one. `sharePercent`: see `MayBeRepair`. */
  enqueue(
    disk: LocalDisk,
    flow: object,
    kind: RequestKind,
    bytes: number,
    sendKeepalive: () => void,
    start: (ended: Ended) => void,
    sharePercent?: number,
  ): void {
    const queue = this.queuesOf(disk).queueFor(kind, sharePercent);
    const cost = costOf(bytes);
    // Even a write without FUA may wait for a sync: that of its write-intent bit.
    const request = this.keepalives.began(disk, sendKeepalive, kind === 'read' ? never : always);
    request.queue = queue;
    queue.add(flow, cost, (release) => {
      request.queue = null;
      request.startedAtMs = this.clock.now();
      let hasEnded = false;
      const ended: Ended = (isDone) => {
        if (hasEnded) return;
        hasEnded = true;
        this.keepalives.ended(request, isDone ? cost : 0);
        release();
      };
      start(ended);
    });
  }

  /** Registers a request that starts at once: a flush, which would keep its place in a queue for as long as it writes,
   * or the opening of a component. */
  began(disk: LocalDisk, sendKeepalive: () => void, mayAwaitSync: () => boolean = always): Ended {
    const request = this.keepalives.began(disk, sendKeepalive, mayAwaitSync);
    return (isDone) => this.keepalives.ended(request, isDone ? 1 : 0);
  }

  /** The data that the writer of one component may have unanswered, in writes like one of `bytes`. Null: there is no limit. */
  windowBytes(disk: LocalDisk, bytes = 0): number | null {
    const queues = this.queuesOf(disk);
    if (isLarge(bytes) && queues.hasCommits) return sliceBytes();
    const components = queues.guests.write.activeComponents * this.threads;
    return components > maxUnboundedComponents ? Math.floor(maxQueuedBytes / components) : null;
  }

  queuesOf(disk: LocalDisk): DeviceQueues {
    return this.queues.getOrInsertComputed(disk, () => new DeviceQueues(this.clock, this.targetMs));
  }
}
