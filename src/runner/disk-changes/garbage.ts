// Deletes what moves and changes of disks have left: abandoned targets, and former disks. The holder of the VM's lock does it; if the
// lock is free, any host does, because every step may be repeated.

import type { VmId } from '../../model/ids.ts';
import { allEnded } from '../../model/primitives/all-ended.ts';
import { diskMovesKey, type SpareDisk } from '../../model/storage/disk-move.ts';
import type { BackendOf } from '../backends/backend.ts';
import { moveStateIn, type RunnerContext } from '../context.ts';
import type { LocalVm, LocalVms } from '../local-vms.ts';
import type { Sweepable } from '../operations/sweep.ts';

export class MoveGarbage {
  /** Called for a VM of this host after a sweep, which may have brought an interrupted commit to light. */
  onSwept: (entry: LocalVm) => void = () => {};
  readonly #context: RunnerContext;
  readonly #vms: LocalVms;
  readonly #backendOf: BackendOf;
  readonly #held = new Set<VmId>();

  constructor(context: RunnerContext, vms: LocalVms, backendOf: BackendOf) {
    this.#context = context;
    this.#vms = vms;
    this.#backendOf = backendOf;
  }

  sweeps(): Sweepable[] {
    return [
      {
        name: 'unused-disks',
        key: diskMovesKey,
        intervalMs: 10_000,
        isPending: (vm) => this.#hasSpares(vm),
        finish: (vm) => this.#sweep(vm),
      },
    ];
  }

  /** Keeps this host's sweeps away from the VM's target, until the returned function is called. */
  hold(vm: VmId): () => void {
    this.#held.add(vm);
    return () => void this.#held.delete(vm);
  }

  /** Abandons a move that is under way. `isIdle`: the clients of the images have closed them. */
  async collect(vm: VmId, isIdle = false): Promise<void> {
    const { spareDisks } = this.#context.storage;
    if (!this.#hasSpares(vm)) return;
    const { spares } = await spareDisks.abandon(vm);
    await allEnded(
      spares
        .filter(({ role }) => role === 'garbage')
        .map(async (spare) => {
          await this.remove(vm, spare, isIdle);
          await spareDisks.forget(vm, spare.id);
        }),
    );
  }

  /** The spare must be garbage. */
  remove(vm: VmId, spare: SpareDisk, isIdle: boolean): Promise<void> {
    return this.#backendOf(spare.disk).remove(vm, spare, isIdle);
  }

  #hasSpares(vm: VmId): boolean {
    const { spares } = moveStateIn(this.#context.storage, vm);
    return spares.some(({ role }) => role === 'target' || role === 'garbage');
  }

  async #sweep(vm: VmId): Promise<void> {
    const { self, storage } = this.#context;
    const entry = this.#vms.get(vm);
    if (entry?.operation || entry?.guest?.blockCopy?.last?.isSettled === false) return;
    if (this.#held.has(vm) || (storage.vm(vm)?.lock.holder ?? self) !== self) return;
    await this.collect(vm).finally(() => entry && this.onSwept(entry));
  }
}
