// Routes for live migrations.

import {
  MigrationDefaultsChangeSchema,
  MigrationDefaultsSchema,
  MigrationParamsSchema,
  MigrationRequestSchema,
  MigrationSchema,
} from '../../../schema/vm/migration.ts';
import type { RouteTable } from '../route.ts';

export const migrationRoutes = {
  'POST /v1/vms/:vm/migrate': {
    role: 'operator',
    checks: { temporary: 'skip' },
    summary: 'Migrate a running VM to another host.',
    details:
      "The reply comes when the migration is queued. It lists the VM's own migration, and then those of its `together` group.",
    body: MigrationRequestSchema,
    status: 202,
    reply: [MigrationSchema],
    supports: ['task'],
    auditAs: 'migrate a VM',
  },
  'POST /v1/vms/:vm/migrate/cancel': {
    role: 'operator',
    checks: { temporary: 'skip' },
    summary: 'Cancel the migration of a VM and of its `together` group.',
    details: 'It fails with `conflict` if there is none, or the target is already taking over.',
    operationId: 'cancelVmMigration',
    auditAs: 'cancel the migration of a VM',
  },
  'GET /v1/migrations': {
    role: 'viewer',
    members: 'filtered',
    summary: 'List the queued, running and recently ended migrations, oldest first.',
    reply: [MigrationSchema],
  },
  'GET /v1/migrations/:id': {
    role: 'viewer',
    summary: 'Show a migration.',
    params: MigrationParamsSchema,
    reply: MigrationSchema,
  },
  'GET /v1/cluster/migration': {
    role: 'viewer',
    summary: 'Get the default limits of migrations.',
    reply: MigrationDefaultsSchema,
    settingKeys: ['maxDowntimeMs', 'bandwidthBytesPerSecond'],
  },
  'PATCH /v1/cluster/migration': {
    role: 'admin',
    summary: 'Change the default limits of migrations.',
    details: 'They apply to all migrations that are queued from now on, also to evacuations.',
    body: MigrationDefaultsChangeSchema,
    reply: MigrationDefaultsSchema,
    settingKeys: ['maxDowntimeMs', 'bandwidthBytesPerSecond'],
  },
} satisfies RouteTable;
