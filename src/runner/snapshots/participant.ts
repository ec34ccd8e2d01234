// What takes part in a snapshot besides the layers: the firmware's state, RBD images, the guest's memory. See
// docs/internals/protocols/snapshots.md.

import type { VmSnapshot } from '../../model/vm/vm.ts';
import type { OpenDisks } from '../../storage/api/storage.ts';
import type { HeldVm } from '../disk-changes/disk-set.ts';
import type { LocalVm } from '../local-vms.ts';
import type { VmObjects } from './objects.ts';

/** A VM whose lock this host holds for work on its snapshots. */
export interface SnapshotVm extends HeldVm {
  /** Null if the VM is off. */
  readonly running: { readonly entry: LocalVm; readonly disks: OpenDisks } | null;
  readonly objects: VmObjects;
  /** Reports the progress of the present step. */
  readonly report: (doneBytes: number, totalBytes: number) => void;
}

/** Each is called for every snapshot, and does nothing if it has no part in it. If `prepare`, `capture` or `complete`
 * rejects, the snapshot is removed. Objects with the snapshot's id in `snapshot` are deleted without a participant. */
export interface SnapshotParticipant {
  /** The snapshot is in the record as `creating`, and the guest runs. Objects are added here (`objects.add`). */
  prepare?(held: SnapshotVm, snapshot: VmSnapshot): Promise<void>;
  /** The instant: the guest is off, or held with all disks flushed and the new layers in place. Participants run in
   * parallel, and the guest waits for all. */
  capture?(held: SnapshotVm, snapshot: VmSnapshot): Promise<void>;
  /** Follows the instant, or any failure since `prepare`. Never rejects. */
  release?(held: SnapshotVm): Promise<void>;
  /** The guest runs again. The snapshot becomes `ready` afterwards. */
  complete?(held: SnapshotVm, snapshot: VmSnapshot): Promise<void>;
  /** The snapshot is `reverting`, the later ones have no objects, and no guest runs. It is repeated after a failure, maybe on
   * another host, and no guest starts before it has resolved once. */
  revert?(held: SnapshotVm, snapshot: VmSnapshot): Promise<void>;
  /** The snapshot is `removing`, and may never have been captured. It stays in the record until this has resolved once. */
  remove?(held: SnapshotVm, snapshot: VmSnapshot): Promise<void>;
}
