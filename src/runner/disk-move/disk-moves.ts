// Checks a request to move a disk to other storage, and has it carried out with the VM's guest or without one.

import { HoldfastError, isError, reworded } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import type { Control } from '../../model/operations/control.ts';
import {
  destinationText,
  locationOf,
  type MoveDestination,
} from '../../model/storage/disk-move.ts';
import { isFirmwareState } from '../../model/vm/firmware.ts';
import { type DiskSpec, isObjectDisk } from '../../model/vm/vm.ts';
import type { BlockCopy } from '../../ports/hypervisor/block-copy.ts';
import type { DiskMoveOrder, DiskMover } from '../api.ts';
import type { RunnerContext } from '../context.ts';
import type { DiskParts } from '../disk-changes/parts.ts';
import { explained } from '../operations/explained.ts';
import { type Operation } from '../operations/held.ts';
import { LiveMoves } from './live-moves.ts';
import { Move } from './move.ts';
import { moveOffline } from './offline-move.ts';

export class DiskMoves implements DiskMover {
  readonly #context: RunnerContext;
  readonly #parts: DiskParts;
  readonly #live: LiveMoves;

  constructor(context: RunnerContext, parts: DiskParts) {
    this.#context = context;
    this.#parts = parts;
    this.#live = new LiveMoves(context, parts);
  }

  check(vm: VmId, disk: string, to: MoveDestination): void {
    try {
      this.#source(vm, disk, to);
    } catch (error) {
      throw explained(error, `Cannot move ${this.#context.storage.vm(vm)?.name ?? vm}/${disk}`);
    }
  }

  async move(vm: VmId, order: DiskMoveOrder, control: Control): Promise<void> {
    const what = `${this.#context.storage.vm(vm)?.name ?? vm}/${order.disk}`;
    const run = (operation: Operation) => {
      const move = this.#plan(operation, order);
      return this.#run(move).finally(() => move.endReservation());
    };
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

  readonly reopen: LiveMoves['reopen'] = (...adopted) => this.#live.reopen(...adopted);

  #source(vm: VmId, name: string, to: MoveDestination): DiskSpec {
    const { storage, cephPools } = this.#context;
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
    if ('storage' in to) cephPools.access(to.storage); // throws if there is none
    return source;
  }

  #plan(operation: Operation, order: DiskMoveOrder): Move {
    const { self, storage, guests } = this.#context;
    const { vm, running } = operation;
    const source = this.#source(vm, order.disk, order.to);
    const canCopy = running === null || running.guest.blockCopy !== undefined;
    if (!canCopy || ('path' in order.to && guests.targetFiles === undefined)) {
      throw refuse('conflict', `the guests of ${self} do not support that`);
    }
    if (running !== null && storage.vm(vm)?.detached.includes(order.disk) !== false) {
      throw refuse('conflict', 'the VM is waiting for it');
    }
    return new Move(this.#context, operation, source, order);
  }

  /** Resolves with why the disk was not moved; null if it was. */
  async #run(move: Move): Promise<HoldfastError | null> {
    const { emit } = this.#context;
    const { source, to } = move;
    const { vm, name, running } = move.operation;
    const what = `${name}/${source.name}`;
    const details = { disk: source.name, from: locationOf(source), to: destinationText(to) };
    const route = `from ${details.from} to ${details.to}`;
    emit('vm.diskMoving', `Moving ${what} ${route}`, { vm, name }, details);
    const hasMoved = await (running === null
      ? moveOffline(this.#context, this.#parts, move)
      : this.#live.run(move, { ...running, blockCopy: running.guest.blockCopy as BlockCopy }));
    if (hasMoved) {
      emit('vm.diskMoved', `Moved ${what} ${route}`, { vm, name }, details);
      return null;
    }
    const cause = move.failure ?? new HoldfastError('conflict', 'it was abandoned');
    const failure = reworded(cause, (why) => `${what} was not moved ${route}: ${why}`);
    emit('vm.diskMoveFailed', failure.message, { vm, name }, details, failure.subjects);
    return failure;
  }
}

function refuse(code: 'conflict' | 'bad-request', why: string): HoldfastError {
  return new HoldfastError(code, why, { hint: '' });
}
