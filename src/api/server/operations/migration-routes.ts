// Routes that begin, cancel and show live migrations.

import type { Manager } from '../../../manager/api.ts';
import { hostId } from '../../../model/ids.ts';
import { NothingSchema } from '../../../schema/common.ts';
import {
  MigrationParamsSchema,
  type MigrationReply,
  MigrationRequestSchema,
  MigrationSchema,
} from '../../../schema/vm/migration.ts';
import { VmParamsSchema as params } from '../../../schema/vm/vm-request.ts';
import type { App } from '../app.ts';

export function addMigrationRoutes(app: App, manager: Manager): void {
  app.post(
    '/v1/vms/:vm/migrate',
    {
      schema: {
        summary: 'Migrate a running VM to another host (status 202).',
        details:
          "The reply comes when the migration is queued. It lists the VM's own migration, and then those of its `together` group.",
        params,
        body: MigrationRequestSchema,
        supports: ['task'],
        returns: [MigrationSchema],
      },
    },
    async (request, reply): Promise<MigrationReply[]> => {
      const { to, ...rest } = request.body;
      const target = to === undefined ? {} : { to: hostId(to) };
      const migrations = await manager.migrations.start(request.params.vm, { ...rest, ...target });
      reply.code(202).header('holdfast-task', migrations[0]?.id);
      return migrations;
    },
  );
  app.post(
    '/v1/vms/:vm/migrate/cancel',
    {
      schema: {
        summary: 'Cancel the migration of a VM and of its `together` group.',
        details: 'It fails with `conflict` if there is none, or the target is already taking over.',
        params,
        body: NothingSchema,
      },
    },
    async (request) => {
      await manager.migrations.cancel(request.params.vm);
      return {};
    },
  );
  app.get(
    '/v1/migrations',
    {
      schema: {
        summary: 'List the queued, running and recently ended migrations, oldest first.',
        returns: [MigrationSchema],
      },
    },
    (): Promise<MigrationReply[]> => manager.migrations.list(),
  );
  app.get(
    '/v1/migrations/:id',
    {
      schema: {
        summary: 'Show a migration.',
        params: MigrationParamsSchema,
        returns: MigrationSchema,
      },
    },
    (request): Promise<MigrationReply> => manager.migrations.get(request.params.id),
  );
}
