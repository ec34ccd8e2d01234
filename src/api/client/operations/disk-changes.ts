// The client calls that add and remove disks. See `importDisk` for a disk with content.

import type { TaskReply } from '../../../schema/tasks.ts';
import type { VmRequestBody } from '../../../schema/vm/vm-request.ts';
import type { ApiClient } from '../client.ts';

export function addDisk(
  client: ApiClient,
  vm: string,
  body: VmRequestBody['disks'][number],
): Promise<TaskReply> {
  return client.command('POST', `/v1/vms/${encodeURIComponent(vm)}/disks`, body);
}

export function removeDisk(client: ApiClient, vm: string, disk: string): Promise<TaskReply> {
  const path = `/v1/vms/${encodeURIComponent(vm)}/disks/${encodeURIComponent(disk)}`;
  return client.command('DELETE', path, null);
}
