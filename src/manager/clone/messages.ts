// The request to clone a VM, on the HA network. From feature level 2.

import type { Task } from '../../model/operations/task.ts';
import type { Message } from '../../peer/typed-peer.ts';
import type { VmAction } from '../messages.ts';
import type { CloneRequest } from './request.ts';

export interface CloneMessages {
  /** Begins to clone a VM that runs on the receiver. */
  'manager.cloneVm': Message<
    VmAction & { readonly request: CloneRequest; readonly user: string | null },
    Task
  >;
}
