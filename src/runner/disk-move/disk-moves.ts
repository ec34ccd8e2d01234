// Moves disks of this host's guests to other storage, and resolves the moves that an earlier daemon has left. The safety
// argument is in docs/internals/protocols/disk-move.md.

import { asHoldfastError, HoldfastError, isError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import { limits } from '../../model/limits.ts';
import type { Control } from '../../model/operations/control.ts';
import {
  destinationText,
  locationOf,
  type MoveDestination,
  type MoveState,
  movedAt,
  type SpareDisk,
} from '../../model/storage/disk-move.ts';
import { isFirmwareState } from '../../model/vm/firmware.ts';
import { imageNameOf } from '../../model/vm/rbd-disk.ts';
import { type DiskSpec, isObjectDisk, isRbdDisk, rbdDisks } from '../../model/vm/vm.ts';
import { pause } from '../../ports/clock.ts';
import type { DiskMirror, MirrorTarget } from '../../ports/hypervisor/disk-mirror.ts';
import type { OpenDisks } from '../../storage/api/storage.ts';
import type { DiskMoveOrder, DiskMover } from '../api.ts';
import type { ImageWriters } from '../ceph/image-writers.ts';
import type { RunnerContext } from '../context.ts';
import type { LocalVm, LocalVms } from '../local-vms.ts';
import { explained } from '../operations/explained.ts';
import { hasEnded, type Operation, type RunningGuest } from '../operations/held.ts';
import type { Operations } from '../operations/operations.ts';
import { closeRelays, type Teardown } from '../teardown.ts';
import type { MoveGarbage } from './garbage.ts';
import { openRelay } from './relays.ts';

const pollMs = 200;
/** A guest whose mirror cannot be ended for so long is killed. */
const settleTimeoutMs = 60_000;

interface Parts {
  readonly vms: LocalVms;
  readonly operations: Operations;
  readonly writers: ImageWriters;
  readonly teardown: Teardown;
  readonly garbage: MoveGarbage;
}

interface Move {
  readonly id: string;
  readonly operation: Operation;
  readonly entry: LocalVm;
  readonly mirror: DiskMirror;
  readonly disks: OpenDisks;
  readonly source: DiskSpec;
  readonly to: MoveDestination;
  readonly assertShared: (file: string) => Promise<void>;
  /** Null until the record may name it. */
  target: SpareDisk | null;
  /** Why the move must not be committed. */
  failure: HoldfastError | null;
  /** The commit may have been sent, and is not known to have failed. */
  mayBeCommitted: boolean;
}

export class DiskMoves implements DiskMover {
  readonly #context: RunnerContext;
  readonly #parts: Parts;

  constructor(context: RunnerContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
  }

  check(vm: VmId, disk: string, to: MoveDestination): void {
    this.#context.requireLevel(2, 'Moving a disk');
    try {
      this.#source(vm, disk, to);
    } catch (error) {
      throw explained(error, `Cannot move ${this.#context.storage.vm(vm)?.name ?? vm}/${disk}`);
    }
  }

  async move(vm: VmId, order: DiskMoveOrder, control: Control): Promise<void> {
    const what = `${this.#context.storage.vm(vm)?.name ?? vm}/${order.disk}`;
    const run = (operation: Operation) => this.#run(this.#plan(operation, order));
    const failure = await this.#parts.operations
      .run(vm, 'diskMove', control, run)
      .catch((error: unknown) =>
        isError(error, 'outcome-unknown') ? error : explained(error, `Cannot move ${what}`),
      );
    if (failure !== null) throw failure;
  }

  collect(vm: VmId): Promise<void> {
    return this.#parts.garbage.collect(vm);
  }

  /** Opens the disks of an adopted guest with `open`, as the record names them once no commit can be on its way. */
  async reopen(
    entry: LocalVm,
    mirror: DiskMirror,
    open: () => Promise<OpenDisks>,
  ): Promise<OpenDisks> {
    const { storage } = this.#context;
    const ids = movedAt(await storage.spareDisks.abandon(entry.vm), entry.epoch);
    entry.spec = null;
    const disks = await open();
    try {
      const exports = disks.disks.filter(({ name }) => ids[name] !== undefined);
      for (const disk of rbdDisks(storage.vm(entry.vm)?.spec.disks ?? [])) {
        const id = ids[disk.name];
        if (id === undefined) continue;
        const onError = (error: HoldfastError) => this.#kill(entry, error);
        const { writers } = this.#parts;
        exports.push(await openRelay(this.#context, writers, entry, { id, disk }, onError));
      }
      await mirror.reconnect(exports);
    } catch (error) {
      await Promise.all([closeRelays(entry), disks.close()]);
      throw error;
    }
    // Not awaited: QEMU answers only once a paused guest has been resumed.
    const { last } = mirror;
    void this.#settle(entry, mirror, last !== null && ids[last.disk] === last.id);
    return disks;
  }

  #source(vm: VmId, name: string, to: MoveDestination): DiskSpec {
    const { storage, storages } = this.#context;
    const view = storage.vm(vm);
    if (view === null) throw new HoldfastError('unknown-vm', 'the VM was removed');
    const source = view.spec.disks.find((one) => one.name === name);
    if (source === undefined) throw refuse('bad-request', 'there is no such disk');
    if (locationOf(source) === destinationText(to)) {
      throw refuse('bad-request', `it is in ${destinationText(to)} already`);
    }
    if (isFirmwareState(source)) {
      throw refuse(
        'bad-request',
        'the state of the firmware and the TPM stays in the built-in store',
      );
    }
    if (isObjectDisk(source) && (source.media === 'cdrom' || source.required === false)) {
      throw refuse('bad-request', 'a CD-ROM or an optional disk stays in the built-in store');
    }
    if (view.spec.snapshots !== undefined) throw refuse('conflict', 'the VM has snapshots');
    if ('storage' in to) storages.access(to.storage); // throws if there is none
    return source;
  }

  #plan(operation: Operation, { disk, to, assertShared }: DiskMoveOrder): Move {
    const { self, storage, guests } = this.#context;
    const source = this.#source(operation.vm, disk, to);
    const view = storage.vm(operation.vm);
    const { entry, guest, disks } = operation.running as RunningGuest;
    const { mirror } = guest;
    if (mirror === undefined || ('path' in to && guests.targetFiles === undefined)) {
      throw refuse('conflict', `the guests of ${self} do not support that`);
    }
    if (view?.detached.includes(disk) !== false)
      throw refuse('conflict', 'the VM is waiting for it');
    // Each move that has named its target has raised the revision.
    const id = view.revision.toString(36);
    const state = { target: null, failure: null, mayBeCommitted: false };
    return { id, operation, entry, mirror, disks, source, to, assertShared, ...state };
  }

  /** Resolves with why the disk was not moved; null if it was. */
  async #run(move: Move): Promise<HoldfastError | null> {
    const { emit } = this.#context;
    const { entry, source, to } = move;
    const what = `${entry.name}/${source.name}`;
    const details = { disk: source.name, from: locationOf(source), to: destinationText(to) };
    const route = `from ${details.from} to ${details.to}`;
    emit('vm.diskMoving', `Moving ${what} ${route}`, entry, details);
    await this.#copyAndCommit(move).catch((error: unknown) => {
      move.failure ??= asHoldfastError(error);
    });
    if (await this.#finish(move)) {
      emit('vm.diskMoved', `Moved ${what} ${route}`, entry, details);
      return null;
    }
    const { code, message, todo } =
      move.failure ?? new HoldfastError('conflict', 'it was abandoned');
    const text = `${what} was not moved ${route}: ${message}`;
    emit('vm.diskMoveFailed', text, entry, details);
    return new HoldfastError(code, text, { todo });
  }

  async #copyAndCommit(move: Move): Promise<void> {
    const { storage, clock } = this.#context;
    const { id, entry, mirror, source } = move;
    const target = await this.#createTarget(move);
    this.#assertWanted(move);
    await mirror.start(source.name, id, target);
    for (let isReady = false; !isReady; ) {
      await pause(clock, pollMs);
      this.#assertWanted(move);
      const progress = await mirror.progress().catch((error: unknown) => {
        if (isError(error, 'timeout')) return null; // QEMU is busy
        throw error;
      });
      if (progress !== null) move.operation.report(progress.copiedBytes, progress.totalBytes);
      isReady = progress?.isReady === true;
    }
    this.#assertWanted(move);
    await mirror.hold();
    this.#assertWanted(move);
    move.operation.commit();
    move.mayBeCommitted = true;
    await storage.spareDisks.commit(entry.vm, entry.epoch, id);
  }

  async #createTarget(move: Move): Promise<MirrorTarget> {
    const { storage, storages, guests } = this.#context;
    const { id, entry, source, to } = move;
    const { name } = source;
    const { blockBytes } = limits;
    const sizeBytes = await move.mirror.sizeOf(name);
    if (!('path' in to) && sizeBytes % blockBytes !== 0) {
      throw new HoldfastError('bad-request', `its size is not a multiple of ${blockBytes} bytes`);
    }
    const add = (spare: Pick<SpareDisk, 'disk' | 'draft'>) =>
      storage.spareDisks.add(entry.vm, entry.epoch, { id, role: 'target', ...spare }, (named) => {
        move.target = named;
      });
    const onError = (error: HoldfastError): void => {
      if (move.mayBeCommitted) this.#kill(entry, error);
      else move.failure ??= error;
    };
    if ('path' in to) {
      const draft = `${to.path}.holdfast-${entry.vm}-${id}`;
      await add({ disk: { name, path: to.path, format: 'raw' }, draft });
      await guests.targetFiles?.create(to.path, draft, sizeBytes);
      await move.assertShared(draft);
      return { path: draft };
    }
    if ('storage' in to) {
      // A new name each time, so that a late removal never hits a later image.
      const disk = { name, ...to, image: `${imageNameOf(entry.vm, name)}-${id}`, sizeBytes };
      await add({ disk });
      await storages.provider(to.storage).create(disk.image, sizeBytes);
      return openRelay(this.#context, this.#parts.writers, entry, { id, disk }, onError);
    }
    await add({ disk: { name, sizeBytes, policy: to.policy } });
    const onWritesLost = () => onError(new HoldfastError('disk-error', `${name} has lost writes`));
    return move.disks.openSpare(move.target as SpareDisk, onWritesLost);
  }

  #assertWanted({ operation, failure }: Move): void {
    if (failure !== null) throw failure;
    operation.assertWanted();
  }

  /** Lets the guest continue on the side that the record names, and removes the other. Returns whether it has moved. */
  async #finish(move: Move): Promise<boolean> {
    const { vms } = this.#parts;
    const { id, entry, mirror, source, target } = move;
    if (target === null) return false;
    const wasCommitSent = move.mayBeCommitted;
    const isCommitted = move.mayBeCommitted && (move.failure === null || (await this.#ask(move)));
    move.mayBeCommitted = isCommitted;
    entry.spec = null;
    vms.changed(entry);
    const isSettled = await this.#settle(entry, mirror, isCommitted);
    if (vms.isClosed) return isCommitted;
    const unused = isCommitted ? source : target.disk;
    try {
      if (isObjectDisk(unused)) await move.disks.closeDisk(unused.name);
      // A relay is known by its move, and a disk has had at most one before this move.
      const isUnused = (key: string, disk: string) =>
        disk === source.name && (key === id) !== isCommitted;
      if (isRbdDisk(unused)) await closeRelays(entry, isUnused);
      if (!isCommitted) await this.#context.storage.spareDisks.abandon(entry.vm);
      await this.#parts.garbage.collect(entry.vm, isSettled && isCommitted);
      // Another host may have collected the target before this one had created it.
      if (!wasCommitSent) await this.#parts.garbage.remove(entry.vm, target, false);
    } catch (error) {
      const text = `${entry.name}: the unused copy of ${source.name} will be removed later`;
      this.#context.log.warn(`${text}: ${asHoldfastError(error).message}`, { vm: entry.vm });
    }
    return isCommitted;
  }

  /** Finds out whether a commit that reported an error has taken effect. The guest's processors stay stopped. */
  async #ask({ id, entry, source }: Move): Promise<boolean> {
    const { storage, clock } = this.#context;
    for (;;) {
      const state: MoveState | null = await storage.spareDisks.abandon(entry.vm).catch(() => null);
      // A move under a later guest replaces the note of this one.
      if (state !== null && (state.moved?.epoch ?? 0) <= entry.epoch) {
        return movedAt(state, entry.epoch)[source.name] === id;
      }
      if (hasEnded(this.#parts.vms, entry)) {
        const text = `It is unknown whether ${entry.name}/${source.name} was moved`;
        const todo = `\`holdfast disk list ${entry.name}\` shows where the complete disk is.`;
        throw new HoldfastError('outcome-unknown', text, { todo });
      }
      await pause(clock, pollMs);
    }
  }

  /** Never rejects. False: the guest has ended, or is left to the next daemon. */
  async #settle(entry: LocalVm, mirror: DiskMirror, isCommitted: boolean): Promise<boolean> {
    const { clock } = this.#context;
    let sinceMs = clock.now();
    while (!this.#parts.vms.isClosed && entry.guest !== null && entry.guest.state !== 'exited') {
      try {
        await mirror.settle(isCommitted ? 'target' : 'source');
        return true;
      } catch (error) {
        if (entry.guest?.state === 'paused') sinceMs = clock.now();
        if (isError(error, 'conflict') || clock.now() - sinceMs > settleTimeoutMs) {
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
    const text = `VM ${entry.name} was killed: a disk has failed during or after its move: ${message}`;
    this.#context.emit('vm.exited', text, entry);
    this.#parts.teardown.crashed(entry);
  }
}

function refuse(code: 'conflict' | 'bad-request', why: string): HoldfastError {
  return new HoldfastError(code, why, { todo: '' });
}
