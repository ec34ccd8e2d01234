// Tells whoever waits for a long sync that the answer will come. A sync may have gigabytes to write, of this component
// or of others on the device, and a component that does not answer is taken for lost. The message is sent only as long
// as the device makes progress: the time-out is meant for a device that hangs, or needs seconds for a single write.

import { type InLine, Line } from '../../model/linked-list.ts';
import type { Clock } from '../../ports/clock.ts';
import type { LocalDisk } from '../../ports/disk.ts';

/** The writes that a device has to end within an interval to count as making progress. A slow one (a spinning disk)
 * ends 50. */
const minWrites = 10;
/** The interval, as a part of the time after which nobody waits for an answer any more. */
const intervalPart = 1 / 4;

interface Waiting extends InLine {
  readonly disk: LocalDisk;
  readonly sinceMs: number;
  readonly sendKeepalive: () => void;
}

export class SyncKeepalive {
  private readonly clock: Clock;
  private readonly intervalMs: number;
  /** In the order in which they began. */
  private readonly waiting = new Line<Waiting>();
  /** By device: how many writes it had ended when it was last looked at. */
  private ended = new Map<LocalDisk, number | null>();
  private isPolling = false;

  constructor(clock: Clock, timeoutMs: number) {
    this.clock = clock;
    this.intervalMs = timeoutMs * intervalPart;
  }

  /** Notes that something begins to wait for a sync. The returned function is to be called when that is over. */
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
      if (!ended.has(disk)) ended.set(disk, disk.endedWrites());
      const [now, earlier] = [ended.get(disk) ?? null, this.ended.get(disk) ?? null];
      if (now !== null && earlier !== null && now - earlier >= minWrites) sendKeepalive();
    }
    this.ended = ended;
  }
}
