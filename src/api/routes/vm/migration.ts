// Routes for live migrations.

import {
  MigrationParamsSchema,
  MigrationRequestSchema,
  MigrationSchema,
} from '../../../schema/vm/migration.ts';
import type { RouteTable } from '../route.ts';

export const migrationRoutes = {
  'POST /v1/vms/:vm/migrate': {
    role: 'operator',
    summary: 'Migrate a running VM to another host.',
    details:
      "The reply comes when the migration is queued. It lists the VM's own migration, and then those of its `together` group.",
    body: MigrationRequestSchema,
    status: 202,
    reply: [MigrationSchema],
    supports: ['task'],
  },
  'POST /v1/vms/:vm/migrate/cancel': {
    role: 'operator',
    summary: 'Cancel the migration of a VM and of its `together` group.',
    details: 'It fails with `conflict` if there is none, or the target is already taking over.',
    operationId: 'cancelVmMigration',
  },
  'GET /v1/migrations': {
    role: 'viewer',
    summary: 'List the queued, running and recently ended migrations, oldest first.',
    reply: [MigrationSchema],
  },
  'GET /v1/migrations/:id': {
    role: 'viewer',
    summary: 'Show a migration.',
    params: MigrationParamsSchema,
    reply: MigrationSchema,
  },
} satisfies RouteTable;
