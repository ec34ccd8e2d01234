// The steps that grow one disk, for the holder of its VM's lock. The disk's own size decides; the VM's definition and its
// guest follow. See docs/internals/protocols/disk-resize.md.

import { asHoldfastError, HoldfastError, ifError, isError } from '../../model/errors.ts';
import { action, advise } from '../../model/facts/action.ts';
import { hasDefect } from '../../model/qemu/defects.ts';
import { isRelease } from '../../model/qemu/version.ts';
import { formatSize } from '../../model/quantities.ts';
import { assertNotReverting, layersOf } from '../../model/snapshots/chain.ts';
import { withDisksNoted } from '../../model/snapshots/disk-history.ts';
import { withSize } from '../../model/snapshots/edits.ts';
import {
  diskResizeKey,
  grownSize,
  type PendingResize,
  type SizeChange,
} from '../../model/storage/disk-resize.ts';
import {
  type DiskSpec,
  isPathDisk,
  isRemovedDisk,
  isScratch,
  runnerService,
} from '../../model/vm/vm.ts';
import type { DiskResized } from '../../schema/storage/disk.ts';
import type { BackendOf, DiskHolder } from '../backends/backend.ts';
import type { RunnerContext } from '../context.ts';
import { pendingResize } from '../operations/readiness.ts';
import { growChain, prepareChainGrowth } from '../snapshots/growth.ts';
import type { SnapshotVm } from '../snapshots/participant.ts';

interface Holder extends DiskHolder {
  readonly locked: SnapshotVm;
}

export class Resizer {
  readonly #context: RunnerContext;
  readonly #backendOf: BackendOf;
  readonly #holder: Holder;
  #needsRestart = false;
  /** The project whose quota has allowed the size. */
  #project: string | undefined;
  #endReservation = (): void => {};

  constructor(context: RunnerContext, backendOf: BackendOf, holder: Holder) {
    this.#context = context;
    this.#backendOf = backendOf;
    this.#holder = holder;
  }

  resize(name: string, change: SizeChange): Promise<DiskResized> {
    return this.#resize(name, change).finally(() => this.#endReservation());
  }

  async #resize(name: string, change: SizeChange): Promise<DiskResized> {
    const { storage } = this.#context;
    const { locked } = this.#holder;
    const earlier = pendingResize(storage, locked.vm);
    if (earlier !== null) await this.settle(earlier);
    const disk = this.#disk(name);
    if (disk === undefined) throw this.#refused(name, 'there is no such disk');
    if (isRemovedDisk(disk)) throw this.#refused(name, 'it was removed meanwhile');
    const version = this.#holder.guest?.qemuVersion;
    if (isRelease(version) && hasDefect(version, 'resize-deadlock')) {
      throw this.#refused(
        name,
        `its QEMU ${version} would hang. Migrate the VM into a newer one, or stop it`,
      );
    }
    const { spec } = locked.objects;
    if (spec.snapshots !== undefined && !isScratch(disk)) {
      assertNotReverting(spec);
      await locked.objects.edit(withDisksNoted);
    }
    if (!isPathDisk(disk) && layersOf(spec, name).length > 0)
      return this.#resizeChain(name, disk.sizeBytes, change);
    const backend = this.#backendOf(disk);
    const fromBytes = (await backend.size(this.#holder)).sizeBytes;
    const sizeBytes = await this.#reserve(name, fromBytes, change);
    const result = { disk: name, fromBytes, sizeBytes, needsRestart: false };
    if (isPathDisk(disk)) {
      if (sizeBytes === fromBytes) return result;
      await backend.grow(this.#holder, sizeBytes, async () => {});
      this.#emit(name, fromBytes, sizeBytes);
      return result;
    }
    // The definition of an image that was grown with Ceph's own tools is behind.
    if (sizeBytes === fromBytes && disk.sizeBytes === sizeBytes) return result;
    let pending: PendingResize | null = null;
    const announce = async (client?: string): Promise<void> => {
      const value = client === undefined ? { disk: name } : { disk: name, client };
      const condition = { heldAtEpoch: locked.epoch, expected: null };
      await storage.setMetadata(locked.vm, runnerService, diskResizeKey, value, condition);
      pending = value;
      if (this.#hasChangedProject()) throw this.#projectChanged(name);
    };
    const failure = await backend
      .grow(this.#holder, sizeBytes, announce)
      .then(() => null, asHoldfastError);
    if (pending === null) throw asHoldfastError(failure);
    const settledBytes = await this.settle(pending).catch((error: unknown) => {
      throw this.#unfinished(name, failure, asHoldfastError(error));
    });
    if (failure !== null && settledBytes < sizeBytes) throw failure;
    return { ...result, needsRestart: this.#needsRestart };
  }

  /** The announcement is the commit point: whoever settles it gives the top layer that size. */
  async #resizeChain(disk: string, fromBytes: number, change: SizeChange): Promise<DiskResized> {
    const { storage } = this.#context;
    const { locked } = this.#holder;
    const pending = { disk, sizeBytes: await this.#reserve(disk, fromBytes, change) };
    const result = { ...pending, fromBytes, needsRestart: false };
    if (pending.sizeBytes === fromBytes) return result;
    storage.diskSizes.check(locked.vm, disk, pending.sizeBytes); // the base grows at the last merge
    await prepareChainGrowth(this.#context, locked, disk, pending.sizeBytes);
    const condition = { heldAtEpoch: locked.epoch, expected: null };
    await storage.setMetadata(locked.vm, runnerService, diskResizeKey, pending, condition);
    if (this.#hasChangedProject()) {
      await storage.diskSizes.settle(locked.vm, locked.epoch, null);
      throw this.#projectChanged(disk);
    }
    await this.settle(pending).catch((error: unknown) => {
      throw this.#unfinished(disk, null, asHoldfastError(error));
    });
    return result;
  }

  async #settleChain(name: string, fromBytes: number, sizeBytes: number): Promise<number> {
    const { locked } = this.#holder;
    await growChain(this.#context, locked, name, sizeBytes);
    await locked.objects.complete((spec) => withSize(spec, name, sizeBytes));
    await this.#context.storage.diskSizes.settle(locked.vm, locked.epoch, null);
    if (sizeBytes > fromBytes) this.#emit(name, fromBytes, sizeBytes);
    return sizeBytes;
  }

  /** Brings the guest and the definition in line with the size that the disk has, and returns it. May be repeated. */
  async settle({ disk: name, client, sizeBytes: ofChain }: PendingResize): Promise<number> {
    const { storage } = this.#context;
    const { locked, guest } = this.#holder;
    const disk = this.#disk(name);
    if (ofChain !== undefined && disk && !isPathDisk(disk))
      return this.#settleChain(name, disk.sizeBytes, ofChain);
    const size = await (disk && this.#backendOf(disk).size(this.#holder, client))?.catch(
      ifError('unknown-object', undefined),
    );
    if (disk === undefined || size === undefined || isPathDisk(disk)) {
      await storage.diskSizes.settle(locked.vm, locked.epoch, null);
      return 0;
    }
    const { sizeBytes } = size;
    if (guest !== null && guest.disks?.includes(name) !== false) {
      await this.#tellGuest(disk, sizeBytes).catch((error: unknown) => {
        if (!isError(error, 'guest-failed')) throw error;
        const text = `${locked.name} sees the new size of ${name} only at its next start`;
        this.#context.log.warn(`${text}: ${error.message}`, { vm: locked.vm });
        this.#needsRestart = true;
      });
    }
    await storage.diskSizes.settle(locked.vm, locked.epoch, size);
    if (sizeBytes > disk.sizeBytes) this.#emit(name, disk.sizeBytes, sizeBytes);
    return sizeBytes;
  }

  async #tellGuest(disk: DiskSpec, sizeBytes: number): Promise<void> {
    const { name } = disk;
    const sizes = this.#holder.guest?.diskSizes;
    if (sizes === undefined || this.#holder.isRelayed(name)) {
      throw new HoldfastError('guest-failed', 'its disk cannot be resized while it runs');
    }
    if ((await sizes.sizeOf(name)) >= sizeBytes) return;
    await this.#backendOf(disk).growInGuest(this.#holder, sizes, sizeBytes);
  }

  /** The definition only follows the disk, so the VM's project must allow the size beforehand. Resolves with that size. */
  async #reserve(name: string, fromBytes: number, change: SizeChange): Promise<number> {
    const sizeBytes = grownSize(`${this.#holder.locked.name}/${name}`, fromBytes, change);
    this.#project = this.#context.storage.vm(this.#holder.locked.vm)?.spec.project;
    this.#endReservation = await this.#context.storage.reserve(this.#holder.locked.vm, (spec) =>
      withSize(spec, name, sizeBytes),
    );
    return sizeBytes;
  }

  /** Call this after the announcement, which keeps the VM out of other projects. */
  #hasChangedProject(): boolean {
    return this.#context.storage.vm(this.#holder.locked.vm)?.spec.project !== this.#project;
  }

  #projectChanged(name: string): HoldfastError {
    return this.#refused(name, 'its VM has moved to another project meanwhile');
  }

  #disk(name: string): DiskSpec | undefined {
    const view = this.#context.storage.vm(this.#holder.locked.vm);
    return view?.spec.disks.find((one) => one.name === name);
  }

  #refused(name: string, why: string): HoldfastError {
    const text = `Cannot resize ${this.#holder.locked.name}/${name}: ${why}`;
    return new HoldfastError('bad-request', text, { hint: '' });
  }

  #unfinished(name: string, failure: HoldfastError | null, error: HoldfastError): HoldfastError {
    const vm = this.#holder.locked.name;
    const text =
      failure === null
        ? `${vm}/${name} has grown, but its guest or its definition does not show that yet: ${error.message}`
        : `It is unknown whether ${vm}/${name} has grown: ${failure.message}`;
    const hint = advise`Holdfast keeps trying to settle this. Check ${action('GET /v1/objects', { query: { vm } })} before you repeat a resize with +SIZE.`;
    return new HoldfastError('outcome-unknown', text, { hint });
  }

  #emit(disk: string, fromBytes: number, sizeBytes: number): void {
    const { locked } = this.#holder;
    const text = `${locked.name}/${disk} grew from ${formatSize(fromBytes)} to ${formatSize(sizeBytes)}`;
    this.#context.emit('vm.diskResized', text, locked, { disk, fromBytes, sizeBytes });
  }
}
