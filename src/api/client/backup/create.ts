// The client call that backs up a VM.

import type { BackupRequestBody } from '../../../schema/backup/create.ts';
import type { TaskReply } from '../../../schema/tasks.ts';
import type { ApiClient } from '../client.ts';

export function createBackup(
  client: ApiClient,
  vm: string,
  body: BackupRequestBody,
): Promise<TaskReply> {
  return client.command('POST', `/v1/vms/${encodeURIComponent(vm)}/backups`, body);
}
