// One move of a disk, as the VM's record sees it: name and create the target, commit, and remove the unused side.
// live-moves.ts and offline-move.ts copy the data in between. See docs/internals/protocols/disk-move.md.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import { action, advise } from '../../model/facts/action.ts';
import { type MoveDestination, movedAt, type SpareDisk } from '../../model/storage/disk-move.ts';
import { imageNameOf } from '../../model/vm/rbd-disk.ts';
import type { DiskSpec } from '../../model/vm/vm.ts';
import { pause } from '../../ports/clock.ts';
import type { DiskMoveOrder } from '../api.ts';
import type { BackendOf } from '../backends/backend.ts';
import type { RunnerContext } from '../context.ts';
import type { MoveGarbage } from '../disk-changes/garbage.ts';
import type { Operation } from '../operations/held.ts';

const askAgainMs = 200;

export class Move {
  readonly id: string;
  readonly operation: Operation;
  readonly source: DiskSpec;
  readonly to: MoveDestination;
  /** Null until the record may name it. */
  target: SpareDisk | null = null;
  /** Why the move must not be committed. */
  failure: HoldfastError | null = null;
  /** The commit may have been sent, and is not known to have failed. */
  mayBeCommitted = false;
  /** Returns the room that the target has taken of the quota of the VM's project. */
  endReservation = (): void => {};
  readonly #context: RunnerContext;
  readonly #assertShared: DiskMoveOrder['assertShared'];
  #wasCommitSent = false;

  constructor(
    context: RunnerContext,
    operation: Operation,
    source: DiskSpec,
    order: DiskMoveOrder,
  ) {
    // Each move that has named its target has raised the revision.
    this.id = (context.storage.vm(operation.vm)?.revision ?? 0).toString(36);
    this.operation = operation;
    this.source = source;
    this.to = order.to;
    this.#context = context;
    this.#assertShared = order.assertShared;
  }

  readonly fail = (error: unknown): void => {
    this.failure ??= asHoldfastError(error);
  };

  assertWanted(): void {
    if (this.failure !== null) throw this.failure;
    this.operation.assertWanted();
  }

  /** The target reads as zeros. */
  async createTarget(backendOf: BackendOf, sizeBytes: number): Promise<SpareDisk> {
    const { spareDisks, reserve } = this.#context.storage;
    const { vm, epoch } = this.operation;
    const spare = { id: this.id, role: 'target', ...this.#place(sizeBytes) } as const;
    this.endReservation = await reserve(vm, (spec) => ({
      ...spec,
      disks: spec.disks.map((disk) => (disk.name === spare.disk.name ? spare.disk : disk)),
    }));
    const onNamed = (named: SpareDisk): void => {
      this.target = named;
    };
    await spareDisks.add(vm, epoch, spare, onNamed, {
      toleratesOutage: true,
      mayOvercommit: true,
      isFilled: true,
    });
    await backendOf(spare.disk).create?.(this.operation, spare, sizeBytes);
    if (spare.draft !== undefined) await this.#assertShared(spare.draft);
    return this.target as SpareDisk;
  }

  #place(sizeBytes: number): Pick<SpareDisk, 'disk' | 'draft'> {
    const { id, to } = this;
    const { vm } = this.operation;
    const { name } = this.source;
    if ('path' in to) {
      const draft = `${to.path}.holdfast-${vm}-${id}`;
      return { disk: { name, path: to.path, format: 'raw' }, draft };
    }
    if (!('storage' in to)) return { disk: { name, sizeBytes, policy: to.policy } };
    // A new name each time, so that a late removal never hits a later image.
    return { disk: { name, ...to, image: `${imageNameOf(vm, name)}-${id}`, sizeBytes } };
  }

  /** Both sides must be equal and flushed, and stay so until `isCommitted` has resolved. */
  async commit(): Promise<void> {
    const { vm, epoch, commit } = this.operation;
    this.assertWanted();
    commit();
    this.mayBeCommitted = true;
    this.#wasCommitSent = true;
    await this.#context.storage.spareDisks.commit(vm, epoch, this.id);
  }

  /** Rejects with `outcome-unknown` if the VM is lost before that is known. */
  async isCommitted(): Promise<boolean> {
    if (this.mayBeCommitted && this.failure !== null) this.mayBeCommitted = await this.#ask();
    return this.mayBeCommitted;
  }

  /** Follows `isCommitted`, and never rejects. `close` closes the unused side, and resolves with whether its clients on
   * Ceph are known to be idle. */
  async removeUnused(
    garbage: MoveGarbage,
    close: (unused: DiskSpec) => Promise<boolean>,
  ): Promise<void> {
    const { storage, log } = this.#context;
    const { source, target, mayBeCommitted: isCommitted } = this;
    const { vm, name } = this.operation;
    if (target === null) return;
    try {
      const isIdle = await close(isCommitted ? source : target.disk);
      if (!isCommitted) await storage.spareDisks.abandon(vm);
      await garbage.collect(vm, isIdle);
      // Another host may have collected the target before this one had created it.
      if (!this.#wasCommitSent) await garbage.remove(vm, target, false);
    } catch (error) {
      const text = `${name}: the unused copy of ${source.name} will be removed later`;
      log.warn(`${text}: ${asHoldfastError(error).message}`, { vm });
    }
  }

  /** Finds out whether a commit that reported an error has taken effect. */
  async #ask(): Promise<boolean> {
    const { storage, clock } = this.#context;
    const { vm, name, epoch, isOver } = this.operation;
    for (;;) {
      const state = await storage.spareDisks.abandon(vm).catch(() => null);
      // A move under a later lock replaces the note of this one.
      if (state !== null && (state.moved?.epoch ?? 0) <= epoch) {
        return movedAt(state, epoch)[this.source.name] === this.id;
      }
      if (isOver()) {
        const text = `It is unknown whether ${name}/${this.source.name} was moved`;
        const hint = advise`${action('GET /v1/objects', { query: { vm: name } })} shows where the complete disk is.`;
        throw new HoldfastError('outcome-unknown', text, { hint });
      }
      await pause(clock, askAgainMs);
    }
  }
}
