// What operations ask of the storage behind one disk: the built-in store, a path, or a Ceph pool. The operations keep their
// commit protocols. A back end omits the optional steps that it does not need.

import { HoldfastError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import type { SpareDisk } from '../../model/storage/disk-move.ts';
import { type LinkParent } from '../../model/storage/links.ts';
import type { DiskSpec, VmSpec } from '../../model/vm/vm.ts';
import type { Guest, GuestDisk, ServedDisk } from '../../ports/guests.ts';
import type { BlockCopyTarget } from '../../ports/hypervisor/block-copy.ts';
import type { ServedObject } from '../../ports/hypervisor/disk-layers.ts';
import type { GrowableDisk, SettledSize } from '../../storage/api/disk-sizes.ts';
import type { ExportAddress } from '../../storage/api/export-copy.ts';
import type { OpenDisks } from '../../storage/api/storage.ts';
import type { DiskSource } from '../../storage/api/transfers.ts';
import type { LockedVm } from '../ceph/image-writers.ts';
import type { RunnerContext } from '../context.ts';
import type { LocalVm } from '../local-vms.ts';

export type BackendOf = (disk: DiskSpec) => DiskBackend;
export type OnError = (error: HoldfastError) => void;
export type RelayName = { readonly id: string; readonly name?: string };
export type GuestSizes = NonNullable<Guest['diskSizes']>;
/** Makes it durable that the disk may grow, and by which client of Ceph. */
export type Announce = (client?: string) => Promise<void>;

export interface DiskBackend {
  /** What a guest is launched with. `opened` has the VM's open objects in the store. */
  forLaunch(opened: readonly ServedDisk[]): readonly GuestDisk[];
  /** Serves it to a running guest that cannot open it by itself. `name` is that of the export. */
  relay?(entry: LocalVm, relay: RelayName, fail: OnError): Promise<ServedDisk>;

  /** Creates or adopts a spare that the VM's record names already. Only an RBD image can have a `parent`. */
  create?(
    locked: LockedVm,
    spare: SpareDisk,
    sizeBytes: number,
    parent?: LinkParent,
  ): Promise<void>;
  /** The spare must be garbage. `isIdle`: its clients have closed it. */
  remove(vm: VmId, spare: SpareDisk, isIdle: boolean): Promise<void>;

  /** Shuts out the former writers of a stopped VM. */
  fence?(locked: LockedVm): Promise<unknown>;
  /** Like `fence`, but checks first that the disk still belongs to the VM, and records the result. */
  takeOver?(locked: LockedVm): Promise<void>;

  /** Makes it readable, beside its guest if it has one. `chain` is from `openChain`. */
  source(scope: ReadScope, chain: readonly ServedObject[]): Promise<DiskSource>;
  /** Serves it read-only as a snapshot has it, at `socket` if that is given. Absent: it is in no snapshot. */
  serveSnapshot?(scope: ReadScope, snapshot: number, socket?: string): Promise<ExportAddress>;
  /** Serves the disk of a stopped VM to whoever overwrites it. */
  openInPlace(held: HeldObjects, fail: OnError): Promise<OpenTarget>;
  /** Serves a spare to whoever fills it. `ofGuest` is null if the VM is off. */
  openTarget(
    locked: LockedVm,
    target: SpareDisk,
    fail: OnError,
    ofGuest: OpenDisks | null,
  ): Promise<OpenTarget>;
  /** Offers a spare to the guest's block copy. */
  openForGuest(guest: ServedGuest, target: SpareDisk, fail: OnError): Promise<BlockCopyTarget>;
  /** Ends serving it to the guest. `isUnused` chooses among its relays, by their ids. */
  closeForGuest?(guest: ServedGuest, isUnused: (id: string) => boolean): Promise<unknown>;

  /** Returns the size once this client of an earlier `grow` can no longer change it. */
  size(holder: DiskHolder, client?: string): Promise<SettledSize>;
  grow(holder: DiskHolder, sizeBytes: number, announce: Announce): Promise<void>;
  /** Shows the new size to the guest. */
  growInGuest(holder: DiskHolder, sizes: GuestSizes, sizeBytes: number): Promise<void>;
}

/** The part of `SnapshotVm` that back ends use. */
export interface HeldObjects extends LockedVm {
  readonly running: ServedGuest | null;
  readonly objects: {
    readonly spec: VmSpec;
    openChain(disk: string, snapshot?: number): Promise<ServedObject[]>;
    serveView(
      disk: string,
      of: number | 'present',
      at: ExportAddress,
    ): Promise<{ close(): Promise<void> }>;
    io(name: string): Promise<{ flush(): Promise<void> }>;
    growable(name: string): Promise<GrowableDisk>;
  };
}

/** Owns what is opened for reading; see `CaptureScope`. */
export interface ReadScope {
  readonly context: RunnerContext;
  readonly held: HeldObjects;
  newSocket(): string;
  own<Resource extends { close(): unknown }>(resource: Resource): Resource;
  fail(error: HoldfastError): void;
}

export interface ServedGuest {
  readonly entry: LocalVm;
  readonly disks: OpenDisks;
}

export interface OpenTarget {
  readonly served: ServedDisk;
  /** The object in the store that takes the writes; see `writeMetered`. */
  readonly object?: GrowableDisk | undefined;
  /** Makes all writes durable. May never settle. */
  flush(): Promise<void>;
  close(): Promise<void>;
}

export interface DiskHolder {
  readonly locked: LockedVm;
  /** Null: the VM is off. */
  readonly guest: Guest | null;
  /** Rejects if the disk is not open and cannot be opened. */
  object(name: string): Promise<GrowableDisk>;
  /** The daemon relays this disk to the guest, at the size that it had then. */
  isRelayed(name: string): boolean;
}
