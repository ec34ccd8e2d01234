// The record's part of moving a disk to other storage. See docs/internals/protocols/disk-move.md.

import type { Epoch, VmId } from '../../model/ids.ts';
import type { MoveState, SpareDisk } from '../../model/storage/disk-move.ts';

export interface SpareDisks {
  /** Names the target in the record, under the lock of this epoch. A disk of the built-in store is placed before that,
   * and created after it. `onNamed` gets what the record is about to say. */
  add(vm: VmId, epoch: Epoch, target: SpareDisk, onNamed: (it: SpareDisk) => void): Promise<void>;
  /** Makes the target the VM's disk, and the former disk garbage, under the lock of this epoch. */
  commit(vm: VmId, epoch: Epoch, id: string): Promise<void>;
  /** Makes every target garbage, so that no commit can take effect later. Afterwards this host's directory has every
   * commit that did. */
  abandon(vm: VmId): Promise<MoveState>;
  /** Deletes the object of garbage in the built-in store. */
  removeObject(vm: VmId, garbage: SpareDisk): Promise<void>;
  /** Drops deleted garbage from the record. */
  forget(vm: VmId, id: string): Promise<void>;
}
