// Online layout change: fills a target layout beside the current one, and switches to it with one change of the record
// (docs/internals/protocols/policy.md, "Restriping"). Until then it can be aborted at any time.

import { asHoldfastError, isError } from '../../model/errors.ts';
import { type Blueprint, components } from '../../model/record.ts';
import { pause } from '../../ports/clock.ts';
import { ProgressMeter } from '../api/progress.ts';
import type { LayoutBuilder } from './build-layout.ts';
import { type DiskState, stopped } from './disk-state.ts';
import { hostsOf } from './layout-changes.ts';
import type { Quiesce } from './quiesce.ts';
import { type RecordChanges, RefusedError } from './record-changes.ts';
import { requireTarget, swapped, withoutTarget, withTarget } from './record-steps.ts';
import type { Resyncer } from './resync.ts';
import { TargetLayout } from './target-layout.ts';

const abortPollMs = 20;

export class Restriping {
  private readonly state: DiskState;
  private readonly changes: RecordChanges;
  private readonly builder: LayoutBuilder;
  private readonly quiesce: Quiesce;
  private readonly resyncer: Resyncer;

  constructor(
    state: DiskState,
    changes: RecordChanges,
    builder: LayoutBuilder,
    quiesce: Quiesce,
    resyncer: Resyncer,
  ) {
    this.state = state;
    this.changes = changes;
    this.builder = builder;
    this.quiesce = quiesce;
    this.resyncer = resyncer;
  }

  async begin(blueprint: Blueprint, makeComponents: () => Promise<void>): Promise<void> {
    const { state } = this;
    const { object, probe, clock, budget, name, onEvent } = state.options;
    const { sizeBytes } = state;
    this.assertServed();
    const to = this.builder.layout(blueprint, () => 'syncing', true);
    const target = new TargetLayout(state.layout, to, sizeBytes, clock, budget, (reason) =>
      this.abort(target, reason),
    );
    state.target = target;
    try {
      await this.changes.commit((current) => withTarget(current, state.fence, blueprint));
      probe.reached({ at: 'next.begun', object });
      await makeComponents();
      await target.openAndFence();
      await this.whileIdle(target, async () => {
        state.io = target.io;
      });
      probe.reached({ at: 'next.filling', object });
    } catch (error) {
      this.abort(target, asHoldfastError(error).message);
      throw error;
    }
    onEvent(
      'restriping',
      `Copying ${name} to a new layout (replicas: ${blueprint.mirrors.length}, stripes: ${to.mirrors.length}) on ${hostsOf(components(blueprint))}`,
    );
    state.unreadable.beginPass();
    target.fill(new ProgressMeter(clock, sizeBytes), () => void this.finish(target));
  }

  abort(target: TargetLayout, reason: string): void {
    const { state } = this;
    if (target.isAborted || target.isJoining || state.target !== target) return;
    target.abort();
    if (state.isClosed) return;
    const { log, name } = state.options;
    log.warn(`aborted the layout change of ${name}: ${reason}`);
    target.io.idle(() => {
      if (state.io === target.io) state.io = state.layout.io;
    });
    this.forget(target.layout.blueprint)
      .catch((error: unknown) =>
        // Repair removes it from the record, or the next writer does.
        log.debug(`${name}: ${String(error)}`),
      )
      .finally(() => {
        state.target = null;
      });
  }

  /** Ends a copy to stripes that were chosen for the disk's present size. Repair chooses them anew. */
  async giveWayToGrowth(): Promise<void> {
    const { state } = this;
    const { clock, timings } = state.options;
    const untilMs = clock.now() + timings.componentTimeoutMs;
    while (state.target?.layout.blueprint.widened && !state.isClosed && clock.now() < untilMs) {
      this.abort(state.target, 'the disk grows');
      await pause(clock, abortPollMs);
    }
  }

  /** Removes a target layout that nobody fills from the record. */
  async forget(target: Blueprint): Promise<void> {
    const { fence } = this.state;
    await this.changes.commit((current) => withoutTarget(current, fence, target));
  }

  /** Swaps the filled layout in, and retries until that succeeds: hours of copying are not thrown away because the
   * record cannot be reached for a moment. */
  private async finish(target: TargetLayout): Promise<void> {
    const { state } = this;
    const { clock, timings, log, name } = state.options;
    for (let tries = 0; ; tries += 1) {
      try {
        // A swap quiesces the disk, so it is not tried again before the record can be reached.
        if (tries > 0) {
          const { blueprint } = target.layout;
          await this.changes.commit((current) => requireTarget(current, state.fence, blueprint));
        }
        return await this.swap(target);
      } catch (error) {
        const { message } = asHoldfastError(error);
        const isOver = state.isClosed || target.isAborted || state.target !== target;
        if (isOver || isFinal(error)) return this.abort(target, message);
        if (tries === 0) log.warn(`cannot switch ${name} to its new layout yet: ${message}`);
      }
      await pause(clock, timings.resyncRetryMs);
    }
  }

  /** Replaces the current layout in the record with the filled one. */
  private async swap(target: TargetLayout): Promise<void> {
    const { state } = this;
    const { object, probe, name, onEvent } = state.options;
    await this.whileIdle(target, async () => {
      for (const { versions } of target.layout.mirrors)
        for (const old of state.mirrors) versions.follow(old.versions);
      await target.flush();
      probe.reached({ at: 'next.swapping', object });
      const inSync = target.joining();
      const record = await this.changes
        .commit((current) => swapped(current, state.fence, target.layout.blueprint, inSync))
        .catch((error: unknown) => {
          target.notJoined();
          throw error;
        });
      if (state.isClosed) return;
      probe.reached({ at: 'next.swapped', object });
      for (const replica of state.replicas) replica.end();
      state.layout = target.layout;
      state.io = target.layout.io;
      state.target = null;
      state.resyncs.clear();
      state.reconciling.clear();
      for (const replica of state.replicas) {
        if (!record.inSync.includes(replica.component.id)) continue;
        replica.transition('serve');
        replica.note('filled');
      }
    });
    const stripes = target.layout.mirrors.length;
    onEvent(
      'restriped',
      `${name} has ${stripes} ${stripes === 1 ? 'stripe' : 'stripes'} now, on ${hostsOf(components(target.layout.blueprint))}`,
    );
    this.resyncer.schedulePoll();
    // A read of the old layout never ends.
    state.unreadable.recheck();
  }

  /** Throws if a stripe has no replica that serves it. Its requests wait, perhaps for ever, and waiting for them would
   * keep repair from others. */
  private assertServed(): void {
    const isServed = this.state.mirrors.every(({ replicas }) =>
      replicas.some((replica) => replica.state === 'inSync' && replica.isReady),
    );
    if (!isServed) throw this.state.conflict('one of its stripes has no replica that responds');
  }

  /** Runs the action while no request is in flight. Retries until that is possible, or until no replica of a stripe
   * answers. */
  private async whileIdle(target: TargetLayout, action: () => Promise<void>): Promise<void> {
    const { clock, timings } = this.state.options;
    for (;;) {
      if (this.state.isClosed) throw stopped();
      if (target.isAborted) throw this.state.conflict('the layout change was aborted');
      if (await this.quiesce.whileIdle(action)) return;
      this.assertServed();
      await pause(clock, timings.resyncRetryMs);
    }
  }
}

/** Whether a retry is useless: the record does not name the layout any more, or is not this writer's. */
function isFinal(error: unknown): boolean {
  return error instanceof RefusedError || isError(error, 'fenced') || isError(error, 'unknown-vm');
}
