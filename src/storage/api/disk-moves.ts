// The record's part of moving, adding and removing disks. See docs/internals/protocols/disk-move.md and disk-changes.md.

import type { Epoch, HostId, VmId } from '../../model/ids.ts';
import type { MoveState, SpareDisk } from '../../model/storage/disk-move.ts';
import { type DiskMark } from '../../model/vm/disk-mark.ts';
import { type DiskSpec, type VmSnapshot } from '../../model/vm/vm.ts';
import type { ChangeCheck, SpecEditor } from './catalog.ts';

/** How a target in the built-in store is placed. */
export interface SparePlacement {
  /** Hosts that get it if they can. */
  readonly preferred?: readonly HostId[];
  /** It may be larger than the free space. Whoever fills it must watch the space. */
  readonly mayOvercommit?: boolean;
  /** Data is copied to it at once. By default that is so with `isCopy`. */
  readonly isFilled?: boolean;
  /** Both as in `VmPlacement`. */
  readonly isCopy?: boolean;
  readonly toleratesOutage?: boolean;
}

/** What a change puts into the recycle bin. `head` is that of the item. */
export type KeptDisks = { readonly mark: DiskMark } & (
  | { readonly kind: 'disk'; readonly disk: string }
  | { readonly kind: 'restore'; readonly replaces: readonly string[] }
  | { readonly kind: 'revert'; readonly snapshot: number; readonly head: VmSnapshot }
);

export interface BinChange {
  /** Absent: what the change displaces is garbage. */
  readonly keep?: KeptDisks | undefined;
  /** The change may destroy items. Otherwise it is refused if one is in its way. */
  readonly purge?: true | undefined;
  /** The item whose spares become disks again. `as`: the name that a single disk gets. */
  readonly back?: { readonly item: string; readonly as?: string };
}

export interface SpareDisks {
  /** Names the target in the record, under the lock of this epoch. A disk of the built-in store is placed before that,
   * and created after it. `onNamed` gets what the record is about to say. */
  add(
    vm: VmId,
    epoch: Epoch,
    target: SpareDisk,
    onNamed: (it: SpareDisk) => void,
    placement?: SparePlacement,
  ): Promise<void>;
  /** Makes the target the VM's disk, and the former disk garbage, under the lock of this epoch. */
  commit(vm: VmId, epoch: Epoch, id: string, check?: ChangeCheck): Promise<void>;
  /** Edits the VM's list of disks, under the lock of this epoch. Each of `targets`, by their ids, becomes the disk
   * of its name. Each disk that is thereby replaced or dropped becomes garbage, or `former` if the edit begins a live
   * restore, or goes to the recycle bin. The record notes the id as `changed`. */
  changeDisks(
    vm: VmId,
    epoch: Epoch,
    id: string,
    edit: SpecEditor,
    targets: readonly string[],
    bin?: BinChange,
  ): Promise<void>;
  /** Throws if the recycle bin would refuse that change now. `created` stands for its targets. Nothing is changed. */
  rehearse(vm: VmId, edit: SpecEditor, created: readonly DiskSpec[], bin: BinChange): void;
  /** Throws if `add` would find no place for the disk now. */
  assertPlaceable(vm: VmId, disk: DiskSpec, placement: SparePlacement): void;
  /** Like `changeSpec`, under the lock of this epoch, which may be that of the VM's creation. */
  editSpec(vm: VmId, epoch: Epoch, edit: SpecEditor, mayPurge?: boolean): Promise<void>;
  /** Throws what `editSpec` would throw now. Nothing is changed. */
  rehearseEdit(vm: VmId, edit: SpecEditor, mayPurge?: boolean): void;
  /** Makes every target garbage, so that no commit can take effect later. Afterwards this host's directory has every
   * commit that did. */
  abandon(vm: VmId): Promise<MoveState>;
  /** Like `abandon`, but rejects with `fenced` unless this host holds the lock at this epoch. */
  refresh(vm: VmId, epoch: Epoch): Promise<void>;
  /** Deletes the object of garbage in the built-in store. */
  removeObject(vm: VmId, garbage: SpareDisk): Promise<void>;
  /** Drops deleted garbage from the record. */
  forget(vm: VmId, id: string): Promise<void>;
}
