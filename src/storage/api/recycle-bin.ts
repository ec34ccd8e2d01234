// The recycle bin, as the modules above the store see it. The catalog and the metadata show none of its VMs.

import type { Epoch, VmId } from '../../model/ids.ts';
import type { BinMark } from '../../model/record.ts';
import { type BinnedContent } from '../../model/storage/binned-content.ts';
import { type DiskItem, type MoveState, type SpareDisk } from '../../model/storage/disk-move.ts';
import type { VmSpec } from '../../model/vm/vm.ts';
import type { SpecEditor, VmView } from './catalog.ts';
import type { ObjectView } from './inventory.ts';

export interface BinnedVm {
  /** With the name that the VM had. Its lifecycle is `removing` once a purge has begun. */
  readonly view: VmView;
  readonly mark: BinMark;
  /** The time until it expires, as far as this host has counted. */
  readonly leftMs: number;
  /** With its disk items, which come back or are purged with it. */
  readonly state: MoveState;
}

/** Disks that a VM has lost by a removal, a restore or a revert. */
export interface BinnedDisks extends Pick<BinnedVm, 'view' | 'leftMs'> {
  readonly item: DiskItem;
  readonly spares: readonly SpareDisk[];
  /** Why it cannot be read now; null if it can. */
  readonly obstacle: string | null;
}

/** `epoch` is that of the item's mark. A call rejects with `unknown-item` if that item has left the bin. */
export interface RecycleBinStore {
  isEmpty(): boolean;
  count(): number;
  /** The objects of all items, for the question what the removal of a host would lose. */
  objects(): { readonly item: string; readonly object: ObjectView }[];
  /** Until some time after the returned function is called, the VM's items neither give way nor expire, and their space does not
   * count as free. Resolves when the devices have reported that. */
  hold(vm: VmId): Promise<() => void>;
  /** Whether any host holds the VM's items. */
  isHeld(vm: VmId): boolean;
  /** Those of all VMs that are not in the bin themselves. */
  disks(): BinnedDisks[];
  diskItem(vm: VmId, id: string): BinnedDisks | null;
  vms(): BinnedVm[];
  vm(vm: VmId): BinnedVm | null;
  /** Like `removeVm`, and resolves with the mark. Null: the VM was not complete or was lost, and so was removed for good. */
  put(
    vm: VmId,
    mark: Omit<BinMark, 'epoch' | 'agedMs'>,
    check: (spec: VmSpec, isLost: boolean) => void,
  ): Promise<BinMark | null>;
  /** Brings the VM back, powered off, with the definition that `edit` returns. Rejects with `name-in-use`, or with
   * `inaccessible` unless all its required objects can be used. */
  restore(vm: VmId, epoch: Epoch, edit: SpecEditor): Promise<void>;
  /** Deletes the VM for good, or with an id that disk item of it. `reason` is given if no user has asked for it, and completes an event:
   * "VM web was purged from the recycle bin, because ...". A user's purge is refused while other items build on this one. */
  purge(vm: VmId, key: Epoch | string, reason?: string): Promise<void>;
  /** Deletes the objects that the VM's purged disk items have left. */
  deletePurged(vm: VmId): Promise<void>;
  /** Asks the VM's register where the content of one of the item's hard disks is; see `contentOf`. */
  contentOf(vm: VmId, key: Epoch | string, disk: string): Promise<BinnedContent>;
  /** The listener runs in the middle of the change of an item's record, so it may only take note. */
  watch(listener: () => void): void;
}

export interface StorageRecycleBin {
  readonly bin: RecycleBinStore;
}
