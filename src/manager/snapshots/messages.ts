// Requests for snapshots, which go to the host that runs the VM over the HA network. From feature level 2.

import type { VmId } from '../../model/ids.ts';
import type { Task } from '../../model/operations/task.ts';
import type { SnapshotRequest } from '../../model/snapshots/edits.ts';
import type { Message } from '../../peer/typed-peer.ts';
import type { VmAction } from '../messages.ts';

export interface SnapshotOrder {
  readonly vm: VmId;
  readonly user: string | null;
  readonly change:
    | { readonly create: SnapshotRequest }
    | { readonly revert: string; readonly removeLater: boolean }
    | { readonly remove: string };
}

export interface SnapshotMessages {
  /** Begins the work as a task of the receiver. */
  'manager.snapshot': Message<VmAction & SnapshotOrder, Task>;
}
