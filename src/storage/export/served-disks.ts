// The registry of the disks that this host has open as their writer: those that it exports over NBD, and those that it
// has opened for offline repair.

import { HoldfastError, isError } from '../../model/errors.ts';
import type { Epoch, ObjectId, VmId } from '../../model/ids.ts';
import type { DiskRecord, NamespaceRecord } from '../../model/record.ts';
import { storedDisks } from '../../model/storage/kept-spares.ts';
import { typedPeer } from '../../peer/typed-peer.ts';
import type { OpenDisks } from '../api/disks.ts';
import type { ParkedDisks } from '../api/lock-transfer.ts';
import type { BadBlock, ComponentMessages } from '../block/messages.ts';
import type { OpenDisk } from '../disk/open-disk.ts';
import type { ObjectResync } from '../objects/resync-progress.ts';
import type { ParkedExport } from './data-plane.ts';
import {
  baseOfQcow2,
  DiskOpener,
  type DiskOpenerOptions,
  type OpenRequest,
} from './disk-opener.ts';
import { objectIoOf } from './object-io.ts';
import { VmExports } from './vm-exports.ts';

export interface DisksInRepair {
  readonly disks: readonly OpenDisk[];
  close(): Promise<void>;
}

export class ServedDisks {
  /** Called with a bad block of a disk that is not open here. */
  onBadBlock: (block: BadBlock) => void = () => {};
  readonly #options: DiskOpenerOptions;
  readonly #opener: DiskOpener;
  readonly #exported = new Map<VmId, VmExports>();
  /** Disks that are open for repair, without a guest. */
  readonly #inRepair = new Map<VmId, readonly OpenDisk[]>();
  /** How many sets of exports each VM has, including those that are being opened or closed. */
  readonly #exportCounts = new Map<VmId, number>();
  /** The close functions of all VMs, including those whose disks are still being opened. */
  readonly #closers = new Set<() => Promise<void>>();

  constructor(options: DiskOpenerOptions) {
    this.#options = options;
    this.#opener = new DiskOpener(options);
    typedPeer<ComponentMessages>(options.peer).on(
      'component.bad',
      (_from, { component, object, offset }, _payload, reply) => {
        const disks = this.#allDisks().filter((disk) => disk.object === object);
        for (const disk of disks) disk.verify(component, offset);
        if (disks.length === 0) this.onBadBlock({ component, object, offset });
        reply.ok(disks.length > 0);
      },
    );
  }

  async open(record: NamespaceRecord, wanted: OpenRequest): Promise<OpenDisks> {
    const vm = new VmExports(this.#options, this.#opener, record, wanted);
    this.#count(record.vm, 1);
    const close = (unless?: Promise<unknown>) => {
      const isFirst = this.#closers.delete(close);
      if (this.#exported.get(record.vm) === vm) this.#exported.delete(record.vm);
      const closed = vm.close(unless);
      const uncount = (): void => this.#count(record.vm, -1);
      if (isFirst) closed.then(uncount, uncount);
      return closed;
    };
    this.#closers.add(close);
    try {
      await vm.open();
    } catch (error) {
      await close();
      throw error;
    }
    this.#exported.set(record.vm, vm);
    return {
      get disks() {
        const asked = vm.exports.filter(({ name }) => name === (wanted.only?.disk ?? name));
        return asked.map(({ name, server }) => ({ name, socket: server.path }));
      },
      overlays: vm.chains,
      missing: vm.missing,
      openLate: (name) => vm.openLate(name),
      openSpare: (target, onWritesLost) => vm.openSpare(target, onWritesLost),
      flushDisk: (name) => vm.flushDisk(name),
      closeDisk: (name) => vm.closeDisk(name),
      objectIo(name) {
        const found = vm.exports.find((one) => one.name === name);
        if (found === undefined) throw new HoldfastError('not-running', `${name} was closed`);
        return objectIoOf(found.disk);
      },
      growable(name) {
        const found = vm.exports.find((one) => one.name === name);
        if (found === undefined) return null;
        const { disk, server } = found;
        return {
          object: disk.object,
          sizeBytes: disk.sizeBytes,
          grow: (...growth) => disk.grow(...growth),
          disconnectClients: () => server.disconnect(),
          setMetered: (isMetered) => server.setMetered(isMetered),
          setScanned: (isScanned) => server.setScanned(isScanned),
        };
      },
      activity: () => vm.activity(),
      waits: () => vm.waits(),
      waitsForSpace: () => vm.exports.some(({ disk }) => disk.waitsForSpace()),
      io: () => vm.exports.map(({ name, server }) => ({ disk: name, ...server.io })),
      checkpoint: () => vm.checkpoint(),
      close,
    };
  }

  async park(record: NamespaceRecord, names: readonly string[]): Promise<ParkedDisks> {
    const parked = new Map<string, ParkedExport>();
    const sizes = new Map(
      record.disks.map((id) => [id, this.#options.directory.disk(id)?.sizeBytes]),
    );
    const close = async () => {
      this.#closers.delete(close);
      for (const { server } of parked.values()) await server.close();
    };
    this.#closers.add(close);
    try {
      for (const name of names) parked.set(name, await this.#opener.park(record, name));
    } catch (error) {
      await close();
      throw error;
    }
    return {
      disks: [...parked].map(([name, { server }]) => ({ name, socket: server.path })),
      async holdReads() {
        for (const [name, one] of parked) if (baseOfQcow2(record, name)) await one.holdReads();
      },
      open: (wanted) => {
        this.#closers.delete(close);
        // The source has flushed all that this guest wrote, so a replica that lost unflushed writes does not concern it.
        return this.open(record, { ...wanted, guestRuns: false, parked });
      },
      openAll: async (wanted) => {
        const current = this.#options.directory.namespace(record.vm);
        if (current === null || current.disks.join() !== record.disks.join()) {
          return close().then(() => null);
        }
        this.#closers.delete(close);
        const opened = await this.open(current, { ...wanted, guestRuns: false, parked });
        const asParked = this.#exported
          .get(record.vm)
          ?.exports.filter(({ disk }) => disk.sizeBytes === sizes.get(disk.object));
        return asParked?.length === current.disks.length ? opened : opened.close().then(() => null);
      },
      close,
    };
  }

  /** Opens the disks of a powered-off VM, and skips those that cannot be opened. */
  async openForRepair(record: NamespaceRecord, epoch: Epoch): Promise<DisksInRepair> {
    const disks: OpenDisk[] = [];
    const close = async () => {
      if (this.#inRepair.get(record.vm) === disks) this.#inRepair.delete(record.vm);
      for (const disk of disks.splice(0)) await disk.close();
    };
    const request = { epoch, guestRuns: false, isOnlyRepair: true, onWritesLost: () => {} };
    try {
      for (const object of storedDisks(record)) {
        const disk = await this.#opener.open(record, object, request).catch((error: unknown) => {
          // A lost disk must not keep the others from being repaired.
          if (isError(error, 'fenced')) throw error;
          return null;
        });
        if (disk !== null) disks.push(disk);
      }
    } catch (error) {
      await close();
      throw error;
    }
    this.#inRepair.set(record.vm, disks);
    return { disks, close };
  }

  /** Opens an object of a running VM that its guest does not use. Does nothing if somebody else here may have it open,
   * whom that would fence. */
  openDormant(record: NamespaceRecord, object: ObjectId): void {
    if (this.#exportCounts.get(record.vm) !== 1) return;
    this.#exported.get(record.vm)?.openDormant(record, object);
  }

  closeDormant(object: ObjectId): void {
    void this.#opener.dormant.close(object);
  }

  isDormantDirty({ vm, id }: DiskRecord): boolean {
    return this.#opener.dormant.disksOf(vm).some(({ object, isDirty }) => object === id && isDirty);
  }

  /** Null: the disk is not open on this host. */
  openDisk({ vm, id }: DiskRecord): OpenDisk | null {
    return this.#disksOf(vm).find((disk) => disk.object === id) ?? null;
  }

  mayBeOpen(object: ObjectId, epoch: Epoch): boolean {
    return this.#opener.mayBeOpen(object, epoch);
  }

  openDisks(): readonly ObjectId[] {
    return this.#allDisks().map(({ object }) => object);
  }

  /** The resyncs that this host is running. */
  resyncs(): ObjectResync[] {
    return this.#allDisks().flatMap((disk) => {
      const resync = disk.resync();
      return resync === null ? [] : [{ object: disk.object, ...resync }];
    });
  }

  /** Closes all exports, including those of a VM whose other disks are still being opened: these may never open. */
  async stop(): Promise<void> {
    await Promise.all([...this.#closers].map((close) => close()));
  }

  #disksOf(vm: VmId): readonly OpenDisk[] {
    const exported = this.#exported.get(vm)?.exports.map(({ disk }) => disk);
    return exported?.concat(this.#opener.dormant.disksOf(vm)) ?? this.#inRepair.get(vm) ?? [];
  }

  #count(vm: VmId, change: 1 | -1): void {
    const count = (this.#exportCounts.get(vm) ?? 0) + change;
    if (count === 0) this.#exportCounts.delete(vm);
    else this.#exportCounts.set(vm, count);
  }

  #allDisks(): OpenDisk[] {
    return [...this.#exported.keys(), ...this.#inRepair.keys()].flatMap((vm) => this.#disksOf(vm));
  }
}
