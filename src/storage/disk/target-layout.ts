// The tree that is being filled to take the place of a disk's present one (docs/protocols/policy.md, "Another
// striping"). Its copies get every change from the moment they are taken; what was there before is copied to them
// region by region. Nobody reads this tree, and it counts for nothing before the record says so. Whatever goes wrong
// with it, it is given up, and only time is lost.

import { HoldfastError } from '../../model/errors.ts';
import type { ComponentId } from '../../model/ids.ts';
import { limits } from '../../model/limits.ts';
import type { Blueprint } from '../../model/record.ts';
import type { Clock } from '../../ports/clock.ts';
import type { ProgressMeter } from '../api/progress.ts';
import { allRegions, RegionSet } from '../block/region-set.ts';
import type { Mirror } from '../mirror/mirror.ts';
import type { Copy } from '../mirror/replica.ts';
import { Rounds } from '../mirror/resync-passes.ts';
import type { Pace } from '../mirror/resync-throttle.ts';
import { DuplexIo } from './dual-write.ts';
import { StripedIo } from './striped-io.ts';

/** The mirrors and stripes of a disk, as its writer uses them: a `Mirror` for each stripe. */
export interface Tree {
  readonly blueprint: Blueprint;
  readonly mirrors: readonly Mirror[];
  readonly io: StripedIo;
}

export function treeOf(blueprint: Blueprint, mirrors: readonly Mirror[]): Tree {
  return { blueprint, mirrors, io: new StripedIo(mirrors, blueprint.stripeBytes) };
}

export class NextTree {
  readonly tree: Tree;
  readonly io: DuplexIo;
  readonly begunAtMs: number;
  /** The number of regions that are still to be copied. */
  left: number;
  isGivenUp = false;
  /** The record may count the tree already, so it can not be given up. */
  isJoining = false;
  private onGivenUp: () => void = () => {};
  private readonly sizeBytes: number;
  private readonly clock: Clock;
  /** Null until filling begins. */
  meter: ProgressMeter | null = null;
  private readonly pace: Pace;
  private readonly onUseless: (reason: string) => void;

  /** The copies of `to` are `syncing`. `onUseless`: one of them is lost. */
  constructor(
    from: Tree,
    to: Tree,
    sizeBytes: number,
    clock: Clock,
    pace: Pace,
    onUseless: (reason: string) => void,
  ) {
    this.tree = to;
    this.io = new DuplexIo(from.io, to.io);
    this.sizeBytes = sizeBytes;
    this.clock = clock;
    this.begunAtMs = clock.now();
    this.pace = pace;
    this.onUseless = onUseless;
    this.left = Math.ceil(sizeBytes / limits.regionBytes);
  }

  get copies(): Copy[] {
    return this.tree.mirrors.flatMap(({ copies }) => copies);
  }

  has(copy: Copy): boolean {
    return this.tree.mirrors.some(({ copies }) => copies.includes(copy));
  }

  /** Takes all components for this writer. Rejects if one of them can not be taken. */
  async take(): Promise<void> {
    this.assertWanted(); // the disk may have been closed while the components were made
    const taken = this.tree.mirrors.flatMap((mirror) =>
      mirror.copies.map(
        (copy) =>
          new Promise<void>((resolve, reject) => {
            copy.take((error, _mayHaveLost, regions) => {
              if (error !== null) return reject(error);
              mirror.markDirty(regions);
              resolve();
            });
          }),
      ),
    );
    const over = new Promise<void>((resolve) => {
      this.onGivenUp = resolve;
    });
    await Promise.race([Promise.all(taken), over]);
    this.assertWanted();
  }

  /** Copies everything while requests go on. `done` is not called if the tree is given up. */
  fill(meter: ProgressMeter, done: () => void): void {
    this.meter = meter;
    const regions = new RegionSet(allRegions(this.sizeBytes));
    const rounds = new Rounds(this.clock, regions, meter);
    const step = (from: number) => {
      if (this.isGivenUp) return;
      const region = rounds.next(from);
      if (region === null) return rounds.goOn(() => step(0), done);
      const offset = region * limits.regionBytes;
      const length = Math.min(limits.regionBytes, this.sizeBytes - offset);
      this.pace.next((copied) =>
        rounds.copy(
          region,
          { offset, length },
          (part, landed) => this.io.copy(part, landed),
          (isOver) => {
            copied();
            if (isOver) this.left -= 1;
            step(region + 1);
          },
        ),
      );
    };
    step(0);
  }

  /** Makes everything in the tree durable. To be called while nothing is in flight. Rejects if the tree is given up. */
  async flush(): Promise<void> {
    await new Promise<void>((resolve) => this.tree.io.flush(() => resolve()));
    this.assertWanted();
  }

  /** Returns the components, which have everything. From now on the record may count them. */
  joining(): ComponentId[] {
    this.isJoining = true;
    for (const copy of this.copies) copy.state = 'joining';
    return this.copies.map(({ component }) => component.id);
  }

  /** The swap has failed for certain: the record does not count the copies, and they go on as before. */
  notJoined(): void {
    this.isJoining = false;
    for (const copy of this.copies) if (copy.state === 'joining') copy.state = 'syncing';
  }

  /** The tree is of no use without this copy. The present tree may have all of its copies again by the end, and they
   * would go for fewer. */
  lose({ component }: Copy): void {
    this.onUseless(`the new component on ${component.host} was lost`);
  }

  giveUp(): void {
    if (this.isGivenUp) return;
    this.isGivenUp = true;
    this.onGivenUp();
    this.io.giveUp();
    for (const copy of this.copies) {
      copy.drop();
      copy.end();
    }
  }

  private assertWanted(): void {
    if (this.isGivenUp)
      throw new HoldfastError('conflict', 'The tree that was being filled is given up');
  }
}
