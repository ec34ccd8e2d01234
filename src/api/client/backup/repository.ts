// The client calls about a backup repository. `schema/backup/results.ts` has the results of their tasks.

import type {
  BackupListReply,
  BackupQuery,
  PruneRequestBody,
  RestoreRequestBody,
  VerifyRequestBody,
} from '../../../schema/backup/backups.ts';
import type { TaskReply } from '../../../schema/tasks.ts';
import type { ApiClient } from '../client.ts';

/** Sent as a command, because a share may take longer than a question may. */
export function listBackups(client: ApiClient, query: BackupQuery): Promise<BackupListReply> {
  return client.command('GET', `/v1/backups?${new URLSearchParams(query).toString()}`, null);
}

export function verifyBackups(client: ApiClient, body: VerifyRequestBody): Promise<TaskReply> {
  return client.command('POST', '/v1/backups/verify', body);
}

export function pruneBackups(client: ApiClient, body: PruneRequestBody): Promise<TaskReply> {
  return client.command('POST', '/v1/backups/prune', body);
}

export function restoreBackup(
  client: ApiClient,
  backup: string,
  body: RestoreRequestBody,
): Promise<TaskReply> {
  return client.command('POST', `/v1/backups/${encodeURIComponent(backup)}/restore`, body);
}
