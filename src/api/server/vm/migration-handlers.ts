// Handlers for live migrations.

import type { Manager } from '../../../manager/api.ts';
import { hostId } from '../../../model/ids.ts';
import type { migrationRoutes } from '../../routes/vm/migration.ts';
import { conditionOf } from '../conventions/setting-tags.ts';
import type { Handlers } from '../handlers.ts';

export function migrationHandlers(manager: Manager): Handlers<typeof migrationRoutes> {
  return {
    'POST /v1/vms/:vm/migrate': async ({ params, body, user }, reply) => {
      const { to, ...rest } = body;
      const target = to === undefined ? {} : { to: hostId(to) };
      const migrations = await manager.migrations.start(params.vm, {
        ...rest,
        ...target,
        ...(user && { user }),
      });
      reply.header('holdfast-task', migrations[0]?.id);
      return migrations;
    },
    'POST /v1/vms/:vm/migrate/cancel': ({ params }) => manager.migrations.cancel(params.vm),
    'GET /v1/migrations': () => manager.migrations.list(),
    'GET /v1/migrations/:id': ({ params }) => manager.migrations.get(params.id),
    'GET /v1/cluster/migration': () => manager.migrations.defaults(),
    'PATCH /v1/cluster/migration': (request) =>
      manager.migrations.setDefaults(request.body, conditionOf(request)),
  };
}
