// The client calls for a VM's snapshots. Each change is a task, whose result is `{snapshot}`.

import type { TaskReply } from '../../../schema/tasks.ts';
import type { SnapshotReply, SnapshotRequestBody } from '../../../schema/vm/snapshots.ts';
import type { ApiClient } from '../client.ts';

function pathOf(vm: string, snapshot?: string): string {
  const all = `/v1/vms/${encodeURIComponent(vm)}/snapshots`;
  return snapshot === undefined ? all : `${all}/${encodeURIComponent(snapshot)}`;
}

export function listSnapshots(client: ApiClient, vm: string): Promise<readonly SnapshotReply[]> {
  return client.ask(pathOf(vm));
}

export function createSnapshot(
  client: ApiClient,
  vm: string,
  body: SnapshotRequestBody,
): Promise<TaskReply> {
  return client.command('POST', pathOf(vm), body);
}

export function revertSnapshot(
  client: ApiClient,
  vm: string,
  snapshot: string,
  removeLater: boolean,
): Promise<TaskReply> {
  return client.command('POST', `${pathOf(vm, snapshot)}/revert`, { removeLater });
}

export function removeSnapshot(
  client: ApiClient,
  vm: string,
  snapshot: string,
): Promise<TaskReply> {
  return client.command('DELETE', pathOf(vm, snapshot), null);
}
