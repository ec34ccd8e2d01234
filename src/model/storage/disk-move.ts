// What a VM's record says about disks that are being moved, added or removed. See docs/internals/protocols/disk-move.md
// and disk-changes.md.

import type { Epoch, ObjectId } from '../ids.ts';
import type { JsonValue } from '../json.ts';
import type { StoragePolicy } from '../policy.ts';
import type { Voter } from '../record.ts';
import type { Instance } from '../vm/cloud-init.ts';
import { type DiskMark } from '../vm/disk-mark.ts';
import type { FirmwareSettings } from '../vm/firmware.ts';
import { type DiskSpec, type VmSnapshot, type VmSpec } from '../vm/vm.ts';
import { backingOf } from './backing.ts';
import type { CephClient } from './clients.ts';
import { type PendingResize } from './disk-resize.ts';
import { builtInStorage } from './storage.ts';

/** The key of `MoveState` in the metadata of the runner's service. */
export const diskMovesKey = 'diskMoves';

/** The built-in store, a named storage, or a new file. */
export type MoveDestination =
  { readonly policy: StoragePolicy } | { readonly storage: string } | { readonly path: string };

/** Storage that belongs to the VM, but is none of its disks. */
export interface SpareDisk {
  /** Of the move that has made or left it; unique within the VM. */
  readonly id: string;
  /** Only `garbage` may be deleted, and it never becomes a disk. `former`: a live restore has replaced it, and can still be
   * cancelled. `binned`: it is in the recycle bin. */
  readonly role: 'target' | 'garbage' | 'former' | 'binned';
  /** The id of the item of the recycle bin that it is part of, or was until its purge. */
  readonly item?: string;
  readonly disk: DiskSpec;
  /** For a disk of the built-in store. */
  readonly object?: { readonly id: ObjectId; readonly voters: readonly Voter[] };
  /** A second name of a file, which proves that the move has created it. */
  readonly draft?: string;
  /** The file has become a disk, so only its `draft` name is garbage. */
  readonly keepsFile?: true;
  /** The spare is only the image's `snapshots`. The image itself is a disk of the VM, or another spare. */
  readonly keepsImage?: true;
  /** The clients that may have its image open. They do not delay starts any more. */
  readonly clients?: readonly CephClient[];
  /** The ids of the VM's snapshots that the image may have. */
  readonly snapshots?: readonly number[];
}

/** What a live restore has taken out of a VM's definition. */
export type FormerSettings = FirmwareSettings &
  Pick<VmSpec, 'disks' | 'boot' | 'bootOrder' | 'snapshots'> & { readonly instance?: Instance };

interface ItemBase {
  readonly mark: DiskMark;
  /** By name, the disks whose latest content stays in the definition with the media `removed`: the object of the top layer,
   * or the RBD image. */
  readonly tops?: Readonly<Record<string, string>>;
  /** One of its disks was being resized. */
  readonly resize?: PendingResize;
}

export interface RemovedDiskItem extends ItemBase {
  readonly kind: 'disk';
  readonly disk: DiskSpec;
}

export interface RestoreItem extends ItemBase {
  readonly kind: 'restore';
  readonly former: FormerSettings;
  /** The names of the disks that the restore has brought. */
  readonly replaces: readonly string[];
}

/** The branch that a VM had above a snapshot, before it was reverted to that. */
export interface RevertItem extends ItemBase {
  readonly kind: 'revert';
  readonly snapshot: number;
  /** The disks that the snapshot had. */
  readonly shared: readonly string[];
  /** What has left the definition. */
  readonly disks: readonly DiskSpec[];
  readonly snapshots: readonly VmSnapshot[];
  /** The hardware and the sizes before the revert. The RBD images of `shared` have a snapshot with its id. */
  readonly head: VmSnapshot;
}

/** An item of the recycle bin that holds disks. See docs/internals/protocols/recycle-bin.md, "Disks". */
export type DiskItem = RemovedDiskItem | RestoreItem | RevertItem;

export interface MoveState {
  readonly spares: readonly SpareDisk[];
  /** The oldest first. */
  readonly items?: readonly DiskItem[];
  /** With `former`: those disks go to the recycle bin when the restore has ended. */
  readonly formerMark?: DiskMark;
  /** For as long as a live restore over the VM's disks lasts. */
  readonly former?: FormerSettings;
  /** By disk, the id of its last committed move under the guest of this epoch. */
  readonly moved?: { readonly epoch: Epoch; readonly ids: Readonly<Record<string, string>> };
  /** The last committed change of the VM's set of disks. */
  readonly changed?: { readonly epoch: Epoch; readonly id: string };
}

export function readMoveState(value: JsonValue | undefined): MoveState {
  return (value as MoveState | null | undefined) ?? { spares: [] };
}

export function movedAt({ moved }: MoveState, epoch: Epoch): Readonly<Record<string, string>> {
  return moved?.epoch === epoch ? moved.ids : {};
}

/** The name of a storage, or a path. */
export function locationOf(disk: DiskSpec): string {
  const { storage, address } = backingOf(disk);
  return storage ?? (address as string);
}

export function destinationText(to: MoveDestination): string {
  if ('path' in to) return to.path;
  return 'storage' in to ? to.storage : builtInStorage;
}
