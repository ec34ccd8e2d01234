// The disk objects of a VM, as the work on its snapshots reads, writes, adds and drops them under the VM's lock.

import { HoldfastError, isError } from '../../model/errors.ts';
import { action, advise } from '../../model/facts/action.ts';
import { type HostId } from '../../model/ids.ts';
import { chainOf, layeredImages, overlaysOf } from '../../model/snapshots/chain.ts';
import { presentSizes, sizeAt } from '../../model/snapshots/disk-history.ts';
import { withObject, withSize } from '../../model/snapshots/edits.ts';
import type { SpareDisk } from '../../model/storage/disk-move.ts';
import {
  hardDisks,
  isRemovedDisk,
  type ObjectDisk,
  objectDisks,
  type VmSpec,
} from '../../model/vm/vm.ts';
import { unlessObstacle } from '../../ports/clock.ts';
import type { ServedObject } from '../../ports/hypervisor/disk-layers.ts';
import type { SpecEditor } from '../../storage/api/catalog.ts';
import { type GrowableDisk } from '../../storage/api/disk-sizes.ts';
import type { ObjectIo } from '../../storage/api/disks.ts';
import type { ExportAddress } from '../../storage/api/export-copy.ts';
import type { Overlays } from '../../storage/api/overlays.ts';
import type { OpenDisks } from '../../storage/api/storage.ts';
import { baseOfGuest, serveToGuest } from '../backends/guest-bases.ts';
import { ImageBase, imageOutage } from '../backends/image-base.ts';
import type { RunnerContext } from '../context.ts';
import type { DiskSets } from '../disk-changes/disk-set.ts';
import { abandonmentOf } from '../disk-changes/fill.ts';
import { type ServedBase } from '../local-vms.ts';
import type { Operation } from '../operations/held.ts';

const pollMs = 200;
const chunkBytes = 2 ** 20;
const wipeBytes = 2 ** 30;

export class VmObjects {
  readonly #context: RunnerContext;
  readonly #diskSets: DiskSets;
  readonly #held: Operation;
  readonly #ofGuest: OpenDisks | null;
  /** For a VM without a guest: only the objects that are needed get opened. */
  #own: Promise<OpenDisks> | null = null;
  #areWritesLost = false;
  readonly #lender: VmObjects | undefined;
  readonly #opened = new Set<string>();
  /** By disk, the images below layers that no guest has. */
  readonly #bases = new Map<string, ServedBase>();

  /** `lender` has the disks of the stopped VM open already, under the same lock. */
  constructor(context: RunnerContext, diskSets: DiskSets, held: Operation, lender?: VmObjects) {
    this.#lender = lender;
    if (lender !== undefined) this.#own = lender.#disks();
    this.#context = context;
    this.#diskSets = diskSets;
    this.#held = held;
    this.#ofGuest = held.running?.disks ?? null;
  }

  get spec(): VmSpec {
    const view = this.#context.storage.vm(this.#held.vm);
    if (view === null) throw new HoldfastError('unknown-vm', `VM ${this.#held.name} was removed`);
    return view.spec;
  }

  /** Null: the work may go on. */
  get obstacle(): HoldfastError | null {
    if (this.#areWritesLost) return new HoldfastError('disk-error', 'a host lost unflushed data');
    return this.#held.obstacle();
  }

  assertWanted(): void {
    if (this.obstacle !== null) throw this.obstacle;
  }

  /** Whether a guest runs, and has this hard disk. */
  isInGuest(disk: string): boolean {
    const { running, vm } = this.#held;
    if (running === null || !hardDisks(this.spec.disks).some(({ name }) => name === disk))
      return false;
    return (
      running.guest.disks?.includes(disk) ?? !this.#context.storage.vm(vm)?.detached.includes(disk)
    );
  }

  /** The error for the first of these objects that is not accessible; null if all are. */
  lossOf(names: readonly string[]): HoldfastError | null {
    const { storage } = this.#context;
    const { vm, name: vmName } = this.#held;
    if (storage.vm(vm) === null) return new HoldfastError('unknown-vm', 'the VM was removed');
    for (const disk of layeredImages(this.spec).filter(({ name }) => names.includes(name))) {
      const failure = imageOutage(this.#context, disk) ?? this.#knownBase(disk.name)?.failure;
      if (failure) return new HoldfastError('storage-unavailable', failure.message);
    }
    for (const { kind, name, accessible } of storage.objects(vm)) {
      if (kind !== 'disk' || accessible.accessible || !names.includes(name)) continue;
      const { of = name, media } =
        objectDisks(this.spec.disks).find((it) => it.name === name) ?? {};
      const isRemoved = this.spec.disks.some((it) => it.name === of && isRemovedDisk(it));
      const remedy = isRemoved ? 'delete it from the snapshots' : 'remove it first';
      const hint = advise`If ${of} is lost for good, ${remedy}: ${action('DELETE /v1/vms/:vm/disks/:disk', { vm: vmName, disk: of, ...(isRemoved && { query: { purge: true } }) })}.`;
      return new HoldfastError('inaccessible', accessible.text, media === 'saved' ? {} : { hint });
    }
    return null;
  }

  /** For I/O, which waits for as long as an object is inaccessible. */
  unlessOver<Result>(work: Promise<Result>, obstacleOf = () => this.obstacle): Promise<Result> {
    return unlessObstacle(this.#context.clock, pollMs, work, obstacleOf);
  }

  /** Changes the definition, but not its list of disks. */
  edit(edit: SpecEditor, mayPurge = false): Promise<void> {
    return this.#context.storage.spareDisks.editSpec(
      this.#held.vm,
      this.#held.epoch,
      edit,
      mayPurge,
    );
  }

  /** Like `edit`, for the last step of a change that is past its commit point. No quota stops it. */
  complete(edit: SpecEditor): Promise<void> {
    const { vm, epoch } = this.#held;
    return this.#context.storage.unlimited.spareDisks.editSpec(vm, epoch, edit);
  }

  /** The object stays open until it is dropped or the work ends; a running guest keeps it. */
  async open(name: string): Promise<ServedObject> {
    const base = await this.base(name);
    if (base !== null) return base.served;
    this.#opened.add(name);
    const opened = await this.unlessOver((await this.#disks()).openLate(name));
    if ('reason' in opened) throw new HoldfastError('inaccessible', `${name}: ${opened.reason}`);
    return { name, socket: opened.socket };
  }

  /** Serves an RBD image that has a layer, with the gaps of the record. Null: the name is not that of such an image. */
  async base(name: string): Promise<ServedBase | null> {
    const disk = layeredImages(this.spec).find((one) => one.name === name);
    if (disk === undefined) return null;
    const { vm, running } = this.#held;
    const base =
      running === null
        ? (this.#bases.get(name) ?? (await ImageBase.serve(this.#context, vm, disk)))
        : await serveToGuest(this.#context, running.entry, disk);
    if (running === null) this.#bases.set(name, base);
    base.attach(this.#held);
    return base;
  }

  /** Does nothing if a guest has the image. */
  async closeBase(name: string): Promise<void> {
    await this.#bases.get(name)?.close();
    this.#bases.delete(name);
  }

  #knownBase(name: string): ServedBase | undefined {
    const { running } = this.#held;
    return running === null ? this.#bases.get(name) : baseOfGuest(running.entry, name);
  }

  /** Opens the disk's objects as they are now, or as the snapshot has them. Resolves with those that a hypervisor would open: the disk's
   * export, which has its present overlays, and then the qcow2 layers. */
  async openChain(disk: string, snapshot?: number): Promise<ServedObject[]> {
    const chain: ServedObject[] = [];
    for (const name of chainOf(this.spec, disk, snapshot)) chain.push(await this.open(name));
    const overlays = overlaysOf(this.spec, disk).map(({ name }) => name);
    if (snapshot === undefined && !this.isInGuest(disk)) await this.follow(disk);
    return chain.filter(({ name }) => !overlays.includes(name));
  }

  /** Serves a disk without qcow2 layers: read-only as the snapshot with this id has it, or for writing as it is now or as its base alone. */
  async serveView(
    disk: string,
    of: number | 'present' | 'base',
    address: ExportAddress,
  ): Promise<{ close(): Promise<void> }> {
    const { spec } = this;
    const readOnly = typeof of === 'number';
    const objects = of === 'base' ? [disk] : chainOf(spec, disk, readOnly ? of : undefined);
    const snapshot = spec.snapshots?.find(({ id }) => id === of);
    const sizeBytes = (snapshot ? sizeAt(spec, snapshot, disk) : presentSizes(spec)[disk]) ?? 0;
    return (await this.overlays(objects)).serveView({ objects, sizeBytes, address, readOnly });
  }

  /** See `Overlays.follow`. A guest's disk never waits for an overlay because of this. */
  async follow(disk: string): Promise<void> {
    const overlays = this.isInGuest(disk) ? overlaysOf(this.spec, disk) : [];
    const store = await this.overlays(overlays.map(({ name }) => name));
    await this.unlessOver(store.follow(disk));
  }

  /** Opens these objects first. */
  async overlays(names: readonly string[]): Promise<Overlays> {
    for (const name of names) await this.open(name);
    return (await this.#disks()).overlays;
  }

  async growable(name: string): Promise<GrowableDisk> {
    await this.open(name);
    const object = (await this.#disks()).growable(name);
    if (object === null) throw new HoldfastError('not-running', `${name} was closed`);
    return object;
  }

  /** Gives an element of a chain at least this size, and has a guest reconnect to it. The definition of the base keeps the
   * size that the guest sees. */
  async grow(name: string, sizeBytes: number): Promise<void> {
    const object = await this.growable(name);
    if (object.sizeBytes < sizeBytes) {
      const { diskSizes } = this.#context.storage;
      const { isOvercommitted } = diskSizes.check(this.#held.vm, name, sizeBytes);
      await this.unlessOver(object.grow(sizeBytes, isOvercommitted));
      const isLayer = objectDisks(this.spec.disks).some(
        (it) => it.name === name && it.media === 'layer',
      );
      if (isLayer) await this.edit((spec) => withSize(spec, name, sizeBytes));
    }
    object.disconnectClients();
  }

  /** For small objects. */
  async readAll({ name, sizeBytes }: ObjectDisk): Promise<Uint8Array> {
    const io = await this.io(name);
    const bytes = new Uint8Array(sizeBytes);
    const read = async (at: number) =>
      bytes.set(await io.read(at, Math.min(chunkBytes, sizeBytes - at)), at);
    await this.unlessOver(Promise.all(offsets(sizeBytes, chunkBytes).map(read)));
    return bytes;
  }

  /** Afterwards the object has these bytes at its start, durably, and reads as zeros behind them. */
  async overwrite({ name, overlay }: ObjectDisk, bytes: Uint8Array): Promise<void> {
    const io = await this.io(name);
    const { sizeBytes } = await this.growable(name);
    for (let at = 0; at < sizeBytes;) {
      const emptyBytes = await this.unlessOver(io.emptyBytes(at, sizeBytes - at));
      const length = Math.min(wipeBytes, sizeBytes - at);
      if (emptyBytes < length) await this.unlessOver(io.zero(at, length));
      at += Math.max(emptyBytes, length);
    }
    await this.#write(io, bytes);
    // Its export remembers what the overlay held.
    if (overlay === true) await (await this.#disks()).closeDisk(name);
  }

  /** Creates a thin object that begins with `content`, on the hosts of the disk `near`. It replaces one of its name. */
  async add(object: ObjectDisk, near: string, content?: Uint8Array): Promise<void> {
    const added = this.#diskSets.change(this.#held, {
      create: object,
      edit: (spec) => withObject(spec, object),
      placement: { preferred: this.hostsOf(near), isCopy: true },
      prepare: async (target) => {
        if (content !== undefined) await this.writeSpare(target, content);
      },
    });
    await added.catch((error: unknown) => {
      // The store's advice is for a new VM.
      if (!isError(error, 'policy-unsatisfiable')) throw error;
      const hint = advise`${action('GET /v1/hosts')} shows the state and the free space of each host.`;
      throw new HoldfastError('policy-unsatisfiable', error.message, { hint });
    });
  }

  /** The hosts with the object's replicas, and then its other voters. */
  hostsOf(name: string): HostId[] {
    const base = this.#context.storage
      .objects(this.#held.vm)
      .find((it) => it.kind === 'disk' && it.name === name);
    const hosts = [...(base?.components.map(({ host }) => host) ?? []), ...(base?.voters ?? [])];
    return [...new Set(hosts)];
  }

  /** Makes a new target begin with `content`, durably. */
  async writeSpare(target: SpareDisk, content: Uint8Array): Promise<void> {
    if (content.length === 0) return;
    const { name } = target.disk;
    const disks = await this.#disks();
    try {
      await disks.openSpare(target, this.#onWritesLost);
      const obstacleOf = () => this.obstacle ?? abandonmentOf(this.#context, this.#held, target);
      await this.#write(disks.objectIo(name), content, obstacleOf);
    } finally {
      await disks.closeDisk(name);
    }
  }

  /** Deletes objects that no guest has open. */
  async drop(objects: readonly Pick<ObjectDisk, 'name'>[]): Promise<void> {
    if (objects.length === 0) return;
    const names = objects.map(({ name }) => name);
    await this.change((spec) => ({
      ...spec,
      disks: spec.disks.filter(({ name }) => !names.includes(name)),
    }));
  }

  /** Changes the definition, and deletes the disks and objects that leave it. No guest may have those. */
  async change(edit: SpecEditor): Promise<void> {
    const [before, after] = [this.spec, edit(this.spec)];
    if (after === before) return;
    const gone = before.disks.filter(({ name }) => !after.disks.some((it) => it.name === name));
    const hardNames = ({ disks }: VmSpec) =>
      hardDisks(disks)
        .map(({ name }) => name)
        .join();
    if (gone.length === 0 && hardNames(before) === hardNames(after))
      return this.edit((spec) => inOrderOf(spec, edit(spec)));
    // It comes first, because the record may drop them although the change reports an error.
    const disks = this.#ofGuest ?? (await this.#own);
    for (const { name } of gone) await disks?.closeDisk(name);
    await this.#diskSets.change(this.#held, { edit });
    await this.#diskSets.collect(this.#held);
  }

  /** Closes what was opened for a VM without a guest. */
  async close(): Promise<void> {
    if (this.#bases.size > 0)
      await Promise.all([...this.#bases.keys()].map((name) => this.closeBase(name)));
    const disks = await this.#own?.catch(() => null);
    if (this.#lender === undefined) await disks?.close();
    else {
      for (const name of this.#opened)
        if (!this.#lender.#opened.has(name)) await disks?.closeDisk(name);
    }
  }

  readonly #onWritesLost = (): void => {
    this.#areWritesLost = true;
  };

  async #write(io: ObjectIo, bytes: Uint8Array, obstacleOf = () => this.obstacle): Promise<void> {
    for (const at of offsets(bytes.length, chunkBytes)) {
      const chunk = bytes.slice(at, at + chunkBytes);
      if (chunk.some((byte) => byte !== 0)) await this.unlessOver(io.write(at, chunk), obstacleOf);
    }
    await this.unlessOver(io.flush(), obstacleOf);
  }

  async io(name: string): Promise<ObjectIo> {
    await this.open(name);
    return (await this.#disks()).objectIo(name);
  }

  async #disks(): Promise<OpenDisks> {
    if (this.#ofGuest !== null) return this.#ofGuest;
    const { vm, epoch } = this.#held;
    this.#own ??= this.#context.storage.openDisks(vm, {
      epoch,
      guestRuns: false,
      onWritesLost: this.#onWritesLost,
      without: this.spec.disks.map(({ name }) => name),
    });
    return this.#own;
  }
}

/** The record lists the objects in the order of the definition, which a plain edit must therefore keep. */
function inOrderOf({ disks }: VmSpec, spec: VmSpec): VmSpec {
  return {
    ...spec,
    disks: disks.flatMap(({ name }) => spec.disks.filter((it) => it.name === name)),
  };
}

function offsets(totalBytes: number, stepBytes: number): number[] {
  return Array.from({ length: Math.ceil(totalBytes / stepBytes) }, (_, index) => index * stepBytes);
}
