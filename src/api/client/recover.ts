// Client calls for the recovery of an inaccessible VM.

import type {
  RecoveredVmReply,
  RecoveryRequestBody,
  SurvivorsReply,
} from '../../schema/vm/recover.ts';
import type { ApiClient } from './client.ts';

const vmPath = (nameOrId: string): string => `/v1/vms/${encodeURIComponent(nameOrId)}`;

export function survivorsOf(client: ApiClient, nameOrId: string): Promise<SurvivorsReply> {
  return client.ask(`${vmPath(nameOrId)}/survivors`);
}

export function recoverVm(
  client: ApiClient,
  nameOrId: string,
  body: RecoveryRequestBody,
): Promise<RecoveredVmReply> {
  return client.command('POST', `${vmPath(nameOrId)}/recover`, body);
}
