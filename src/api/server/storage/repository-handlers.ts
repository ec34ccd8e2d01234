// Handlers for named backup repositories, and for copies between repositories.

import type { Manager } from '../../../manager/api.ts';
import type { repositoryRoutes } from '../../routes/storage/repositories.ts';
import type { Handlers } from '../handlers.ts';

export function repositoryHandlers(manager: Manager): Handlers<typeof repositoryRoutes> {
  return {
    'GET /v1/backup-repositories': () => manager.namedRepositories.list(),
    'POST /v1/backup-repositories': ({ body }) => manager.namedRepositories.add(body),
    'PATCH /v1/backup-repositories/:repository': ({ params, body }) =>
      manager.namedRepositories.change(params.repository, body),
    'PUT /v1/backup-repositories/:repository/key': ({ params, body }) =>
      manager.namedRepositories.changeKey(params.repository, body.key),
    'POST /v1/backup-repositories/:repository/check': ({ params }) =>
      manager.namedRepositories.check(params.repository),
    'DELETE /v1/backup-repositories/:repository': ({ params }) =>
      manager.namedRepositories.remove(params.repository),
    'POST /v1/backups/copy': ({ body, user }) => manager.backupCopies.copy(body, user),
  };
}
