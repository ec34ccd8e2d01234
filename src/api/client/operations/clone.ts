// The client call that clones a VM.

import type { TaskReply } from '../../../schema/tasks.ts';
import type { CloneRequestBody } from '../../../schema/vm/clone.ts';
import type { ApiClient } from '../client.ts';

/** The task's result is a `CloneResult`. */
export function cloneVm(client: ApiClient, vm: string, body: CloneRequestBody): Promise<TaskReply> {
  return client.command('POST', `/v1/vms/${encodeURIComponent(vm)}/clone`, body);
}
