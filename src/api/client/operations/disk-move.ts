// The client call that moves a disk.

import type { DiskMoveRequestBody } from '../../../schema/storage/disk-move.ts';
import type { TaskReply } from '../../../schema/tasks.ts';
import type { ApiClient } from '../client.ts';

export function moveDisk(
  client: ApiClient,
  { vm, disk }: { readonly vm: string; readonly disk: string },
  body: DiskMoveRequestBody,
): Promise<TaskReply> {
  const path = `/v1/vms/${encodeURIComponent(vm)}/disks/${encodeURIComponent(disk)}/move`;
  return client.command('POST', path, body);
}
