// Sends keepalives to writers that wait for a long sync. A sync may have gigabytes to write, of this component or of
// others on the device, and a writer evicts a replica that does not respond. Keepalives are sent only while the device
// makes progress: the timeout is meant for a device that hangs, or needs seconds for a single write.

import { LinkedList, type ListNode } from '../../model/linked-list.ts';
import type { Clock } from '../../ports/clock.ts';
import type { LocalDisk } from '../../ports/disk.ts';

/** The writes that a device must complete in an interval to be making progress. A spinning disk completes 50. */
const minWrites = 10;
/** The interval, as a fraction of the writer's timeout. */
const intervalPart = 1 / 4;

interface Waiting extends ListNode {
  readonly disk: LocalDisk;
  readonly sinceMs: number;
  readonly sendKeepalive: () => void;
}

export class SyncKeepalive {
  private readonly clock: Clock;
  private readonly intervalMs: number;
  /** In the order in which they began. */
  private readonly waiting = new LinkedList<Waiting>();
  /** How many writes each device had completed at the last poll. */
  private ended = new Map<LocalDisk, number | null>();
  private isPolling = false;

  constructor(clock: Clock, timeoutMs: number) {
    this.clock = clock;
    this.intervalMs = timeoutMs * intervalPart;
  }

  /** Registers a request that may wait for a sync. Call the returned function when it completes. */
  began(disk: LocalDisk, sendKeepalive: () => void): () => void {
    const one: Waiting = {
      disk,
      sinceMs: this.clock.now(),
      sendKeepalive,
      previous: null,
      next: null,
    };
    this.waiting.add(one);
    if (!this.isPolling) this.schedulePoll();
    return () => void this.waiting.remove(one);
  }

  private schedulePoll(): void {
    this.isPolling = true;
    this.clock.after(this.intervalMs, () => {
      this.isPolling = false;
      this.poll();
    });
  }

  private poll(): void {
    if (this.waiting.first === null) return this.ended.clear();
    this.schedulePoll();
    const before = this.clock.now() - this.intervalMs;
    const ended = new Map<LocalDisk, number | null>();
    for (const { disk, sinceMs, sendKeepalive } of this.waiting.all()) {
      if (sinceMs > before) break;
      if (!ended.has(disk)) ended.set(disk, disk.completedWrites());
      const [now, earlier] = [ended.get(disk) ?? null, this.ended.get(disk) ?? null];
      if (now !== null && earlier !== null && now - earlier >= minWrites) sendKeepalive();
    }
    this.ended = ended;
  }
}
