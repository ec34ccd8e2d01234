// The registry of the disks that this host has open as their writer: those that it exports over NBD, and those that it
// has opened for offline repair.

import { HoldfastError, isError } from '../../model/errors.ts';
import type { Epoch, ObjectId, VmId } from '../../model/ids.ts';
import type { DiskRecord, NamespaceRecord } from '../../model/record.ts';
import { typedPeer } from '../../peer/typed-peer.ts';
import type { OpenDisks, OpenDisksOptions } from '../api/disks.ts';
import type { ParkedDisks } from '../api/handover.ts';
import type { ComponentMessages } from '../block/messages.ts';
import type { OpenDisk } from '../disk/open-disk.ts';
import type { ObjectResync } from '../objects/resync-progress.ts';
import type { ParkedExport } from './data-plane.ts';
import {
  baseOfLayer,
  DiskOpener,
  type DiskOpenerOptions,
  type OpenRequest,
} from './disk-opener.ts';
import { objectIoOf } from './object-io.ts';
import { VmExports } from './vm-exports.ts';

export interface ServedDisks {
  open(record: NamespaceRecord, wanted: OpenDisksOptions): Promise<OpenDisks>;
  park(record: NamespaceRecord, names: readonly string[]): Promise<ParkedDisks>;
  /** The resyncs that this host is running. */
  resyncs(): ObjectResync[];
  /** Opens the disks of a powered-off VM, and skips those that cannot be opened. */
  openForRepair(record: NamespaceRecord, epoch: Epoch): Promise<DisksInRepair>;
  openDisks(): readonly ObjectId[];
  /** Null: the disk is not open on this host. */
  openDisk(record: DiskRecord): OpenDisk | null;
  /** Closes all exports, including those of a VM whose other disks are still being opened: these may never open. */
  stop(): Promise<void>;
}

export interface DisksInRepair {
  readonly disks: readonly OpenDisk[];
  close(): Promise<void>;
}

export function createServedDisks(options: DiskOpenerOptions): ServedDisks {
  const opener = new DiskOpener(options);
  const exported = new Map<VmId, VmExports>();
  /** Disks that are open for repair, without a guest. */
  const inRepair = new Map<VmId, readonly OpenDisk[]>();
  /** The close functions of all VMs, including those whose disks are still being opened. */
  const closers = new Set<() => Promise<void>>();

  function disksOf(vm: VmId): readonly OpenDisk[] {
    return exported.get(vm)?.exports.map(({ disk }) => disk) ?? inRepair.get(vm) ?? [];
  }

  function allDisks(): OpenDisk[] {
    return [...exported.keys(), ...inRepair.keys()].flatMap(disksOf);
  }

  async function open(record: NamespaceRecord, wanted: OpenRequest): Promise<OpenDisks> {
    const vm = new VmExports(options, opener, record, wanted);
    const close = (unless?: Promise<unknown>) => {
      closers.delete(close);
      if (exported.get(record.vm) === vm) exported.delete(record.vm);
      return vm.close(unless);
    };
    closers.add(close);
    try {
      await vm.open();
    } catch (error) {
      await close();
      throw error;
    }
    exported.set(record.vm, vm);
    return {
      get disks() {
        return vm.exports.map(({ name, server }) => ({ name, socket: server.path }));
      },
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
        };
      },
      activity: () => vm.activity(),
      io: () => vm.exports.map(({ name, server }) => ({ disk: name, ...server.io })),
      checkpoint: () => vm.checkpoint(),
      close,
    };
  }

  async function park(record: NamespaceRecord, names: readonly string[]): Promise<ParkedDisks> {
    const parked = new Map<string, ParkedExport>();
    const sizes = new Map(record.disks.map((id) => [id, options.directory.disk(id)?.sizeBytes]));
    const close = async () => {
      closers.delete(close);
      for (const { server } of parked.values()) await server.close();
    };
    closers.add(close);
    try {
      for (const name of names) parked.set(name, await opener.park(record, name));
    } catch (error) {
      await close();
      throw error;
    }
    return {
      disks: [...parked].map(([name, { server }]) => ({ name, socket: server.path })),
      async holdReads() {
        for (const [name, one] of parked) if (baseOfLayer(record, name)) await one.holdReads();
      },
      open(wanted) {
        closers.delete(close);
        // The source has flushed all that this guest wrote, so a replica that lost unflushed writes does not concern it.
        return open(record, { ...wanted, guestRuns: false, parked });
      },
      async openAll(wanted) {
        const current = options.directory.namespace(record.vm);
        if (current === null || current.disks.join() !== record.disks.join()) {
          return close().then(() => null);
        }
        closers.delete(close);
        const opened = await open(current, { ...wanted, guestRuns: false, parked });
        const asParked = exported
          .get(record.vm)
          ?.exports.filter(({ disk }) => disk.sizeBytes === sizes.get(disk.object));
        return asParked?.length === current.disks.length ? opened : opened.close().then(() => null);
      },
      close,
    };
  }

  async function openForRepair(record: NamespaceRecord, epoch: Epoch): Promise<DisksInRepair> {
    const disks: OpenDisk[] = [];
    const close = async () => {
      if (inRepair.get(record.vm) === disks) inRepair.delete(record.vm);
      for (const disk of disks.splice(0)) await disk.close();
    };
    const request = { epoch, guestRuns: false, onWritesLost: () => {} };
    try {
      for (const object of record.disks) {
        const disk = await opener.open(record, object, request).catch((error: unknown) => {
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
    inRepair.set(record.vm, disks);
    return { disks, close };
  }

  const peer = typedPeer<ComponentMessages>(options.peer);
  peer.on('component.bad', (_from, { component, object, offset }, _payload, reply) => {
    const disks = allDisks().filter((disk) => disk.object === object);
    for (const disk of disks) disk.verify(component, offset);
    reply.ok(disks.length > 0);
  });

  return {
    open,
    park,
    openForRepair,
    openDisk: ({ vm, id }) => disksOf(vm).find((disk) => disk.object === id) ?? null,
    openDisks: () => allDisks().map(({ object }) => object),
    resyncs: () =>
      allDisks().flatMap((disk) => {
        const resync = disk.resync();
        return resync === null ? [] : [{ object: disk.object, ...resync }];
      }),
    async stop() {
      await Promise.all([...closers].map((close) => close()));
    },
  };
}
