// The present state of an open disk: its fence, its trees of copies, and whether it is still open. The parts that serve
// requests, watch over the copies and change the tree share this, and nothing else.

import { HoldfastError } from '../../model/errors.ts';
import type { ComponentId, Epoch } from '../../model/ids.ts';
import type { Fence } from '../../model/record.ts';
import type { ProgressMeter } from '../api/progress.ts';
import type { Mirror } from '../mirror/mirror.ts';
import type { Replica } from '../mirror/replica.ts';
import { GuestLoad } from '../mirror/resync-throttle.ts';
import type { DiskOptions } from './open-disk.ts';
import type { DiskIo } from './striped-io.ts';
import { type Layout, layoutOf, type TargetLayout } from './target-layout.ts';

/** `meter` is null until it is known what the copy has missed. */
export interface ResyncAttempt {
  meter: ProgressMeter | null;
}

export class DiskState {
  readonly options: DiskOptions;
  sizeBytes = 0;
  fence: Fence = { epoch: 0 as Epoch, open: 0 };
  layout: Layout = layoutOf({ stripeBytes: 1, mirrors: [] }, []);
  /** Where requests go: to the present tree, or to both it and the next one. */
  io: DiskIo = this.layout.io;
  /** The tree that is being filled to take the place of the present one. */
  target: TargetLayout | null = null;
  isClosed = false;
  /** Acknowledged writes are lost, so no request is answered any more. */
  isSuspended = false;
  /** Copies that the record counts, but that are not yet equal to the one that is read. */
  readonly reconciling = new Set<Replica>();
  /** Attempts to bring copies back that are under way. */
  readonly resyncs = new Map<ComponentId, ResyncAttempt>();
  readonly load: GuestLoad;

  constructor(options: DiskOptions) {
    this.options = options;
    this.load = new GuestLoad(options.clock);
  }

  /** One mirror for each stripe. */
  get mirrors(): readonly Mirror[] {
    return this.layout.mirrors;
  }

  get replicas(): Replica[] {
    return this.mirrors.flatMap((mirror) => mirror.replicas);
  }

  mirror(stripe: number): Mirror {
    const mirror = this.mirrors[stripe];
    if (mirror === undefined) {
      throw new Error(`disk ${this.options.object} has no stripe ${stripe}`);
    }
    return mirror;
  }

  /** The other copies of this copy's stripe. */
  others(replica: Replica): Replica[] {
    const mirror = this.mirrors.find((one) => one.replicas.includes(replica));
    return mirror?.replicas.filter((one) => one !== replica) ?? [];
  }

  /** Notes that an attempt to bring the copy up to date has ended because its device refused the data. */
  noteWriteRejected(replica: Replica): void {
    const { clock, refusals } = this.options;
    replica.refusedAtMs = clock.now();
    refusals.note(replica.component.id, 'writeRejected');
  }

  conflict(why: string): HoldfastError {
    return new HoldfastError('conflict', `${this.options.name}: ${why}`);
  }
}

export function idsOf(replicas: readonly Replica[]): ReadonlySet<ComponentId> {
  return new Set(replicas.map((replica) => replica.component.id));
}

export function stopped(): HoldfastError {
  return new HoldfastError('stopped', 'The disk is closed');
}
