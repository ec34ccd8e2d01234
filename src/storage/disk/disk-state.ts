// The present state of an open disk: its fence, its trees of copies, and whether it is still open. The parts that serve
// requests, watch over the copies and change the tree share this, and nothing else.

import { HoldfastError } from '../../model/errors.ts';
import type { ComponentId, Epoch } from '../../model/ids.ts';
import type { Fence } from '../../model/record.ts';
import type { ProgressMeter } from '../api/progress.ts';
import type { Mirror } from '../mirror/mirror.ts';
import type { Copy } from '../mirror/replica.ts';
import { GuestLoad } from '../mirror/resync-throttle.ts';
import type { DiskOptions } from './open-disk.ts';
import type { DiskIo } from './striped-io.ts';
import { type NextTree, type Tree, treeOf } from './target-layout.ts';

/** `meter` is null until it is known what the copy has missed. */
export interface Attempt {
  meter: ProgressMeter | null;
}

export class DiskState {
  readonly options: DiskOptions;
  sizeBytes = 0;
  fence: Fence = { epoch: 0 as Epoch, open: 0 };
  tree: Tree = treeOf({ stripeBytes: 1, mirrors: [] }, []);
  /** Where requests go: to the present tree, or to both it and the next one. */
  io: DiskIo = this.tree.io;
  /** The tree that is being filled to take the place of the present one. */
  next: NextTree | null = null;
  isClosed = false;
  /** Acknowledged writes are lost, so no request is answered any more. */
  isMute = false;
  /** Copies that the record counts, but that are not yet equal to the one that is read. */
  readonly reconciling = new Set<Copy>();
  /** Attempts to bring copies back that are under way. */
  readonly syncs = new Map<ComponentId, Attempt>();
  readonly load: GuestLoad;

  constructor(options: DiskOptions) {
    this.options = options;
    this.load = new GuestLoad(options.clock);
  }

  /** One mirror for each stripe. */
  get mirrors(): readonly Mirror[] {
    return this.tree.mirrors;
  }

  get copies(): Copy[] {
    return this.mirrors.flatMap((mirror) => mirror.copies);
  }

  mirror(stripe: number): Mirror {
    const mirror = this.mirrors[stripe];
    if (mirror === undefined) {
      throw new Error(`disk ${this.options.object} has no stripe ${stripe}`);
    }
    return mirror;
  }

  /** The other copies of this copy's stripe. */
  others(copy: Copy): Copy[] {
    const mirror = this.mirrors.find((one) => one.copies.includes(copy));
    return mirror?.copies.filter((one) => one !== copy) ?? [];
  }

  /** Notes that an attempt to bring the copy up to date has ended because its device refused the data. */
  notTaken(copy: Copy): void {
    const { clock, refusals } = this.options;
    copy.refusedAtMs = clock.now();
    refusals.note(copy.component.id, 'notTaken');
  }

  inUse(why: string): HoldfastError {
    return new HoldfastError('conflict', `${this.options.name}: ${why}`);
  }
}

export function idsOf(copies: readonly Copy[]): ReadonlySet<ComponentId> {
  return new Set(copies.map((copy) => copy.component.id));
}

export function stopped(): HoldfastError {
  return new HoldfastError('stopped', 'The disk is closed');
}
