// The order to back up a VM, on the HA network. From feature level 2.

import type { Task } from '../../../model/operations/task.ts';
import type { Message } from '../../../peer/typed-peer.ts';
import type { VmAction } from '../../messages.ts';
import type { BackupOrder } from '../order.ts';

export interface BackupMessages {
  /** Begins to back up a VM that runs on the receiver. */
  'manager.backUpVm': Message<VmAction & { readonly order: BackupOrder }, Task>;
}
