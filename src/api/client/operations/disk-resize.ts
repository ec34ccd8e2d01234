// The client call that grows a disk.

import type { DiskResizeRequestBody } from '../../../schema/storage/disk-resize.ts';
import type { TaskReply } from '../../../schema/tasks.ts';
import type { ApiClient } from '../client.ts';

export function resizeDisk(
  client: ApiClient,
  { vm, disk }: { readonly vm: string; readonly disk: string },
  body: DiskResizeRequestBody,
): Promise<TaskReply> {
  const path = `/v1/vms/${encodeURIComponent(vm)}/disks/${encodeURIComponent(disk)}/resize`;
  return client.command('POST', path, body);
}
