// Gives an open disk another tree: fills it beside the present one, and swaps it in by one change of the record
// (docs/protocols/policy.md, "Another striping"). Until that change it can be given up at any time.

import { asHoldfastError, isError } from '../../model/errors.ts';
import { type Blueprint, components } from '../../model/record.ts';
import { pause } from '../../ports/clock.ts';
import { ProgressMeter } from '../api/progress.ts';
import { Pace } from '../mirror/resync-throttle.ts';
import type { TreeMaker } from './build-layout.ts';
import { type DiskState, stopped } from './disk-state.ts';
import { hostsOf } from './layout-changes.ts';
import type { Hold } from './quiesce.ts';
import { type RecordChanges, RefusedError } from './record-changes.ts';
import { naming, swapped, withNext, withNextGivenUp } from './record-steps.ts';
import type { CatchUp } from './resync.ts';
import { NextTree } from './target-layout.ts';

export class Restriping {
  private readonly state: DiskState;
  private readonly changes: RecordChanges;
  private readonly make: TreeMaker;
  private readonly hold: Hold;
  private readonly catchUp: CatchUp;

  constructor(
    state: DiskState,
    changes: RecordChanges,
    make: TreeMaker,
    hold: Hold,
    catchUp: CatchUp,
  ) {
    this.state = state;
    this.changes = changes;
    this.make = make;
    this.hold = hold;
    this.catchUp = catchUp;
  }

  async begin(blueprint: Blueprint, makeComponents: () => Promise<void>): Promise<void> {
    const { state } = this;
    const { object, probe, clock, name, onEvent } = state.options;
    const { sizeBytes } = state;
    this.assertServed();
    const to = this.make.tree(blueprint, () => 'syncing', true);
    const pace = new Pace(clock, state.load);
    const next = new NextTree(state.tree, to, sizeBytes, clock, pace, (reason) =>
      this.giveUp(next, reason),
    );
    state.next = next;
    try {
      await this.changes.settled((current) => withNext(current, state.fence, blueprint));
      probe.reached({ at: 'next.begun', object });
      await makeComponents();
      await next.take();
      await this.whileIdle(next, async () => {
        state.io = next.io;
      });
      probe.reached({ at: 'next.filling', object });
    } catch (error) {
      this.giveUp(next, asHoldfastError(error).message);
      throw error;
    }
    onEvent(
      'restriping',
      `${name} is being copied to ${blueprint.mirrors.length} x ${to.mirrors.length} new components, on ${hostsOf(components(blueprint))}`,
    );
    next.fill(new ProgressMeter(clock, sizeBytes), () => void this.finish(next));
  }

  giveUp(next: NextTree, reason: string): void {
    const { state } = this;
    if (next.isGivenUp || next.isJoining || state.next !== next) return;
    next.giveUp();
    if (state.isClosed) return;
    const { log, name } = state.options;
    log.warn(`${name} keeps its stripes for now: ${reason}`);
    next.io.idle(() => {
      if (state.io === next.io) state.io = state.tree.io;
    });
    this.forget(next.tree.blueprint)
      .catch((error: unknown) =>
        // Repair removes it from the record, or the next opening does.
        log.debug(`${name}: ${String(error)}`),
      )
      .finally(() => {
        state.next = null;
      });
  }

  /** Removes a next tree that nobody fills from the record. */
  async forget(next: Blueprint): Promise<void> {
    const { fence } = this.state;
    await this.changes.settled((current) => withNextGivenUp(current, fence, next));
  }

  /** Swaps the filled tree in, and retries until that succeeds: hours of copying are not thrown away because the record
   * can not be reached for a moment. */
  private async finish(next: NextTree): Promise<void> {
    const { state } = this;
    const { clock, timings, log, name } = state.options;
    for (let tries = 0; ; tries += 1) {
      try {
        // A swap holds requests back, so it is not tried again before the record can be reached.
        if (tries > 0) {
          const { blueprint } = next.tree;
          await this.changes.settled((current) => naming(current, state.fence, blueprint));
        }
        return await this.swap(next);
      } catch (error) {
        const { message } = asHoldfastError(error);
        const isOver = state.isClosed || next.isGivenUp || state.next !== next;
        if (isOver || isFinal(error)) return this.giveUp(next, message);
        if (tries === 0) log.warn(`${name} gets its other stripes later: ${message}`);
      }
      await pause(clock, timings.resyncRetryMs);
    }
  }

  /** Makes the record count the filled tree, which has everything, instead of the present one. */
  private async swap(next: NextTree): Promise<void> {
    const { state } = this;
    const { object, probe, name, onEvent } = state.options;
    await this.whileIdle(next, async () => {
      await next.flush();
      probe.reached({ at: 'next.swapping', object });
      const inSync = next.joining();
      const record = await this.changes
        .settled((current) => swapped(current, state.fence, next.tree.blueprint, inSync))
        .catch((error: unknown) => {
          next.notJoined();
          throw error;
        });
      if (state.isClosed) return;
      probe.reached({ at: 'next.swapped', object });
      for (const copy of state.copies) copy.end();
      state.tree = next.tree;
      state.io = next.tree.io;
      state.next = null;
      state.syncs.clear();
      state.reconciling.clear();
      for (const copy of state.copies) {
        if (record.inSync.includes(copy.component.id)) copy.state = 'inSync';
      }
    });
    const stripes = next.tree.mirrors.length;
    onEvent(
      'restriped',
      `${name} has ${stripes} ${stripes === 1 ? 'stripe' : 'stripes'} now, on ${hostsOf(components(next.tree.blueprint))}`,
    );
    this.catchUp.look();
  }

  /** Throws if a stripe has no copy that serves it. Its requests wait, perhaps for ever, and waiting for them would
   * keep repair from others. */
  private assertServed(): void {
    const isServed = this.state.mirrors.every(({ copies }) =>
      copies.some((copy) => copy.state === 'inSync' && copy.isReady),
    );
    if (!isServed) throw this.state.inUse('no copy of one of its stripes answers');
  }

  /** Runs the action while no request is in flight. Retries until that is possible, or until no copy of a stripe
   * answers. */
  private async whileIdle(next: NextTree, action: () => Promise<void>): Promise<void> {
    const { clock, timings } = this.state.options;
    for (;;) {
      if (this.state.isClosed) throw stopped();
      if (next.isGivenUp) throw this.state.inUse('it was given up');
      if (await this.hold.whileIdle(action)) return;
      this.assertServed();
      await pause(clock, timings.resyncRetryMs);
    }
  }
}

/** Whether a retry is useless: the record does not name the tree any more, or is not this writer's. */
function isFinal(error: unknown): boolean {
  return error instanceof RefusedError || isError(error, 'fenced') || isError(error, 'unknown-vm');
}
