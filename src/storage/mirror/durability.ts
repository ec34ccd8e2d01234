// What the writer knows about a replica's device: whether the writes that it has acknowledged are durable, whether it may
// have lost the others, and when it last proved to be alive.

import type { HoldfastError } from '../../model/errors.ts';
import type { FenceResponse } from '../block/messages.ts';
import type { Marks } from './marks.ts';

export class Durability {
  /** Starts at 1, which stands for everything that was written before the disk was opened. */
  acknowledgedWrites = 1;
  /** Send time of the newest request that the replica has answered with its device, not just from its host's memory. */
  lastConfirmedMs = Number.NEGATIVE_INFINITY;
  /** The highest version that the replica is known to have had durably. */
  version = 0;
  private flushedWrites = 0;
  /** A sync of the component has failed. Its host may not have been able to note that. */
  private hasFailedSync = false;
  private incarnation: string | null = null;

  /** Whether all acknowledged writes are durable, so that a restart of the host loses nothing. */
  get isClean(): boolean {
    return this.flushedWrites === this.acknowledgedWrites;
  }

  confirm(sentAtMs: number): void {
    if (sentAtMs > this.lastConfirmedMs) this.lastConfirmedMs = sentAtMs;
  }

  /** The component has been opened. Returns whether it may have lost the writes that were not flushed. */
  opened(response: FenceResponse, marks: Marks): boolean {
    const restarted = this.incarnation !== null && this.incarnation !== response.incarnation;
    this.incarnation = response.incarnation;
    // A region stays active until everything that was written to it is durable. So without active regions, all
    // writes from before the disk was opened are durable.
    if (this.acknowledgedWrites === 1 && marks.active.size === 0) this.flushedWrites = 1;
    return response.mayHaveLost || restarted || this.hasFailedSync;
  }

  /** Whether all acknowledged writes are kept, by what `other` has learnt when it opened the same component. */
  isKeptBy(other: Durability, mayHaveLost: boolean): boolean {
    const isSame = this.incarnation === other.incarnation;
    return this.isClean || (isSame && !mayHaveLost && !this.hasFailedSync);
  }

  /** `covers`: the number of writes acknowledged before the flush was submitted. */
  flushed(covers: number, version: number | null): void {
    this.version = Math.max(this.version, version ?? 0);
    this.flushedWrites = Math.max(this.flushedWrites, covers);
    this.hasFailedSync = false;
  }

  failed(error: HoldfastError): void {
    this.hasFailedSync ||= error.code === 'sync-failed';
  }

  /** The replica has left the in-sync set, so what it may have lost no longer matters. */
  forgetLosses(): void {
    this.incarnation = null;
    this.version = 0;
    this.hasFailedSync = false;
  }
}
