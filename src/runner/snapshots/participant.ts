// What takes part in a snapshot besides the layers: the firmware's state, RBD images, the guest's memory. See
// docs/internals/protocols/snapshots.md.

import type { VmId } from '../../model/ids.ts';
import type { OperationKind } from '../../model/operations/conflicts.ts';
import type { Control } from '../../model/operations/control.ts';
import type { VmSnapshot } from '../../model/vm/vm.ts';
import type { Operation } from '../operations/held.ts';
import type { VmObjects } from './objects.ts';

/** A VM whose lock this host holds for work on its snapshots. */
export interface SnapshotVm extends Operation {
  readonly objects: VmObjects;
}

/** `Operations.run`, for work on the VM's objects. */
export type HoldVm = <Result>(
  vm: VmId,
  kind: OperationKind,
  control: Control,
  work: (held: SnapshotVm) => Promise<Result>,
) => Promise<Result>;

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
