// The handlers of this folder's routes that only pass a request on to the manager.

import type { Manager } from '../../../manager/api.ts';
import { vmRequestProblem } from '../../../schema/vm/vm-request-check.ts';
import { isAdmin } from '../access/callers.ts';
import { conditionOf } from '../conventions/setting-tags.ts';
import type { SomeHandlers } from '../handlers.ts';

export function plainStorageHandlers(manager: Manager) {
  return {
    'POST /v1/vms/:vm/backups': ({ params, body, user }) =>
      manager.createBackup(params.vm, body, user),
    'GET /v1/backups': ({ query }) => manager.repository.list(query),
    'POST /v1/backups/:backup/pin': ({ params, body }) =>
      manager.repository.annotate(body, params.backup, { pinned: true }),
    'POST /v1/backups/:backup/unpin': ({ params, body }) =>
      manager.repository.annotate(body, params.backup, { pinned: false }),
    'PUT /v1/backups/:backup/note': ({ params, body }) =>
      manager.repository.annotate(body, params.backup, { note: body.note }),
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

    'GET /v1/backup-jobs': ({ query }) => manager.backupJobs.list(query.vm),
    'GET /v1/backup-jobs/:job': ({ params }) => manager.backupJobs.show(params.job),
    'PUT /v1/backup-jobs/:job': (request) =>
      manager.backupJobs.set(request.params.job, request.body, conditionOf(request)),
    'POST /v1/backup-jobs/:job/run': (request) =>
      manager.backupJobs.run(request.params.job, !isAdmin(request)),
    'POST /v1/vms/:vm/backup-jobs/:job/run': (request) =>
      manager.backupJobs.runVm(request.params.vm, request.params.job, !isAdmin(request)),
    'POST /v1/backup-jobs/:job/pause': ({ params }) =>
      manager.backupJobs.setPaused(params.job, true),
    'POST /v1/backup-jobs/:job/resume': ({ params }) =>
      manager.backupJobs.setPaused(params.job, false),
    'DELETE /v1/backup-jobs/:job': ({ params }) => manager.backupJobs.remove(params.job),

    'GET /v1/storages': () => manager.storages.list(),
    'POST /v1/storages': ({ body }) => manager.storages.add(body),
    'GET /v1/storages/:storage': ({ params }) => manager.storages.show(params.storage),
    'PATCH /v1/storages/:storage': ({ params, body }) =>
      manager.storages.change(params.storage, body),
    'POST /v1/storages/:storage/default': ({ params }) =>
      manager.storages.setDefault(params.storage),
    'DELETE /v1/storages/:storage': ({ params, query }) =>
      manager.storages.remove(params.storage, query.purge === 'true'),
    'POST /v1/storages/:storage/recover': ({ params, body }) =>
      manager.recoverFromStorage(params.storage, body, vmRequestProblem),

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
  } satisfies SomeHandlers;
}
