// Client calls for live migrations.

import type { MigrationReply, MigrationRequestBody } from '../../../schema/vm/migration.ts';
import type { ApiClient } from '../client.ts';

const migratePath = (nameOrId: string): string => `/v1/vms/${encodeURIComponent(nameOrId)}/migrate`;

export function migrateVm(
  client: ApiClient,
  nameOrId: string,
  body: MigrationRequestBody,
): Promise<readonly MigrationReply[]> {
  return client.command('POST', migratePath(nameOrId), body);
}

export async function cancelMigration(client: ApiClient, nameOrId: string): Promise<void> {
  await client.command('POST', `${migratePath(nameOrId)}/cancel`, {});
}

export function listMigrations(client: ApiClient): Promise<readonly MigrationReply[]> {
  return client.ask('/v1/migrations');
}

export function getMigration(client: ApiClient, id: string): Promise<MigrationReply> {
  return client.ask(`/v1/migrations/${encodeURIComponent(id)}`);
}
