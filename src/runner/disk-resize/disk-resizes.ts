// Decides under which lock a disk grows: that of this host's guest, or one that is taken for the purpose while the VM is
// off. Also settles the resizes that a failure has interrupted.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import {
  type DiskResized,
  diskResizeKey,
  type SizeChange,
} from '../../model/storage/disk-resize.ts';
import { imagesOf, isRbdDisk, runnerService } from '../../model/vm/vm.ts';
import type { GrowableDisk } from '../../storage/api/disk-sizes.ts';
import type { OpenDisks } from '../../storage/api/storage.ts';
import type { ImageWriters } from '../ceph/image-writers.ts';
import type { RunnerContext } from '../context.ts';
import type { LocalVm, LocalVms } from '../local-vms.ts';
import { ImageGrowth } from './image-growth.ts';
import { pendingResize, Resizer } from './resizer.ts';

const sweepIntervalMs = 3000;

type Work<Result> = (resizer: Resizer) => Promise<Result>;

export class DiskResizes {
  readonly #context: RunnerContext;
  readonly #vms: LocalVms;
  readonly #writers: ImageWriters;
  readonly #images: ImageGrowth;
  readonly #watched = new Set<VmId>();
  /** The disks that are open for each powered-off VM whose lock this holds or is taking. */
  readonly #offline = new Map<VmId, Map<string, OpenDisks>>();

  constructor(context: RunnerContext, vms: LocalVms, writers: ImageWriters) {
    this.#context = context;
    this.#vms = vms;
    this.#writers = writers;
    this.#images = new ImageGrowth(context, writers);
  }

  /** Call it once the guests of an earlier daemon are adopted. */
  start(): void {
    const { storage, kind } = this.#context;
    storage.onLease({
      extended() {},
      lapsed() {}, // the disk waits until the lease is valid again
      regained() {},
      lost: (vm) => void this.#closeOffline(vm),
    });
    if (kind === 'witness') return;
    const watch = (vms?: readonly VmId[]): void => {
      const { values, lastKnown } = storage.getMetadata(runnerService, diskResizeKey, vms);
      for (const { vm } of [...values, ...lastKnown]) this.#watch(vm);
    };
    storage.watchMetadata(runnerService, watch);
    watch();
  }

  /** The VM must run on this host, or be off. */
  resize(vm: VmId, disk: string, change: SizeChange): Promise<DiskResized> {
    this.#context.requireLevel(2, 'Resizing a disk');
    return this.#locked(vm, disk, (resizer) => resizer.resize(disk, change));
  }

  async #locked<Result>(vm: VmId, disk: string, work: Work<Result>): Promise<Result> {
    const entry = this.#vms.get(vm);
    return entry === undefined ? this.#whileOff(vm, disk, work) : this.#whileRunning(entry, work);
  }

  async #whileRunning<Result>(entry: LocalVm, work: Work<Result>): Promise<Result> {
    const { guest, disks, vm, name, epoch } = entry;
    const obstacle = this.#obstacle(entry);
    if (obstacle !== null || guest === null || disks === null) {
      const text = `Cannot resize a disk of VM ${name} now: ${obstacle ?? 'it waits for its disks'}`;
      throw new HoldfastError('conflict', text, { todo: 'Try again when that has ended.' });
    }
    entry.isResizingDisk = true;
    try {
      return await work(
        new Resizer(this.#context, this.#images, {
          ...{ locked: { vm, name, epoch }, guest },
          async object(disk) {
            if (entry.disks !== disks)
              throw new HoldfastError('not-running', `VM ${name} has stopped`);
            return growable(disks, name, disk);
          },
          isRelayed: (disk) => [...entry.relays.values()].some((relay) => relay.disk === disk),
        }),
      );
    } finally {
      entry.isResizingDisk = false;
    }
  }

  #obstacle(entry: LocalVm): string | null {
    const { storage, storages } = this.#context;
    const { life, guest, migratingTo } = entry;
    if (entry.isResizingDisk) return 'another resize is in progress';
    if (migratingTo !== null) return `it is migrating to ${migratingTo}`;
    if (entry.isMovingDisk || guest?.mirror?.last?.isSettled === false)
      return entry.diskWork ?? 'a disk is being moved, added or removed';
    if (!life.is('running')) return `it is ${life.state}`;
    if (entry.isLost || guest?.state !== 'running') return 'it is paused';
    // QEMU drains a disk to resize it, and would answer nobody until Ceph is back.
    const problem = storages.problemOf(imagesOf(storage.vm(entry.vm)?.spec.disks ?? []));
    return problem === null ? null : 'it waits for Ceph';
  }

  async #whileOff<Result>(vm: VmId, disk: string, work: Work<Result>): Promise<Result> {
    const { storage, log } = this.#context;
    const name = storage.vm(vm)?.name ?? vm;
    if (this.#offline.has(vm)) {
      throw new HoldfastError('conflict', `Another resize of VM ${name} is in progress`);
    }
    const open = new Map<string, OpenDisks>();
    this.#offline.set(vm, open);
    try {
      const epoch = await storage.lock(vm, { use: 'serve' });
      const locked = { vm, name, epoch };
      const object = async (disk: string): Promise<GrowableDisk> => {
        const socket = this.#context.socketPath(vm, `r${disk}`);
        const request = { epoch, guestRuns: false, onWritesLost: () => {} };
        const only = { disk, socket, readOnly: true };
        const disks = open.get(disk) ?? (await storage.openDisks(vm, { ...request, only }));
        open.set(disk, disks);
        return growable(disks, name, disk);
      };
      try {
        const spec = storage.vm(vm)?.spec.disks.find((one) => one.name === disk);
        // A former guest may have a resize on its way.
        if (spec !== undefined && isRbdDisk(spec)) await this.#writers.fenceFormer(locked);
        const holder = { locked, guest: null, object, isRelayed: () => false };
        return await work(new Resizer(this.#context, this.#images, holder));
      } finally {
        await this.#closeOffline(vm);
        await storage.unlock(vm, epoch).catch((error: unknown) => {
          log.warn(`the lock of ${name} will be released later: ${asHoldfastError(error).message}`);
        });
      }
    } finally {
      this.#offline.delete(vm);
    }
  }

  async #closeOffline(vm: VmId): Promise<void> {
    const open = [...(this.#offline.get(vm)?.values() ?? [])];
    await Promise.allSettled(open.map((disks) => disks.close()));
  }

  #watch(vm: VmId): void {
    if (this.#watched.has(vm)) return;
    this.#watched.add(vm);
    this.#context.clock.after(sweepIntervalMs, () => void this.#sweep(vm));
  }

  async #sweep(vm: VmId): Promise<void> {
    const { storage, log } = this.#context;
    if (this.#vms.isClosed) return;
    await this.#settle(vm).catch((error: unknown) => {
      log.debug(`an interrupted resize is not settled yet: ${String(error)}`, { vm });
    });
    this.#watched.delete(vm);
    if (pendingResize(storage, vm) !== null) this.#watch(vm);
  }

  async #settle(vm: VmId): Promise<void> {
    const { storage } = this.#context;
    const seen = pendingResize(storage, vm);
    if (seen === null || this.#vms.isIncoming(vm)) return;
    if (!this.#vms.has(vm)) {
      // Taking the lock would get in the way of a start, so it is taken only if there is work to do.
      if (storage.vm(vm)?.accessible.accessible !== true) return;
      const { remainingMs, isProtected } = await storage.lockStatus(vm);
      if (remainingMs > 0 || isProtected) return;
    }
    await this.#locked(vm, seen.disk, async (resizer) => {
      const pending = pendingResize(storage, vm);
      if (pending !== null) await resizer.settle(pending);
    });
  }
}

function growable(disks: OpenDisks, vm: string, name: string): GrowableDisk {
  const disk = disks.growable(name);
  if (disk !== null) return disk;
  throw new HoldfastError('inaccessible', `${vm}/${name} is not open: it is not accessible`);
}
