// The client calls that suspend and resume a VM.

import type { TaskReply } from '../../../schema/tasks.ts';
import type { ApiClient } from '../client.ts';

export function suspendVm(client: ApiClient, vm: string): Promise<TaskReply> {
  return client.command('POST', `/v1/vms/${encodeURIComponent(vm)}/suspend`, {});
}

export function resumeVm(client: ApiClient, vm: string, body: { on?: string }): Promise<TaskReply> {
  return client.command('POST', `/v1/vms/${encodeURIComponent(vm)}/resume`, body);
}
