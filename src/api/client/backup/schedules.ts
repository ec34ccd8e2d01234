// The client calls for backup schedules.

import type { BackupScheduleBody, BackupScheduleReply } from '../../../schema/backup/schedules.ts';
import type { ApiClient } from '../client.ts';

const pathOf = (vm: string, name: string): string =>
  `/v1/vms/${encodeURIComponent(vm)}/backup-schedules/${encodeURIComponent(name)}`;

export function listSchedules(
  client: ApiClient,
  vm?: string,
): Promise<readonly BackupScheduleReply[]> {
  const query = vm === undefined ? '' : `?vm=${encodeURIComponent(vm)}`;
  return client.ask(`/v1/backup-schedules${query}`);
}

export function setSchedule(
  client: ApiClient,
  vm: string,
  name: string,
  body: BackupScheduleBody,
): Promise<BackupScheduleReply> {
  return client.command('PUT', pathOf(vm, name), body);
}

export function runSchedule(
  client: ApiClient,
  vm: string,
  name: string,
): Promise<BackupScheduleReply> {
  return client.command('POST', `${pathOf(vm, name)}/run`, {});
}

export function removeSchedule(
  client: ApiClient,
  vm: string,
  name: string,
): Promise<BackupScheduleReply> {
  return client.command('DELETE', pathOf(vm, name), null);
}
