// Handlers for backups, their repositories and their schedules.

import type { Manager } from '../../../manager/api.ts';
import type { backupRoutes } from '../../routes/storage/backups.ts';
import type { Handlers } from '../handlers.ts';

export function backupHandlers(manager: Manager): Handlers<typeof backupRoutes> {
  return {
    'POST /v1/vms/:vm/backups': ({ params, body, user }) =>
      manager.createBackup(params.vm, body, user),
    'GET /v1/backups': ({ query }) => manager.repository.list(query),
    'POST /v1/backups/verify': ({ body, user }) => manager.repository.verify(body, user),
    'POST /v1/backups/prune': ({ body, user }) => manager.repository.prune(body, user),
    'POST /v1/backups/test': ({ body, user }) => manager.backupTests.start(body, user),
    'POST /v1/backups/group-test': ({ body, user }) => manager.backupTests.startGroup(body, user),
    'GET /v1/backups/:backup/screenshot': async ({ params, query }) => ({
      png: Buffer.from(await manager.backupTests.screenshot(params.backup, query)).toString(
        'base64',
      ),
    }),
    'GET /v1/backup-schedules': ({ query }) => manager.backupSchedules.list(query.vm),
    'PUT /v1/vms/:vm/backup-schedules/:schedule': ({ params, body }) =>
      manager.backupSchedules.set(params.vm, params.schedule, body),
    'POST /v1/vms/:vm/backup-schedules/:schedule/run': ({ params }) =>
      manager.backupSchedules.run(params.vm, params.schedule),
    'POST /v1/vms/:vm/backup-schedules/:schedule/pause': ({ params }) =>
      manager.backupSchedules.setPaused(params.vm, params.schedule, true),
    'POST /v1/vms/:vm/backup-schedules/:schedule/resume': ({ params }) =>
      manager.backupSchedules.setPaused(params.vm, params.schedule, false),
    'DELETE /v1/vms/:vm/backup-schedules/:schedule': ({ params }) =>
      manager.backupSchedules.remove(params.vm, params.schedule),
  };
}
