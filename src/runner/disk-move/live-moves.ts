// Copies disks of this host's guests to other storage, and resolves the moves that an earlier daemon has left. The safety
// argument is in docs/internals/protocols/disk-move.md.

import { asHoldfastError, HoldfastError, ifError, isError } from '../../model/errors.ts';
import { limits } from '../../model/limits.ts';
import { movedAt } from '../../model/storage/disk-move.ts';
import { hardDisks } from '../../model/vm/vm.ts';
import { pause } from '../../ports/clock.ts';
import type { BlockCopy, BlockCopyTarget } from '../../ports/hypervisor/block-copy.ts';
import type { OpenDisks } from '../../storage/api/storage.ts';
import { waitsForCeph } from '../ceph/stall.ts';
import type { RunnerContext } from '../context.ts';
import type { DiskParts } from '../disk-changes/parts.ts';
import { killUnable } from '../kills.ts';
import type { LocalVm } from '../local-vms.ts';
import { hasEnded, type RunningGuest } from '../operations/held.ts';
import { settleTimeout } from '../settle-timeout.ts';
import { closeRelays } from '../teardown.ts';
import { type CopyPace, copyPace } from './copy-pace.ts';
import type { Move } from './move.ts';

const pollMs = 200;

interface CopyingGuest extends RunningGuest {
  readonly blockCopy: BlockCopy;
}

/** QEMU is busy, and is asked again. */
const ifBusy = ifError('timeout', null);

export class LiveMoves {
  readonly #context: RunnerContext;
  readonly #parts: DiskParts;

  constructor(context: RunnerContext, parts: DiskParts) {
    this.#context = context;
    this.#parts = parts;
  }

  /** Resolves with whether the disk has moved. */
  async run(move: Move, running: CopyingGuest): Promise<boolean> {
    await this.#copyAndCommit(move, running).catch(move.fail);
    return move.target !== null && this.#finish(move, running);
  }

  /** Opens the disks of an adopted guest with `open`, as the record names them once no commit can be on its way. */
  async reopen(
    entry: LocalVm,
    blockCopy: BlockCopy,
    open: () => Promise<OpenDisks>,
  ): Promise<OpenDisks> {
    const { storage } = this.#context;
    const ids = movedAt(await storage.spareDisks.abandon(entry.vm), entry.epoch);
    entry.spec = null;
    const disks = await open();
    try {
      const exports = disks.disks.filter(({ name }) => ids[name] !== undefined);
      for (const disk of hardDisks(storage.vm(entry.vm)?.spec.disks ?? [])) {
        const id = ids[disk.name];
        if (id === undefined) continue;
        const onError = (error: HoldfastError) => this.#kill(entry, error);
        const relayed = await this.#parts.backendOf(disk).relay?.(entry, { id }, onError);
        if (relayed !== undefined) exports.push(relayed);
      }
      await blockCopy.reconnect(exports);
    } catch (error) {
      await Promise.all([closeRelays(entry), disks.close()]);
      throw error;
    }
    // Not awaited: QEMU answers only once a paused guest has been resumed.
    const { last } = blockCopy;
    void this.#settle(entry, blockCopy, last !== null && ids[last.disk] === last.id);
    return disks;
  }

  async #copyAndCommit(move: Move, running: CopyingGuest): Promise<void> {
    const { storage, clock } = this.#context;
    const { backendOf } = this.#parts;
    const { blockBytes } = limits;
    const sizeBytes = await running.blockCopy.sizeOf(move.source.name);
    if (!('path' in move.to) && sizeBytes % blockBytes !== 0) {
      const hint = 'Move it while the VM is off; it is then rounded up.';
      throw new HoldfastError('bad-request', `its size is not a multiple of ${blockBytes} bytes`, {
        hint,
      });
    }
    const spare = await move.createTarget(backendOf, sizeBytes);
    if (spare.draft !== undefined)
      await this.#parts.pathFence.addDisk(running.entry, {
        name: move.source.name,
        path: spare.draft,
      });
    const target = await backendOf(spare.disk).openForGuest(running, spare, (error) => {
      if (move.mayBeCommitted) this.#kill(running.entry, error);
      else move.fail(error);
    });
    const scanned = running.blockCopy.skipsHoles ? running.disks.growable(move.source.name) : null;
    // The target is open already, so this does not meter the guest's writes to it.
    const release =
      spare.object && storage.space.reserve({ objects: [spare.object.id] }, move.fail);
    const pace = spare.object && copyPace(storage.space, clock, spare.object.id);
    scanned?.setScanned(true);
    await this.#copy(move, running, target, pace).finally(() => {
      release?.();
      scanned?.setScanned(false);
    });
    move.assertWanted();
    await running.blockCopy.hold();
    await move.commit();
  }

  async #copy(
    move: Move,
    { entry, blockCopy }: CopyingGuest,
    target: BlockCopyTarget,
    pace: CopyPace | undefined,
  ): Promise<void> {
    move.assertWanted();
    await blockCopy.start(move.source.name, move.id, target, pace?.(0));
    for (let isReady = false; !isReady;) {
      await pause(this.#context.clock, pollMs);
      move.assertWanted();
      const progress = await blockCopy.progress().catch(ifBusy);
      if (progress === null) continue;
      move.operation.report(progress.copiedBytes, progress.totalBytes);
      // The guest is about to be held, and must not wait for a limit then.
      const limit = progress.isReady ? null : pace?.(progress.copiedBytes);
      const isSet =
        pace === undefined || (await blockCopy.limit(limit ?? null).catch(ifBusy)) !== null;
      isReady = progress.isReady && isSet && !waitsForCeph(this.#context, entry);
    }
  }

  /** Lets the guest continue on the side that the record names, and removes the other. Returns whether it has moved. */
  async #finish(move: Move, { entry, blockCopy, disks }: CopyingGuest): Promise<boolean> {
    const { vms, garbage, backendOf } = this.#parts;
    const isCommitted = await move.isCommitted();
    entry.spec = null;
    vms.changed(entry);
    const isSettled = await this.#settle(entry, blockCopy, isCommitted);
    if (vms.isClosed) return isCommitted;
    await move.removeUnused(garbage, async (unused) => {
      // A relay is known by its move, and a disk has had at most one before this move.
      const isUnused = (id: string) => (id === move.id) !== isCommitted;
      await backendOf(unused).closeForGuest?.({ entry, disks }, isUnused);
      return isSettled && isCommitted;
    });
    return isCommitted;
  }

  /** Never rejects. False: the guest has ended, or is left to the next daemon. */
  async #settle(entry: LocalVm, blockCopy: BlockCopy, isCommitted: boolean): Promise<boolean> {
    const { clock } = this.#context;
    const hasTimedOut = settleTimeout(this.#context, entry);
    while (!this.#parts.vms.isClosed && entry.guest !== null && entry.guest.state !== 'exited') {
      try {
        await blockCopy.settle(isCommitted ? 'target' : 'source');
        return true;
      } catch (error) {
        if (isError(error, 'conflict') || (await hasTimedOut())) {
          this.#kill(entry, asHoldfastError(error));
          return false;
        }
      }
      await pause(clock, pollMs);
    }
    return false;
  }

  #kill(entry: LocalVm, { message }: HoldfastError): void {
    if (hasEnded(this.#parts.vms, entry)) return;
    killUnable(
      this.#parts.teardown,
      entry,
      'storage',
      `a disk has failed during or after its move: ${message}`,
    );
  }
}
