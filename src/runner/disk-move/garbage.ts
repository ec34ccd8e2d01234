// Deletes what moves and changes of disks have left: abandoned targets, and former disks. The holder of the VM's lock does it; if the
// lock is free, any host does, because every step may be repeated.

import type { VmId } from '../../model/ids.ts';
import { diskMovesKey, readMoveState, type SpareDisk } from '../../model/storage/disk-move.ts';
import { isPathDisk, isRbdDisk, runnerService } from '../../model/vm/vm.ts';
import { ImageFence } from '../ceph/image-fence.ts';
import { releaseImage } from '../ceph/image-ownership.ts';
import type { RunnerContext } from '../context.ts';
import type { LocalVm, LocalVms } from '../local-vms.ts';

const sweepIntervalMs = 10_000;

export class MoveGarbage {
  /** Called for a VM of this host after a sweep, which may have brought an interrupted commit to light. */
  onSwept: (entry: LocalVm) => void = () => {};
  readonly #context: RunnerContext;
  readonly #vms: LocalVms;
  readonly #watched = new Set<VmId>();
  readonly #held = new Set<VmId>();

  constructor(context: RunnerContext, vms: LocalVms) {
    this.#context = context;
    this.#vms = vms;
  }

  /** Call it once the guests of an earlier daemon are adopted. */
  start(): void {
    const { storage } = this.#context;
    const watch = (vms?: readonly VmId[]): void => {
      for (const vm of this.#withSpares(vms)) this.#watch(vm);
    };
    storage.watchMetadata(runnerService, watch);
    watch();
  }

  /** Keeps this host's sweeps away from the VM's target, until the returned function is called. */
  hold(vm: VmId): () => void {
    this.#held.add(vm);
    return () => void this.#held.delete(vm);
  }

  /** Abandons a move that is under way. `isIdle`: the clients of the images have closed them. */
  async collect(vm: VmId, isIdle = false): Promise<void> {
    const { spareDisks } = this.#context.storage;
    if (this.#withSpares([vm]).length === 0) return;
    const { spares } = await spareDisks.abandon(vm);
    const results = await Promise.allSettled(
      spares.map(async (spare) => {
        await this.remove(vm, spare, isIdle);
        await spareDisks.forget(vm, spare.id);
      }),
    );
    for (const result of results) if (result.status === 'rejected') throw result.reason;
  }

  /** The spare must be garbage. */
  async remove(vm: VmId, spare: SpareDisk, isIdle: boolean): Promise<void> {
    const { storage, storages, guests, clock, log } = this.#context;
    const { disk, draft, clients = [] } = spare;
    if (isPathDisk(disk)) {
      const path = spare.keepsFile === true ? null : disk.path;
      if (draft !== undefined) await guests.targetFiles?.remove(path, draft);
    } else if (!isRbdDisk(disk)) await storage.spareDisks.removeObject(vm, spare);
    else if (storages.isUndefined(disk.storage)) {
      log.warn(`image ${disk.image} is kept: there is no storage ${disk.storage}`, { vm });
    } else {
      const former = clients.map((it) => (isIdle ? { ...it, state: 'idle' as const } : it));
      await new ImageFence(storages, clock).fence(former);
      await releaseImage(storages.provider(disk.storage), disk, vm);
    }
  }

  #withSpares(vms?: readonly VmId[]): VmId[] {
    const { storage } = this.#context;
    // The scope only sorts the values into the two lists.
    const { values, lastKnown } = storage.getMetadata(runnerService, diskMovesKey, vms);
    return [...values, ...lastKnown]
      .filter(({ value }) => readMoveState(value).spares.length > 0)
      .map(({ vm }) => vm);
  }

  #watch(vm: VmId): void {
    if (this.#watched.has(vm)) return;
    this.#watched.add(vm);
    this.#context.clock.after(sweepIntervalMs, () => void this.#sweep(vm));
  }

  async #sweep(vm: VmId): Promise<void> {
    const { self, storage, log } = this.#context;
    if (this.#vms.isClosed) return;
    const entry = this.#vms.get(vm);
    const isBusy = entry?.isMovingDisk === true || entry?.guest?.mirror?.last?.isSettled === false;
    if (!isBusy && !this.#held.has(vm) && (storage.vm(vm)?.lock.holder ?? self) === self) {
      await this.collect(vm).catch((error: unknown) => {
        log.debug(`what a disk move has left is not removed yet: ${String(error)}`, { vm });
      });
      if (entry !== undefined) this.onSwept(entry);
    }
    this.#watched.delete(vm);
    if (this.#withSpares([vm]).length > 0) this.#watch(vm);
  }
}
