// The target layout that is being filled to replace a disk's current one (docs/internals/protocols/policy.md,
// "Restriping"). Its replicas get every write from the moment they are opened; existing data is copied to them region by
// region. Nobody reads them, and they are not in sync until the record says so. On any fault the change is aborted, and
// only time is lost.

import { HoldfastError } from '../../model/errors.ts';
import type { ComponentId } from '../../model/ids.ts';
import type { Blueprint } from '../../model/record.ts';
import type { Clock } from '../../ports/clock.ts';
import type { ProgressMeter } from '../api/progress.ts';
import { PieceMap, type Range } from '../block/piece-map.ts';
import { allRegions, RegionSet } from '../block/region-set.ts';
import type { RepairBudget } from '../mirror/copy/repair-budget.ts';
import { ResyncPasses } from '../mirror/copy/resync-passes.ts';
import type { Mirror } from '../mirror/mirror.ts';
import type { Replica } from '../mirror/replica.ts';
import { mayBeInSet } from '../mirror/replica-states.ts';
import { flushAll, toAll } from '../mirror/to-all.ts';
import { DualWriteIo } from './dual-write.ts';
import { StripedIo } from './striped-io.ts';

/** The mirrors and stripes of a disk, as its writer uses them: a `Mirror` for each stripe. */
export interface Layout {
  readonly blueprint: Blueprint;
  readonly mirrors: readonly Mirror[];
  readonly io: StripedIo;
}

export function layoutOf(blueprint: Blueprint, mirrors: readonly Mirror[]): Layout {
  return { blueprint, mirrors, io: new StripedIo(mirrors, blueprint.stripeBytes) };
}

export class TargetLayout {
  readonly layout: Layout;
  readonly io: DualWriteIo;
  readonly begunAtMs: number;
  isAborted = false;
  /** The switch to this layout may be committed already, so it cannot be aborted. */
  isJoining = false;
  private onAborted: () => void = () => {};
  private readonly from: Layout;
  private readonly sizeBytes: number;
  private readonly clock: Clock;
  /** Null until filling begins. */
  meter: ProgressMeter | null = null;
  private readonly budget: RepairBudget;
  private readonly onUseless: (reason: string) => void;

  /** The replicas of `to` are `syncing`. `onUseless`: one of them is lost. */
  constructor(
    from: Layout,
    to: Layout,
    sizeBytes: number,
    clock: Clock,
    budget: RepairBudget,
    onUseless: (reason: string) => void,
  ) {
    this.layout = to;
    this.io = new DualWriteIo(from.io, to.io, to.blueprint.thick !== true);
    this.sizeBytes = sizeBytes;
    this.clock = clock;
    this.begunAtMs = clock.now();
    this.budget = budget;
    this.from = from;
    this.onUseless = onUseless;
  }

  get replicas(): Replica[] {
    return this.layout.mirrors.flatMap(({ replicas }) => replicas);
  }

  has(replica: Replica): boolean {
    return this.layout.mirrors.some(({ replicas }) => replicas.includes(replica));
  }

  /** Opens and fences all components. Rejects if one of them fails. */
  async openAndFence(): Promise<void> {
    this.assertWanted(); // the disk may have been closed while the components were created
    const opened = this.layout.mirrors.flatMap((mirror) =>
      mirror.replicas.map(
        (replica) =>
          new Promise<void>((resolve, reject) => {
            replica.openAndFence((error, _mayHaveLost, { regions }) => {
              if (error !== null) return reject(error);
              mirror.markDirty(regions);
              resolve();
            });
          }),
      ),
    );
    const over = new Promise<void>((resolve) => {
      this.onAborted = resolve;
    });
    await Promise.race([Promise.all(opened), over]);
    this.assertWanted();
  }

  /** Copies everything but holes while requests continue. `done` is not called if the layout is aborted. */
  fill(meter: ProgressMeter, done: () => void): void {
    this.meter = meter;
    const { clock, budget, sizeBytes } = this;
    const flush = (flushed: () => void) => flushAll(this.replicas, flushed);
    const inSyncOf = ({ replicas }: Mirror) => replicas.filter(({ state }) => mayBeInSet(state));
    const passes = new ResyncPasses({
      clock,
      budget,
      meter,
      sizeBytes,
      isWanted: () => !this.isAborted,
      inSyncReplicas: () => Math.min(...this.from.mirrors.map((one) => inSyncOf(one).length)),
      // No replica is rebuilt until this copy has ended.
      isRestoring: () =>
        this.from.mirrors.some((one) => inSyncOf(one).length < one.replicas.length),
      uses: () => ({
        reads: this.from.mirrors.flatMap(({ uses }) => uses.reads),
        writes: this.layout.mirrors.flatMap(({ uses }) => uses.writes),
      }),
      regions: new RegionSet(allRegions(sizeBytes)),
      pieces: new PieceMap(),
      emptyBytes: (offset, length, found) => this.io.emptyInBoth(offset, length, found),
      copy: (ranges, copied) => this.copy(ranges, copied),
      flush,
    });
    passes.run(() => {
      for (const replica of this.replicas) replica.note('caughtUp');
      // Or the switch would keep requests waiting for it.
      flush(() => void (this.isAborted || done()));
    });
  }

  private copy(ranges: readonly Range[], done: (unread: readonly Range[]) => void): void {
    const unread: Range[] = [];
    const copyOne = (range: Range, landed: () => void) =>
      this.io.copy(range, (blocks) => {
        unread.push(...blocks);
        landed();
      });
    toAll(ranges, copyOne, () => done(unread));
  }

  /** Makes everything in the layout durable. Call this while nothing is in flight. Rejects if the layout is aborted. */
  async flush(): Promise<void> {
    await new Promise<void>((resolve) => this.layout.io.flush(() => resolve()));
    this.assertWanted();
  }

  /** Returns the components, which have all data. From now on they may be in the in-sync set. */
  joining(): ComponentId[] {
    this.isJoining = true;
    for (const replica of this.replicas) replica.transition('join');
    return this.replicas.map(({ component }) => component.id);
  }

  /** The switch has definitely failed: the replicas are not in the in-sync set, and continue as before. */
  notJoined(): void {
    this.isJoining = false;
    for (const replica of this.replicas)
      if (replica.state === 'joining') replica.transition('joinRefused');
  }

  /** The layout is useless without this replica: the current layout may be fully redundant again by the end, and would
   * be exchanged for one with fewer replicas. */
  lose({ component }: Replica): void {
    this.onUseless(`the new component on ${component.host} was lost`);
  }

  abort(): void {
    if (this.isAborted) return;
    this.isAborted = true;
    this.onAborted();
    this.io.abort();
    for (const replica of this.replicas) {
      // A disk may be closed during the switch. Nothing is in flight then.
      if (!this.isJoining) replica.drop();
      replica.end();
    }
  }

  private assertWanted(): void {
    if (this.isAborted) throw new HoldfastError('conflict', 'The layout change was aborted');
  }
}
